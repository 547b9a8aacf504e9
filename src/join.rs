//! `pintle join`: this machine as one more node of a cluster.
//!
//! ```text
//! kubeconfig of an administrator ─▶ requests for certificates, approved ─▶ kubelet, kube-proxy, each as itself
//! ```
//! The administrator's file is needed once; the certificates stay in the data directory.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use base64::Engine as _;
use k8s_openapi::api::certificates::v1::CertificateSigningRequest;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config};
use pki::{Pair, Request};
use reconcile::{call, informer};
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::up::address::{self, Exit};
use crate::up::lock::Lock;
use crate::up::node::{self, Papers};
use crate::up::place::{Place, PlaceFlags};
use crate::up::{claim, data_dir};

const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
/// How long the cluster may take to sign.
const PATIENCE: Duration = Duration::from_secs(60);

/// Which cluster, and as what.
#[derive(clap::Args)]
pub(crate) struct Join {
    /// The kubeconfig of an administrator, such as the admin.kubeconfig that `pintle up` writes; needed the first time
    #[arg(long)]
    kubeconfig: Option<PathBuf>,
    /// Where this machine reaches the API server, if that differs from what the kubeconfig says: https://10.0.0.1:6443
    #[arg(long)]
    server: Option<String>,
    /// Where everything is kept
    #[arg(long, default_value = "pintle-data")]
    data_dir: PathBuf,
    #[command(flatten)]
    node: PlaceFlags,
}

impl Join {
    /// Runs until a signal comes; pods go on afterwards.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        allocator::give_back();
        data_dir::create(&self.data_dir)?;
        let _lock = Lock::take(&self.data_dir)?;
        let place = self.node.place(&self.data_dir)?;
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .build()
            .context("start the runtime")?;
        apiserver::run::log(0);
        self.node.warn_unused(false);
        runtime.block_on(self.until_told(&place, out))?.finish()
    }

    async fn until_told(&self, place: &Place, out: &mut dyn Write) -> anyhow::Result<Exit> {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let _claim = claim::take(place).await?;
        let folder = place.data_dir.join("pki");
        if let Some(path) = &self.kubeconfig {
            self.introduce(place, path, &folder).await?;
        }
        let kubelet = client(&folder.join("kubelet.kubeconfig")).await?;
        let proxy = client(&folder.join("kube-proxy.kubeconfig")).await?;
        let papers = Papers {
            shown: (
                folder.join("kubelet-server.crt"),
                folder.join("kubelet-server.key"),
            ),
            authority: folder.join("ca.crt"),
        };
        let stop = CancellationToken::new();
        let mut parts = node::start(kubelet, proxy, &papers, place, &stop)?;
        writeln!(out, "The node {} has joined.", place.name)?;
        let ended = tokio::select! {
            Some(failed) = parts.join_next() => Err(failed.unwrap_or_else(anyhow::Error::new)),
            () = address::changed(Some(place)) => Ok(Exit::Restart),
            _ = terminate.recv() => Ok(Exit::Stop),
            _ = interrupt.recv() => Ok(Exit::Stop),
        };
        stop.cancel();
        while parts.join_next().await.is_some() {}
        ended
    }

    /// Gets this node's certificates from the cluster, and keeps them with how it is reached.
    async fn introduce(&self, place: &Place, path: &Path, folder: &Path) -> anyhow::Result<()> {
        let file =
            Kubeconfig::read_from(path).with_context(|| format!("read {}", path.display()))?;
        let mut config =
            Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await?;
        if let Some(server) = &self.server {
            config.cluster_url = server.parse().context("read --server")?;
        }
        let server = config.cluster_url.to_string();
        let authorities = config.root_cert.clone().unwrap_or_default();
        let authority: String = authorities.iter().map(|der| pem(der)).collect();
        if authority.is_empty() {
            bail!(
                "{} does not say by what authority the API server is known",
                path.display()
            );
        }
        let admin = reconcile::client::connect(config)?;
        let user = format!("system:node:{}", place.name);
        let nodes = Some("system:nodes");
        let own = Request::new(&user, nodes, &[], &[])?;
        let shown = Request::new(
            &user,
            nodes,
            std::slice::from_ref(&place.name),
            &[place.address],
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
            .context("keep the authority")?;
        for (pair, user, name) in [
            (own, &*user, "kubelet"),
            (proxy, "system:kube-proxy", "kube-proxy"),
        ] {
            let text = pki::kubeconfig(&server, &authority, &pair.cert_pem, &pair.key_pem, user);
            let path = folder.join(format!("{name}.kubeconfig"));
            osutil::fs::write_private(&path, text.as_bytes())
                .with_context(|| format!("write {}", path.display()))?;
        }
        Ok(())
    }
}

/// A client from a file that joining has written.
async fn client(path: &Path) -> anyhow::Result<Client> {
    let file = Kubeconfig::read_from(path)
        .context("this machine has joined no cluster yet: give --kubeconfig")?;
    let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await?;
    Ok(reconcile::client::connect(config)?)
}

/// Has the cluster sign a request that it is told to approve.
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
    let made = call::create(admin, REQUESTS, &object).await?;
    let name = made["metadata"]["name"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    // Some requests the cluster approves by itself.
    call::edit(admin, &format!("{REQUESTS}/{name}/approval"), |found| {
        let conditions = found["status"]["conditions"].as_array();
        if conditions.is_some_and(|all| all.iter().any(|one| one["type"] == "Approved")) {
            return Ok(false);
        }
        found["status"]["conditions"] = json!([{
            "type": "Approved", "status": "True", "reason": "NodeJoins",
            "message": "This was approved by who has the node join.",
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
    let signed = tokio::time::timeout(PATIENCE, signed)
        .await
        .with_context(|| format!("the cluster has not signed {name}: do its controllers run?"))?;
    Ok(request.keep(folder, stem, String::from_utf8(signed)?)?)
}

/// A certificate as text.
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
