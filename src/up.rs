//! `pintle up`: a whole cluster in one process, with certificates of its own.
//!
//! ```text
//! certificates ─▶ store (its services are handed on, no socket between) ─▶ API server ─▶ controllers, scheduler,
//!                                                                          admin.kubeconfig, this machine as a node
//! ```

pub(crate) mod address;
pub(crate) mod claim;
pub(crate) mod data_dir;
pub(crate) mod holder;
pub(crate) mod identity;
pub(crate) mod lock;
pub(crate) mod machine;
pub(crate) mod node;
pub(crate) mod place;
pub(crate) mod rights;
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

use crate::loops;
use address::Exit;
use lock::Lock;
use node::Papers;
use place::{Place, PlaceFlags};

/// How often certificates are looked at: those that come to their end are made again.
const RENEWS_EVERY: Duration = Duration::from_secs(24 * 60 * 60);
/// How long parts may take to end that still have something to tell the API server.
const LAST_WORDS: Duration = Duration::from_secs(5);
/// How often the start checks whether the embedded runtime listens.
const RUNTIME_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// What is started.
#[derive(clap::Args)]
pub(crate) struct Up {
    /// Where everything is kept
    #[arg(long, default_value = "pintle-data")]
    data_dir: PathBuf,
    /// The port of the API server
    #[arg(long, default_value_t = 6443)]
    api_port: u16,
    /// The port of the store
    #[arg(long, default_value_t = 2379)]
    store_port: u16,
    /// The address that the API server listens at: every one if this machine is a node, since pods ask it, else the
    /// loopback
    #[arg(long)]
    bind_address: Option<IpAddr>,
    /// Store, API server and controllers only: nothing that needs root
    #[arg(long)]
    no_node: bool,
    /// How long a node may be silent until it counts as lost
    #[arg(long, default_value = "40s", value_parser = gocompat::duration::parse_non_negative)]
    node_monitor_grace_period: Duration,
    /// How long pods stay on nodes that are lost or not ready, in seconds, if they do not say
    #[arg(long, default_value_t = 300)]
    default_toleration_seconds: i64,
    #[command(flatten)]
    node: PlaceFlags,
}

/// What runs beside store and API server.
struct Running {
    stop: CancellationToken,
    /// Parts of the node; one that ends has failed.
    parts: JoinSet<anyhow::Error>,
}

