//! `pintle join`: adds this machine to an existing cluster as a worker node, with certificates obtained through CSRs.
//!
//! ```text
//! admin kubeconfig ─▶ CSRs, created and approved ─▶ kubelet and kube-proxy, each with its own identity
//! ```
//! The admin kubeconfig is needed only once; the certificates stay in the data directory.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use base64::Engine as _;
use k8s_openapi::api::certificates::v1::CertificateSigningRequest;
use k8s_openapi::api::networking::v1::ServiceCIDR;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config};
use pki::{Pair, Request};
use reconcile::{call, informer};
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::up::address::{self, Exit};
use crate::up::lock::Lock;
use crate::up::node::{self, KubeletTlsConfig};
use crate::up::node_config::{NodeConfig, NodeFlags};
use crate::up::service_cidr::ServiceCidr;
use crate::up::{claim, data_dir};

const CSR_PATH: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
/// How long to wait for an approved CSR to be signed.
const SIGNING_TIMEOUT: Duration = Duration::from_secs(60);

/// The flags of `pintle join`.
#[derive(clap::Args)]
pub(crate) struct Join {
    /// Admin kubeconfig, such as the admin.kubeconfig that `pintle up` writes; required only for the first join
    #[arg(long)]
    kubeconfig: Option<PathBuf>,
    /// API server URL, such as `https://10.0.0.1:6443`; overrides the one in the kubeconfig
    #[arg(long)]
    server: Option<String>,
    /// Directory for the node's certificates, images, pod data and logs
    #[arg(long, default_value = "pintle-data")]
    data_dir: PathBuf,
    #[command(flatten)]
    node: NodeFlags,
}

impl Join {
    /// Runs until SIGTERM or SIGINT. Pods keep running afterwards.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        allocator::give_back();
        data_dir::create(&self.data_dir)?;
        let _lock = Lock::take(&self.data_dir)?;
        apiserver::run::log(0);
        let node_config = self.node.resolve(&self.data_dir)?;
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .build()
            .context("failed to start the async runtime")?;
        self.node.warn_unused(false);
        runtime
            .block_on(self.run_until_signal(&node_config, out))?
            .finish()
    }

    async fn run_until_signal(
        &self,
        node_config: &NodeConfig,
        out: &mut dyn Write,
    ) -> anyhow::Result<Exit> {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let _claim = claim::take(node_config).await?;
        let folder = node_config.data_dir.join("pki");
        if let Some(path) = &self.kubeconfig {
            self.bootstrap(node_config, path, &folder).await?;
        }
        let kubelet = client(&folder.join("kubelet.kubeconfig")).await?;
        let proxy = client(&folder.join("kube-proxy.kubeconfig")).await?;
        let tls = KubeletTlsConfig {
            cert_file: folder.join("kubelet-server.crt"),
            key_file: folder.join("kubelet-server.key"),
            client_ca_file: folder.join("ca.crt"),
        };
        let stop = CancellationToken::new();
        let services = ServiceCidr::read(&node_config.data_dir)?;
        let mut components = node::start(kubelet, proxy, None, &tls, node_config, services, &stop)?;
        writeln!(out, "The node {} has joined.", node_config.name)?;
        let ended = tokio::select! {
            Some(failed) = components.join_next() => Err(failed.unwrap_or_else(anyhow::Error::new)),
            () = address::changed(Some(node_config)) => Ok(Exit::Restart),
            _ = terminate.recv() => Ok(Exit::Stop),
            _ = interrupt.recv() => Ok(Exit::Stop),
        };
        stop.cancel();
        while components.join_next().await.is_some() {}
        ended
    }

    /// Obtains this node's certificates through CSRs and writes them, with kubeconfigs, to `folder`.
    async fn bootstrap(
        &self,
        node_config: &NodeConfig,
        path: &Path,
        folder: &Path,
    ) -> anyhow::Result<()> {
        let file = Kubeconfig::read_from(path)
            .with_context(|| format!("failed to read {}", path.display()))?;
        let mut config =
            Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await?;
        if let Some(server) = &self.server {
            config.cluster_url = server.parse().context("invalid --server")?;
        }
        let server = config.cluster_url.to_string();
        let authorities = config.root_cert.clone().unwrap_or_default();
        let authority: String = authorities.iter().map(|der| pem(der)).collect();
        if authority.is_empty() {
            bail!(
                "kubeconfig {} has no CA certificate for the API server",
                path.display()
            );
        }
        let admin = reconcile::client::connect(config)?;
        if let Some(services) = service_cidr(&admin).await? {
            services.record(&node_config.data_dir)?;
        }
        let user = format!("system:node:{}", node_config.name);
        let nodes = Some("system:nodes");
        let own = Request::new(&user, nodes, &[], &[])?;
        let shown = Request::new(
            &user,
            nodes,
            std::slice::from_ref(&node_config.name),
            &[node_config.address],
        )?;
        let proxy = Request::new("system:kube-proxy", None, &[], &[])?;
        let signed =
            |request, stem, signer, usage| sign(&admin, request, folder, stem, signer, usage);
        let own = signed(
            own,
            "kubelet",
            "kube-apiserver-client-kubelet",
            "client auth",
        )
        .await?;
        signed(shown, "kubelet-server", "kubelet-serving", "server auth").await?;
        let proxy = signed(proxy, "kube-proxy", "kube-apiserver-client", "client auth").await?;
        osutil::fs::write_private(&folder.join("ca.crt"), authority.as_bytes())
            .context("failed to write the CA certificate")?;
        for (pair, user, name) in [
            (own, &*user, "kubelet"),
            (proxy, "system:kube-proxy", "kube-proxy"),
        ] {
            let text = pki::kubeconfig(&server, &authority, &pair.cert_pem, &pair.key_pem, user);
            let path = folder.join(format!("{name}.kubeconfig"));
            osutil::fs::write_private(&path, text.as_bytes())
                .with_context(|| format!("failed to write {}", path.display()))?;
        }
        Ok(())
    }
}

