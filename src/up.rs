//! `pintle up`: runs a complete single-node Kubernetes cluster in one process, with a generated PKI.
//!
//! ```text
//! certificates ─▶ store (called in-process, no socket) ─▶ API server ─▶ controllers, scheduler,
//!                                                                       admin.kubeconfig, this machine as a node
//! ```

pub(crate) mod address;
pub(crate) mod claim;
mod cni;
pub(crate) mod container_runtime;
pub(crate) mod data_dir;
pub(crate) mod identity;
pub(crate) mod lock;
pub(crate) mod machine;
pub(crate) mod node;
pub(crate) mod node_config;
pub(crate) mod rbac;
pub(crate) mod service_cidr;
pub(crate) mod storage;
pub(crate) mod teardown;
mod usage;

use std::io::Write;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, bail};
use apiserver::flags::Options;
use apiserver::run::Ready;
use apiserver::storage::route;
use clap::Parser as _;
use k8s_openapi::api::core::v1::Node;
use kube::Api;
use reconcile::informer::wait_for;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::control_plane;
use address::Exit;
use lock::Lock;
use node::KubeletTlsConfig;
use node_config::{NodeConfig, NodeFlags};
use service_cidr::ServiceCidr;

/// How often certificates are checked; those close to expiry are renewed.
const CERT_RENEWAL_INTERVAL: Duration = Duration::from_secs(24 * 60 * 60);
/// How long node components get at shutdown to send their last updates to the API server.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the start checks whether the embedded runtime listens.
const RUNTIME_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The flags of `pintle up`.
#[derive(clap::Args)]
pub(crate) struct Up {
    /// Directory for the cluster's state: store, certificates, kubeconfig, images, pod data and logs
    #[arg(long, default_value = "pintle-data")]
    data_dir: PathBuf,
    /// HTTPS port of the API server
    #[arg(long, default_value_t = 6443)]
    api_port: u16,
    /// Client port of the store (etcd API), on 127.0.0.1
    #[arg(long, default_value_t = 2379)]
    store_port: u16,
    /// IP address the API server listens on [default: 0.0.0.0, so that pods can reach it; 127.0.0.1 with --no-node]
    #[arg(long)]
    bind_address: Option<IpAddr>,
    /// Run only the control plane (store, API server, controllers, scheduler); does not require root
    #[arg(long)]
    no_node: bool,
    /// IPv4 range for the cluster IPs of Services; only a new cluster can choose it [default: 10.96.0.0/12]
    #[arg(long)]
    service_cidr: Option<ServiceCidr>,
    /// Time without a heartbeat after which a node is marked unreachable
    #[arg(long, default_value = "40s", value_parser = gocompat::duration::parse_non_negative)]
    node_monitor_grace_period: Duration,
    /// Seconds before pods are evicted from an unreachable or NotReady node, unless they set their own toleration
    #[arg(long, default_value_t = 300)]
    default_toleration_seconds: i64,
    #[command(flatten)]
    node: NodeFlags,
}

/// Handles of the components that start after the store and the API server.
struct Running {
    stop: CancellationToken,
    /// The node's components; one that exits has failed.
    components: JoinSet<anyhow::Error>,
}

