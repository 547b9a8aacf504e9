//! Server state shared by all requests: the served resources, the authentication and admission chains, and settings.

use std::sync::Arc;

use tokio::sync::watch;

use crate::admission::Chain;
use crate::auth_chain::AuthChain;
use crate::authn::User;
use crate::cache::encodings::Encodings;
use crate::chain::budget::Budget;
use crate::chain::limit::Limits;
use crate::components::Components;
use crate::connect::Kubelets;
use crate::extension_api::{Aggregation, Route};
use crate::health::{BootstrapStatus, LocalStore, Startup};
use crate::metrics::Metrics;
use crate::registry::Served;
use crate::revocation::Revocations;
use crate::runtime_config::RuntimeConfig;
use crate::service_range::Ranges;
use crate::webhook_endpoint;

/// The state and settings that all requests share.
pub struct Shared {
    /// The authentication and authorization chain.
    pub gate: Arc<AuthChain>,
    /// The admission chain.
    pub admission: Chain,
    /// The service CIDRs and node port range.
    pub ranges: Ranges,
    /// The client settings for connections to kubelets.
    pub kubelets: Arc<Kubelets>,
    /// The aggregation layer.
    pub aggregation: Aggregation,
    /// The max-in-flight limits.
    pub limits: Limits,
    /// The server's Prometheus metrics.
    pub metrics: Metrics,
    /// Which bootstrap objects have been created.
    pub made: BootstrapStatus,
    /// The control plane components that run in this process.
    pub components: Components,
    /// The health of a store member in this process.
    pub local_store: LocalStore,
    pub(crate) startup: Startup,
    /// The memory budget of list responses.
    pub(crate) lists: Budget,
    pub(crate) encodings: Arc<Encodings>,
    /// The settings shared by admission and conversion webhook calls.
    pub(crate) webhooks: webhook_endpoint::Settings,
    pub(crate) runtime_config: RuntimeConfig,
    pub(crate) enforces_network_policy: bool,
    /// `--short-paths`
    pub(crate) has_short_paths: bool,
    pub(crate) revocations: Option<Arc<dyn Revocations>>,
    pub(crate) node_feed: Option<Arc<dyn crate::node_feed::NodeFeed>>,
    served: watch::Sender<Arc<Served>>,
    /// Locked for writing while the cache has a CRD's new schema and `served` does not.
    pub(crate) redefining: tokio::sync::RwLock<()>,
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Shared").finish_non_exhaustive()
    }
}

impl Shared {
    /// Creates the shared state, serving only the built-in resources.
    #[must_use]
    pub fn new(
        gate: Arc<AuthChain>,
        admission: Chain,
        ranges: Ranges,
        kubelets: Kubelets,
        aggregation: Aggregation,
        limits: Limits,
        metrics: Metrics,
    ) -> Self {
        Self {
            webhooks: webhook_endpoint::Settings::new(
                aggregation.by_endpoint,
                metrics.webhooks.clone(),
            ),
            gate,
            admission,
            ranges,
            kubelets: Arc::new(kubelets),
            aggregation,
            limits,
            metrics,
            made: BootstrapStatus::default(),
            local_store: LocalStore::default(),
            startup: Startup::default(),
            components: Components::default(),
            lists: Budget::default(),
            encodings: Arc::default(),
            runtime_config: RuntimeConfig::default(),
            enforces_network_policy: false,
            has_short_paths: true,
            revocations: None,
            node_feed: None,
            redefining: tokio::sync::RwLock::default(),
            served: watch::Sender::new(Arc::new(Served::builtin())),
        }
    }

    pub(crate) fn with_runtime_config(mut self, config: RuntimeConfig) -> Self {
        self.runtime_config = config;
        self.serve(Served::builtin());
        self
    }

    /// Returns the currently served resources.
    #[must_use]
    pub(crate) fn served(&self) -> Arc<Served> {
        self.served.borrow().clone()
    }

    /// Returns a receiver that is notified whenever the set of served resources changes.
    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<Arc<Served>> {
        self.served.subscribe()
    }

    /// Replaces the served resources, keeping the routes to aggregated APIs.
    pub fn serve(&self, mut served: Served) {
        self.runtime_config.restrict(&mut served.registry);
        self.served.send_modify(|now| {
            let routes = now.routes.clone();
            *now = Arc::new(served.beside(routes));
        });
    }

    /// Replaces the routes to aggregated APIs.
    pub fn route(&self, routes: Vec<Arc<Route>>) {
        self.served.send_if_modified(|now| {
            let is_new = now.routes != routes;
            if is_new {
                *now = Arc::new(now.beside(routes));
            }
            is_new
        });
    }

    /// Waits until custom resources are served, too.
    pub(crate) async fn crds_loaded(&self) {
        // The sender lives as long as this does.
        let _ = self
            .served
            .subscribe()
            .wait_for(|served| served.is_whole)
            .await;
    }

    /// Returns the user as which the server makes its own writes.
    #[must_use]
    pub fn own_user() -> User {
        User {
            name: "system:apiserver".to_owned(),
            groups: vec!["system:masters".to_owned()],
            ..User::default()
        }
    }
}