/// Builds a client from a kubeconfig that an earlier join wrote.
async fn client(path: &Path) -> anyhow::Result<Client> {
    let file = Kubeconfig::read_from(path)
        .context("this machine has not joined a cluster yet: pass --kubeconfig")?;
    let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await?;
    Ok(reconcile::client::connect(config)?)
}

/// The cluster's IPv4 Service CIDR, if it publishes one.
async fn service_cidr(admin: &Client) -> anyhow::Result<Option<ServiceCidr>> {
    let all: Api<ServiceCIDR> = Api::all(admin.clone());
    let found = all.get_opt("kubernetes").await;
    let found = found.context("failed to get the cluster's ServiceCIDR")?;
    let cidrs = found
        .and_then(|found| found.spec?.cidrs)
        .unwrap_or_default();
    let mut cidrs = cidrs
        .iter()
        .filter_map(|cidr| cidr.parse().ok().map(ServiceCidr));
    Ok(cidrs.find(|cidr| !cidr.0.is_ipv6()))
}

/// Creates and approves a CSR, waits for its certificate, and stores the key pair as `stem` in `folder`.
async fn sign(
    admin: &Client,
    request: Request,
    folder: &Path,
    stem: &str,
    signer: &str,
    usage: &str,
) -> anyhow::Result<Pair> {
    let text = base64::engine::general_purpose::STANDARD.encode(&request.pem);
    let object = json!({
        "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
        "metadata": {"generateName": format!("{stem}-")},
        "spec": {"request": text, "signerName": format!("kubernetes.io/{signer}"), "usages": ["digital signature", usage]},
    });
    let made = call::create(admin, CSR_PATH, &object).await?;
    let name = made["metadata"]["name"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    // Some requests the cluster approves by itself.
    call::edit(admin, &format!("{CSR_PATH}/{name}/approval"), |found| {
        let conditions = found["status"]["conditions"].as_array();
        if conditions.is_some_and(|all| all.iter().any(|one| one["type"] == "Approved")) {
            return Ok(false);
        }
        found["status"]["conditions"] = json!([{
            "type": "Approved", "status": "True", "reason": "NodeJoins",
            "message": "This CSR was approved by pintle join.",
        }]);
        Ok(true)
    })
    .await?;
    let all: Api<CertificateSigningRequest> = Api::all(admin.clone());
    let certificate = |found: &CertificateSigningRequest| {
        let status = found.status.as_ref()?;
        status.certificate.as_ref().map(|bytes| bytes.0.clone())
    };
    let signed = informer::wait_for(all, &name, |found| found.and_then(certificate));
    let signed = tokio::time::timeout(SIGNING_TIMEOUT, signed)
        .await
        .with_context(|| {
            format!(
                "timed out waiting for CSR {name} to be signed: is the controller manager running?"
            )
        })?;
    Ok(request.keep(folder, stem, String::from_utf8(signed)?)?)
}

/// Encodes a DER certificate as PEM.
fn pem(der: &[u8]) -> String {
    let text = base64::engine::general_purpose::STANDARD.encode(der);
    let lines: Vec<&str> = (0..text.len())
        .step_by(64)
        .map(|at| &text[at..text.len().min(at + 64)])
        .collect();
    format!(
        "-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n",
        lines.join("\n")
    )
}