impl Up {
    /// Runs until SIGTERM or SIGINT.
    pub(crate) fn run(&self) -> ExitCode {
        match self.start() {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                // A failed write to stderr cannot be reported anywhere.
                let _ = writeln!(std::io::stderr(), "pintle up: {error:#}");
                ExitCode::FAILURE
            }
        }
    }

    fn start(&self) -> anyhow::Result<()> {
        allocator::give_back();
        data_dir::create(&self.data_dir)?;
        let _lock = Lock::take(&self.data_dir)?;
        apiserver::run::log(0);
        ServiceCidr::settle(&self.data_dir, self.service_cidr)?;
        let node_config = match self.no_node {
            true => None,
            false => Some(self.node.resolve(&self.data_dir)?),
        };
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .thread_stack_size(apiserver::run::THREAD_STACK)
            .enable_all()
            .build()
            .context("failed to start the async runtime")?;
        self.node.warn_unused(self.no_node);
        runtime
            .block_on(self.run_until_signal(node_config))?
            .finish()
    }

    /// Where the API server listens.
    fn listens_at(&self) -> IpAddr {
        let own = match self.no_node {
            true => Ipv4Addr::LOCALHOST,
            false => Ipv4Addr::UNSPECIFIED,
        };
        self.bind_address.unwrap_or(own.into())
    }

    async fn run_until_signal(&self, node_config: Option<NodeConfig>) -> anyhow::Result<Exit> {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let node_config = node_config.as_ref();
        let _claim = match node_config {
            Some(node_config) => Some(claim::take(node_config).await?),
            None => None,
        };
        let moved = address::changed(node_config);
        tokio::pin!(moved);
        let pki = self.certificates(node_config)?;
        let (stop, stopped) = watch::channel(false);
        let (ready, api_ready) = oneshot::channel();
        let serving = self.serve(&pki, node_config, stopped, ready);
        tokio::pin!(serving);
        let greeting = self.greet(&pki, node_config, api_ready);
        tokio::pin!(greeting);
        let mut running: Option<CancellationToken> = None;
        let mut components = JoinSet::new();
        let mut renewing = tokio::time::interval(CERT_RENEWAL_INTERVAL);
        let ended = loop {
            tokio::select! {
                ended = &mut serving => return ended.map(|()| Exit::Stop),
                () = &mut moved => break Ok(Exit::Restart),
                greeted = &mut greeting, if running.is_none() => {
                    let greeted = greeted?;
                    (running, components) = (Some(greeted.stop), greeted.components);
                }
                Some(failed) = components.join_next() => break Err(failed.unwrap_or_else(anyhow::Error::new)),
                // Servers read their certificates again when they change.
                _ = renewing.tick() => drop(self.certificates(node_config)?),
                _ = terminate.recv() => break Ok(Exit::Stop),
                _ = interrupt.recv() => break Ok(Exit::Stop),
            }
        };
        // The other components stop first, so that they can still write to the API server.
        if let Some(running) = running {
            running.cancel();
            let all_ended = async { while components.join_next().await.is_some() {} };
            tokio::select! {
                served = &mut serving => return served.and(ended),
                _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, all_ended) => {}
            }
        }
        let _ = stop.send(true);
        serving.await?;
        // A signal that arrives during the shutdown cancels a restart.
        tokio::select! {
            biased;
            _ = terminate.recv() => ended.and(Ok(Exit::Stop)),
            _ = interrupt.recv() => ended.and(Ok(Exit::Stop)),
            () = std::future::ready(()) => ended,
        }
    }

    fn certificates(&self, node_config: Option<&NodeConfig>) -> anyhow::Result<pki::Pki> {
        let host = machine::host_name();
        let listens = self.listens_at();
        let mut addresses: Vec<IpAddr> = node_config
            .iter()
            .map(|node_config| node_config.address)
            .collect();
        if !listens.is_unspecified() {
            addresses.push(listens);
        }
        let names = pki::Names {
            node: node_config.map_or_else(|| host.clone(), |node_config| node_config.name.clone()),
            host,
            addresses,
            service: ServiceCidr::read(&self.data_dir)?.api_server(),
            ..pki::Names::default()
        };
        Ok(pki::ensure(
            &self.data_dir.join("pki"),
            &names,
            SystemTime::now(),
        )?)
    }

    /// Runs the store and the API server; both stop when `stop` turns true.
    async fn serve(
        &self,
        pki: &pki::Pki,
        node_config: Option<&NodeConfig>,
        stop: watch::Receiver<bool>,
        ready: oneshot::Sender<Ready>,
    ) -> anyhow::Result<()> {
        let flags = self.store_flags(pki);
        let config = store::config::parse(&flags, &[])
            .result
            .map_err(|error| anyhow::anyhow!("{error}"))?;
        // The API server goes first, so that the store is there to the end.
        let (stop_store, store_stopped) = watch::channel(false);
        let mut start = store::etcd::prepare(config, store_stopped)
            .map_err(|error| anyhow::anyhow!("{error}"))?;
        let (routes, handed) = oneshot::channel();
        start.routes = Some(routes);
        let storing = store::member::serve(start);
        tokio::pin!(storing);
        let routes = tokio::select! {
            ended = &mut storing => {
                ended.map_err(|error| anyhow::anyhow!("{error}"))?;
                bail!("store exited during startup");
            }
            routes = handed => routes.context("store failed to start")?,
        };
        let flags = self.api_flags(pki, node_config)?;
        let api = apiserver::run::serve_on(flags, route::to_own(routes), stop, ready);
        tokio::select! {
            ended = &mut storing => ended.map_err(|error| anyhow::anyhow!("store failed: {error}"))?,
            ended = api => {
                let _ = stop_store.send(true);
                storing.await.map_err(|error| anyhow::anyhow!("store failed: {error}"))?;
                ended.map_err(|error| anyhow::anyhow!("API server failed: {error}"))?;
            }
        }
        Ok(())
    }

    fn store_flags(&self, pki: &pki::Pki) -> Vec<String> {
        let url = |port: u16| format!("https://127.0.0.1:{port}");
        // Nobody joins this store, so that any port will do for other members.
        let (client, peer) = (url(self.store_port), url(0));
        let file = |name: &str, path: &Path| format!("--{name}={}", path.display());
        vec![
            "--name=pintle".to_owned(),
            file("data-dir", &self.data_dir.join("store")),
            // The v2 API costs nothing until it is used, and requires a client certificate like v3.
            "--enable-v2=true".to_owned(),
            format!("--listen-client-urls={client}"),
            format!("--advertise-client-urls={client}"),
            format!("--listen-peer-urls={peer}"),
            format!("--initial-advertise-peer-urls={peer}"),
            format!("--initial-cluster=pintle={peer}"),
            file("cert-file", &pki.store_server.cert),
            file("key-file", &pki.store_server.key),
            file("trusted-ca-file", &pki.store_ca.cert),
            "--client-cert-auth=true".to_owned(),
            file("peer-cert-file", &pki.store_peer.cert),
            file("peer-key-file", &pki.store_peer.key),
            file("peer-trusted-ca-file", &pki.store_ca.cert),
            "--peer-client-cert-auth=true".to_owned(),
        ]
    }

    fn api_flags(
        &self,
        pki: &pki::Pki,
        node_config: Option<&NodeConfig>,
    ) -> anyhow::Result<Options> {
        let file = |name: &str, path: &Path| format!("--{name}={}", path.display());
        let key = &pki.service_account;
        // Without a node of our own, kubelets are others', who may show certificates of their own making.
        let of_node = node_config.map(|node_config| {
            let checked = file("kubelet-certificate-authority", &pki.ca.cert);
            [
                format!("--advertise-address={}", node_config.address),
                checked,
            ]
        });
        let services = ServiceCidr::read(&self.data_dir)?;
        let tolerated = self.default_toleration_seconds;
        let arguments = [
            "kube-apiserver".to_owned(),
            format!("--default-not-ready-toleration-seconds={tolerated}"),
            format!("--default-unreachable-toleration-seconds={tolerated}"),
            format!("--bind-address={}", self.listens_at()),
            format!("--secure-port={}", self.api_port),
            // The only server: the address of an earlier run is replaced at once, without waiting for a lease.
            "--endpoint-reconciler-type=master-count".to_owned(),
            "--apiserver-count=1".to_owned(),
            "--type-check-admission-policies".to_owned(),
            "--authorization-mode=Node,RBAC".to_owned(),
            "--enable-admission-plugins=NodeRestriction".to_owned(),
            "--service-account-issuer=https://kubernetes.default.svc.cluster.local".to_owned(),
            format!("--service-cluster-ip-range={services}"),
            file("client-ca-file", &pki.ca.cert),
            file("tls-cert-file", &pki.api_server.cert),
            file("tls-private-key-file", &pki.api_server.key),
            file("service-account-key-file", &key.public),
            file("service-account-signing-key-file", &key.private),
            file("kubelet-client-certificate", &pki.kubelet_client.cert),
            file("kubelet-client-key", &pki.kubelet_client.key),
            "--kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname".to_owned(),
            file("requestheader-client-ca-file", &pki.front_proxy_ca.cert),
            "--requestheader-allowed-names=front-proxy-client".to_owned(),
            file("proxy-client-cert-file", &pki.front_proxy_client.cert),
            file("proxy-client-key-file", &pki.front_proxy_client.key),
            // Without a node there are no rules here by which the addresses of services lead anywhere.
            format!("--enable-aggregator-routing={}", node_config.is_none()),
        ];
        Options::try_parse_from(arguments.into_iter().chain(of_node.into_iter().flatten()))
            .context("failed to start the API server")
    }

    /// Once the API server is ready, starts the other components, writes the admin kubeconfig and prints the next steps.
    async fn greet(
        &self,
        pki: &pki::Pki,
        node_config: Option<&NodeConfig>,
        api_ready: oneshot::Receiver<Ready>,
    ) -> anyhow::Result<Running> {
        let began = Instant::now();
        // If it never becomes ready, `serve` returns the error.
        let Ok(Ready { address, server }) = api_ready.await else {
            return std::future::pending().await;
        };
        let stop = control_plane::start(&server, pki, self.node_monitor_grace_period)?;
        usage::start(&server, &stop);
        let host = match address.ip() {
            ip if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
            ip => ip,
        };
        let url = format!("https://{}", SocketAddr::new(host, address.port()));
        let (ca, admin) = (&pki.ca.cert_pem, &pki.admin);
        let text = pki::kubeconfig(
            &url,
            ca,
            &admin.cert_pem,
            &admin.key_pem,
            "kubernetes-admin",
        );
        let path = self.data_dir.join("admin.kubeconfig");
        osutil::fs::write_private(&path, text.as_bytes())
            .with_context(|| format!("failed to write {}", path.display()))?;
        let greeting = format!(
            "Kubernetes is ready at {url}\n\n    export KUBECONFIG={}\n",
            path.display()
        );
        let Some(node_config) = node_config else {
            say(&format!("{greeting}    kubectl get namespaces"));
            return Ok(Running {
                stop,
                components: JoinSet::new(),
            });
        };
        let tls = KubeletTlsConfig {
            cert_file: pki.kubelet_server.cert.clone(),
            key_file: pki.kubelet_server.key.clone(),
            client_ca_file: pki.ca.cert.clone(),
        };
        let user = format!("system:node:{}", node_config.name);
        let kubelet = rbac::client(&server, &user, &["system:nodes"]);
        let proxy = rbac::client(&server, "system:kube-proxy", &[]);
        let services = ServiceCidr::read(&self.data_dir)?;
        let components = node::start(kubelet, proxy, &tls, node_config, services, &stop)?;
        node::start_dns(&server, node_config, services, &stop);
        let client = rbac::client(&server, "system:apiserver", &["system:masters"]);
        let name = node_config.name.clone();
        let socket = node_config
            .runtime
            .is_none()
            .then(|| node_config.id.socket());
        tokio::spawn(async move {
            // After a restart the Node is still Ready from before, while the runtime may not listen yet.
            while let Some(socket) = &socket
                && tokio::net::UnixStream::connect(socket).await.is_err()
            {
                tokio::time::sleep(RUNTIME_POLL_INTERVAL).await;
            }
            let nodes: Api<Node> = Api::all(client);
            wait_for(nodes, &name, |node| is_ready(node).then_some(())).await;
            let took = began.elapsed().as_secs_f64();
            say(&format!(
                "{greeting}    kubectl get nodes\n\nThe node {name} is ready after {took:.1} s."
            ));
        });
        Ok(Running { stop, components })
    }
}

fn is_ready(node: Option<&Node>) -> bool {
    let conditions = node
        .and_then(|node| node.status.as_ref())
        .and_then(|status| status.conditions.as_ref());
    let mut conditions = conditions.into_iter().flatten();
    conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// Prints a line to stdout, ignoring write errors such as a closed pipe.
fn say(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}