impl Up {
    /// Runs until a signal comes.
    pub(crate) fn run(&self) -> ExitCode {
        match self.start() {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                // Without a stderr there is nobody to tell.
                let _ = writeln!(std::io::stderr(), "pintle up: {error:#}");
                ExitCode::FAILURE
            }
        }
    }

    fn start(&self) -> anyhow::Result<()> {
        allocator::give_back();
        data_dir::create(&self.data_dir)?;
        let _lock = Lock::take(&self.data_dir)?;
        let place = match self.no_node {
            true => None,
            false => Some(self.node.place(&self.data_dir)?),
        };
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .thread_stack_size(apiserver::run::THREAD_STACK)
            .enable_all()
            .build()
            .context("start the runtime")?;
        apiserver::run::log(0);
        self.node.warn_unused(self.no_node);
        runtime.block_on(self.until_told(place))?.finish()
    }

    /// Where the API server listens.
    fn listens_at(&self) -> IpAddr {
        let own = match self.no_node {
            true => Ipv4Addr::LOCALHOST,
            false => Ipv4Addr::UNSPECIFIED,
        };
        self.bind_address.unwrap_or(own.into())
    }

    async fn until_told(&self, place: Option<Place>) -> anyhow::Result<Exit> {
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let place = place.as_ref();
        let _claim = match place {
            Some(place) => Some(claim::take(place).await?),
            None => None,
        };
        let moved = address::changed(place);
        tokio::pin!(moved);
        let pki = self.certificates(place)?;
        let (stop, stopped) = watch::channel(false);
        let (ready, told) = oneshot::channel();
        let serving = self.serve(&pki, place, stopped, ready);
        tokio::pin!(serving);
        let greeting = self.greet(&pki, place, told);
        tokio::pin!(greeting);
        let mut running: Option<CancellationToken> = None;
        let mut parts = JoinSet::new();
        let mut renewing = tokio::time::interval(RENEWS_EVERY);
        let ended = loop {
            tokio::select! {
                ended = &mut serving => return ended.map(|()| Exit::Stop),
                () = &mut moved => break Ok(Exit::Restart),
                greeted = &mut greeting, if running.is_none() => {
                    let greeted = greeted?;
                    (running, parts) = (Some(greeted.stop), greeted.parts);
                }
                Some(failed) = parts.join_next() => break Err(failed.unwrap_or_else(anyhow::Error::new)),
                // Servers read their certificates again when they change.
                _ = renewing.tick() => drop(self.certificates(place)?),
                _ = terminate.recv() => break Ok(Exit::Stop),
                _ = interrupt.recv() => break Ok(Exit::Stop),
            }
        };
        // Others go first, so that they can still tell the API server what they have to.
        if let Some(running) = running {
            running.cancel();
            let all_ended = async { while parts.join_next().await.is_some() {} };
            tokio::select! {
                served = &mut serving => return served.and(ended),
                _ = tokio::time::timeout(LAST_WORDS, all_ended) => {}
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

    fn certificates(&self, place: Option<&Place>) -> anyhow::Result<pki::Pki> {
        let host = machine::host_name();
        let listens = self.listens_at();
        let mut addresses: Vec<IpAddr> = place.iter().map(|place| place.address).collect();
        if !listens.is_unspecified() {
            addresses.push(listens);
        }
        let names = pki::Names {
            node: place.map_or_else(|| host.clone(), |place| place.name.clone()),
            host,
            addresses,
            ..pki::Names::default()
        };
        Ok(pki::ensure(
            &self.data_dir.join("pki"),
            &names,
            SystemTime::now(),
        )?)
    }

    /// Store and API server; both end when `stop` turns true.
    async fn serve(
        &self,
        pki: &pki::Pki,
        place: Option<&Place>,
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
                bail!("the store has ended");
            }
            routes = handed => routes.context("the store has not come up")?,
        };
        let flags = self.api_flags(pki, place)?;
        let api = apiserver::run::serve_on(flags, route::to_own(routes), stop, ready);
        tokio::select! {
            ended = &mut storing => ended.map_err(|error| anyhow::anyhow!("the store: {error}"))?,
            ended = api => {
                let _ = stop_store.send(true);
                storing.await.map_err(|error| anyhow::anyhow!("the store: {error}"))?;
                ended.map_err(|error| anyhow::anyhow!("the API server: {error}"))?;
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
            // Costs nothing until somebody asks, who needs a certificate as for API 3.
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

    fn api_flags(&self, pki: &pki::Pki, place: Option<&Place>) -> anyhow::Result<Options> {
        let file = |name: &str, path: &Path| format!("--{name}={}", path.display());
        let key = &pki.service_account;
        // Without a node of our own, kubelets are others', who may show certificates of their own making.
        let of_node = place.map(|place| {
            let checked = file("kubelet-certificate-authority", &pki.ca.cert);
            [format!("--advertise-address={}", place.address), checked]
        });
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
            "--authorization-mode=Node,RBAC".to_owned(),
            "--enable-admission-plugins=NodeRestriction".to_owned(),
            "--service-account-issuer=https://kubernetes.default.svc.cluster.local".to_owned(),
            "--service-cluster-ip-range=10.96.0.0/12".to_owned(),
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
            format!("--enable-aggregator-routing={}", place.is_none()),
        ];
        Options::try_parse_from(arguments.into_iter().chain(of_node.into_iter().flatten()))
            .context("start the API server")
    }

    /// Once the API server is there, starts all else, writes the admin's kubeconfig and says what to type next.
    async fn greet(
        &self,
        pki: &pki::Pki,
        place: Option<&Place>,
        told: oneshot::Receiver<Ready>,
    ) -> anyhow::Result<Running> {
        let began = Instant::now();
        // If it never comes up, that is told by whoever serves.
        let Ok(Ready { address, server }) = told.await else {
            return std::future::pending().await;
        };
        let stop = loops::start(&server, &pki.ca, self.node_monitor_grace_period);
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
            .with_context(|| format!("write {}", path.display()))?;
        let greeting = format!(
            "Kubernetes is ready at {url}\n\n    export KUBECONFIG={}\n",
            path.display()
        );
        let Some(place) = place else {
            say(&format!("{greeting}    kubectl get namespaces"));
            return Ok(Running {
                stop,
                parts: JoinSet::new(),
            });
        };
        let papers = Papers {
            shown: (
                pki.kubelet_server.cert.clone(),
                pki.kubelet_server.key.clone(),
            ),
            authority: pki.ca.cert.clone(),
        };
        let user = format!("system:node:{}", place.name);
        let kubelet = rights::client(&server, &user, &["system:nodes"]);
        let proxy = rights::client(&server, "system:kube-proxy", &[]);
        let parts = node::start(kubelet, proxy, &papers, place, &stop)?;
        node::names(&server, place, &stop);
        let client = rights::client(&server, "system:apiserver", &["system:masters"]);
        let name = place.name.clone();
        let socket = place.runtime.is_none().then(|| place.id.socket());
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
        Ok(Running { stop, parts })
    }
}

fn is_ready(node: Option<&Node>) -> bool {
    let conditions = node
        .and_then(|node| node.status.as_ref())
        .and_then(|status| status.conditions.as_ref());
    let mut conditions = conditions.into_iter().flatten();
    conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// Tells whoever started this. Whoever has closed stdout does not want to know.
fn say(text: &str) {
    let _ = writeln!(std::io::stdout(), "{text}");
}
