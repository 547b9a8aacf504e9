//! The parts of the add-ons that run on servers: the gateway, the manifests and the peers of NetworkPolicies on each, the
//! rest on the leader.

use std::future::Future;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use addons::annotations::NodeAnnotations;
use addons::host_ports::HostPorts;
use addons::load_balancer::LoadBalancers;
use addons::local_volume::{self, Provisioner};
use addons::network_policy::{Distributor, POLICIES_PATH};
use addons::{manifests, switches};
use apiserver::server::Server;
use clap::ValueEnum as _;
use gateway::{Apis, Gateway};
use kube::Client;
use reconcile::{Backoff, Controller, Error, FailureLog, supervise};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::running::local_node::daemons::Kind;
use crate::running::local_node::identity::NodeId;
use crate::state::settings::addons::{Addon, Enabled};

const MIN_BACKOFF: Duration = Duration::from_millis(50);
const MAX_BACKOFF: Duration = Duration::from_secs(30);

/// The add-ons of one server.
pub(crate) struct Controllers {
    /// With all permissions.
    client: Client,
    enabled: Enabled,
    leading: watch::Sender<bool>,
    is_installed: watch::Sender<bool>,
}

impl Controllers {
    pub(crate) fn new(client: Client, enabled: Enabled) -> Self {
        let (leading, is_installed) = (watch::Sender::new(false), watch::Sender::new(false));
        Self {
            client,
            enabled,
            leading,
            is_installed,
        }
    }

    /// Starts what every server runs. The gateway needs a node, with its annotations and its ports' owners.
    pub(crate) fn start(
        self: &Arc<Self>,
        node: Option<(NodeId, NodeAnnotations, HostPorts)>,
        reserved_ports: Vec<u16>,
        manifests_dir: Option<PathBuf>,
        stop: &CancellationToken,
    ) {
        let (apis, leading) = (self.apis(), self.leading.subscribe());
        let gateway = Gateway {
            apis,
            annotations: node.as_ref().map(|it| it.1.clone()),
            reserved_ports,
            leading,
        };
        let (this, token) = (self.clone(), stop.clone());
        tokio::spawn(stop.clone().run_until_cancelled_owned(async move {
            let client = &this.client;
            // Before the manifests, whose claims and Ingresses would miss the default classes.
            retry("install the add-ons", || this.install_classes()).await;
            let applying = async {
                if let Some(directory) = manifests_dir {
                    manifests::follow(client, &directory).await;
                }
            };
            let serving = async {
                retry("install Gateway API", || {
                    gateway::install_gateway_api(client, apis.gateway_api)
                })
                .await;
                let gateway: Arc<dyn Controller> = match node {
                    Some((id, _, owners)) => {
                        Arc::new(gateway.in_daemon(Kind::Gateway.adopt(id).await, owners))
                    }
                    None => Arc::new(gateway),
                };
                supervise(vec![gateway], client.clone(), token).await;
            };
            tokio::join!(applying, serving);
        }));
    }

    /// Serves NetworkPolicies and their address groups to nodes. It is idle until one subscribes.
    pub(crate) fn serve_policy_peers(&self, server: &Server, stop: &CancellationToken) {
        let newest = server.newest_version("networkpolicies");
        let distributor = Arc::new(Distributor::with_newest_version(newest));
        tokio::spawn(supervise(
            vec![distributor.clone()],
            self.client.clone(),
            stop.clone(),
        ));
        server.add_node_stream(POLICIES_PATH, move |node| distributor.stream_policies(node));
    }

    /// Completes when the default classes exist, so that the user's first objects get them.
    pub(crate) async fn installed(&self) {
        _ = self.is_installed.subscribe().wait_for(|it| *it).await;
    }

    /// Runs the leader's controllers until `term` ends.
    pub(crate) async fn lead(self: Arc<Self>, term: CancellationToken) {
        self.leading.send_replace(true);
        let all = Addon::value_variants().iter();
        let states = all.map(|it| (it.name(), self.enabled.has(*it))).collect();
        let publishing = retry("publish the add-ons", || {
            switches::publish(&self.client, &states)
        });
        // Also when they are disabled: existing volumes are still resized and deleted, and addresses are withdrawn.
        let is_enabled = self.enabled.has(Addon::LoadBalancer);
        let controllers: Vec<Arc<dyn Controller>> = vec![
            Arc::new(Provisioner),
            Arc::new(LoadBalancers { is_enabled }),
        ];
        let controlling = supervise(controllers, self.client.clone(), term.clone());
        tokio::join!(term.run_until_cancelled(publishing), controlling);
        self.leading.send_replace(false);
    }

    async fn install_classes(&self) -> Result<(), Error> {
        let (client, enabled) = (&self.client, &self.enabled);
        let installed = async {
            if !enabled.has(Addon::Dns) {
                dns::unpublish(client).await?;
            }
            local_volume::CLASS
                .sync(
                    client,
                    enabled.has(Addon::LocalStorage),
                    enabled.has_defaults,
                )
                .await?;
            gateway::INGRESS_CLASS
                .sync(client, enabled.has(Addon::Ingress), enabled.has_defaults)
                .await
        };
        let installed = installed.await;
        // Also after a failure: a webhook that rejects a class must not keep the server from becoming ready.
        self.is_installed.send_replace(true);
        installed
    }

    fn apis(&self) -> Apis {
        Apis {
            ingress: self.enabled.has(Addon::Ingress),
            gateway_api: self.enabled.has(Addon::GatewayApi),
        }
    }
}

async fn retry<F: Future<Output = Result<(), Error>>>(
    action: &'static str,
    attempt: impl Fn() -> F,
) {
    let failures = FailureLog::default();
    let mut backoff = Backoff::new(MIN_BACKOFF, MAX_BACKOFF);
    while let Err(error) = attempt().await {
        failures.transient(action, "this server", error);
        tokio::time::sleep(backoff.next_delay()).await;
    }
}
