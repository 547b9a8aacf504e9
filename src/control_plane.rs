//! The in-process controller manager and scheduler of `pintle up`. Each controller runs under the same identity as in
//! Kubernetes, so RBAC applies to it.

use std::sync::Arc;
use std::time::Duration;

use apiserver::authn::User;
use apiserver::local::Local;
use apiserver::server::Server;
use apiserver::shared::Shared;
use controllers::Settings;
use controllers::certificates::Signer;
use controllers::node_ipam::Range;
use controllers::node_lifecycle;
use controllers::service_account_token::ServiceAccountTokens;
use reconcile::{Controller, supervise};
use scheduler::Scheduler;
use tokio_util::sync::CancellationToken;

use crate::up::node::CLUSTER_CIDR;
use crate::up::rbac;

/// Maximum lifetime of certificates signed for CSRs; the default of `--cluster-signing-duration`.
const SIGNING_DURATION: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// Starts all controllers and the scheduler, and returns the token that stops them. `grace` is the node monitor grace
/// period.
pub(crate) fn start(
    server: &Arc<Server>,
    pki: &pki::Pki,
    grace: Duration,
) -> anyhow::Result<CancellationToken> {
    let (stop, authority) = (CancellationToken::new(), &pki.ca);
    for name in ["controller-manager", "scheduler"] {
        let stop = stop.clone();
        let components = &server.shared().components;
        components.register(name, move || !stop.is_cancelled());
    }
    let tokens = ServiceAccountTokens::new(&pki.service_account.private, &authority.cert_pem);
    let tokens: Arc<dyn Controller> = Arc::new(tokens.map_err(anyhow::Error::msg)?);
    let client = rbac::client(server, "system:kube-controller-manager", &[]);
    tokio::spawn(supervise(vec![tokens], client, stop.clone()));
    // Upstream's controllers read as their manager, who may list and watch everything there is.
    let manager = Shared::own_user();
    let range: Result<Range, _> = CLUSTER_CIDR.parse();
    let settings = Settings {
        // One server decides alone: there is no other that could still create.
        namespace_grace: Duration::ZERO,
        root_ca: authority.cert_pem.clone(),
        signer: Some(Signer {
            certificate: authority.cert.clone(),
            key: authority.key.clone(),
            duration: SIGNING_DURATION,
        }),
        nodes: node_lifecycle::Settings {
            grace,
            ..node_lifecycle::Settings::default()
        },
        cluster_cidrs: range.into_iter().collect(),
        ..Settings::default()
    };
    let client = rbac::client(server, "system:kube-scheduler", &[]);
    let scheduler: Arc<dyn Controller> = Arc::new(Scheduler::default());
    tokio::spawn(supervise(vec![scheduler], client, stop.clone()));
    for (account, one) in controllers::all(settings) {
        let mut user = User::of_service_account("kube-system", account, "");
        user.groups.push("system:authenticated".to_owned());
        let local = Local::new(server.clone(), user).with_reader(manager.clone());
        let client = kube::Client::new(local, "default");
        tokio::spawn(supervise(vec![one], client, stop.clone()));
    }
    Ok(stop)
}
