//! Health endpoints: `/healthz`, `/livez`, `/readyz` and their individual checks, with kube-apiserver's output.
//!
//! Source: Kubernetes' `apiserver/pkg/server/healthz`; the checks are named after their counterparts there.

use std::sync::atomic::Ordering;
use std::time::Duration;

use api::status::text::quote;
use http::Response;

use super::Server;
use crate::chain::query::Query;
use crate::chain::reply::{self, error_text as text};
use crate::fault::Result;
use crate::health::{NODE_COUNT_HEADER, Step};
use crate::serve::Body;
use crate::storage::{EncryptionError, StoreError, keys};
use crate::user::User;

/// The timeout of the etcd health check.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);

const TEXT: &str = "text/plain; charset=utf-8";

/// The condition that a health check tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Check {
    /// Passes whenever the process responds.
    Alive,
    /// The store responds.
    Store,
    /// And no other server is better able to write.
    StoreReady,
    /// The watch cache has synced.
    CacheSynced,
    /// Custom resources are served.
    CrdsLoaded,
    /// The system namespaces exist.
    Namespaces,
    /// The bootstrap RBAC roles exist.
    Roles,
    /// The bootstrap FlowSchemas and priority levels have been written.
    FlowControl,
    /// A step of the startup is done.
    Done(Step),
    /// The KMS plugins are healthy. It exists only with encryption at rest, and not for liveness.
    Kms,
    /// The server is not shutting down.
    NotStopping,
}

/// Each check with its name, and whether it applies only to readiness.
#[rustfmt::skip]
const CHECKS: &[(&str, Check, bool)] = &[
    ("ping", Check::Alive, false),
    ("log", Check::Alive, false),
    ("etcd", Check::Store, false),
    ("etcd-readiness", Check::StoreReady, true),
    ("informer-sync", Check::CacheSynced, true),
    ("poststarthook/start-apiserver-admission-initializer", Check::CacheSynced, false),
    ("poststarthook/generic-apiserver-start-informers", Check::CacheSynced, false),
    ("poststarthook/start-apiextensions-informers", Check::CacheSynced, false),
    ("poststarthook/start-apiextensions-controllers", Check::CrdsLoaded, false),
    ("poststarthook/crd-informer-synced", Check::CrdsLoaded, false),
    ("poststarthook/start-system-namespaces-controller", Check::Namespaces, false),
    ("poststarthook/start-cluster-authentication-info-controller", Check::Done(Step::AuthenticationInfo), false),
    ("poststarthook/storage-readiness", Check::CacheSynced, false),
    ("poststarthook/start-service-ip-repair-controllers", Check::Done(Step::Services), false),
    ("poststarthook/rbac/bootstrap-roles", Check::Roles, false),
    ("poststarthook/scheduling/bootstrap-system-priority-classes", Check::Done(Step::PriorityClasses), false),
    ("poststarthook/priority-and-fairness-config-producer", Check::FlowControl, false),
    ("poststarthook/bootstrap-controller", Check::Done(Step::Services), false),
    ("poststarthook/start-kube-aggregator-informers", Check::CacheSynced, false),
    ("poststarthook/apiservice-status-local-available-controller", Check::Done(Step::ApiServices), false),
    ("poststarthook/apiservice-status-remote-available-controller", Check::Done(Step::ApiServices), false),
    ("poststarthook/apiservice-registration-controller", Check::Done(Step::ApiServices), false),
    ("poststarthook/kube-apiserver-autoregistration", Check::Done(Step::ApiServices), false),
    ("autoregister-completion", Check::Done(Step::ApiServices), false),
    ("poststarthook/apiservice-openapi-controller", Check::Done(Step::ApiServices), false),
    ("kms-providers", Check::Kms, false),
    ("shutdown", Check::NotStopping, true),
];

/// Tells a node the size of the cluster, by which it paces its probes, and the instance that it follows.
pub(super) fn add_node_headers(server: &Server, user: &User, response: &mut Response<Body>) {
    if user.is_in("system:nodes") {
        let count = server.cache.bucket(keys::NODES).len();
        let headers = response.headers_mut();
        headers.insert(NODE_COUNT_HEADER, count.into());
        if let Some(instance) = &server.shared.kubelets.instance {
            instance.name_in(headers);
        }
    }
}

/// The paths of the health endpoints and of their checks.
pub(crate) fn paths() -> impl Iterator<Item = String> {
    ["healthz", "livez", "readyz"].into_iter().flat_map(|name| {
        let checks = CHECKS
            .iter()
            .filter(|(_, check, _)| *check != Check::Kms)
            .filter(move |(_, _, is_readiness)| name == "readyz" || !is_readiness);
        let checks = checks.map(move |(check, ..)| format!("/{name}/{check}"));
        checks.chain([format!("/{name}")])
    })
}

/// Handles a health endpoint, or one of its checks.
///
/// # Errors
/// None: a failed or unknown check is a plain-text response.
pub(crate) async fn respond(
    server: &Server,
    name: &str,
    check: &str,
    query: &Query,
) -> Result<Response<Body>> {
    let has_kms = name != "livez" && server.cache.store().encryption().is_some();
    let own = CHECKS
        .iter()
        .filter(|(_, check, _)| has_kms || *check != Check::Kms)
        .filter(|(_, _, is_readiness)| name == "readyz" || !is_readiness);
    if !check.is_empty() {
        let mut own = own.filter(|(known, _, _)| *known == check);
        let Some((_, check, _)) = own.next() else {
            return Ok(reply::page_not_found());
        };
        return Ok(match run_check(server, *check).await {
            Ok(()) => reply::bytes(200, TEXT, "ok"),
            Err(why) => text(500, format!("internal server error: {why}\n")),
        });
    }
    let mut excluded: Vec<&str> = query.all("exclude").collect();
    excluded.sort_unstable();
    excluded.dedup();
    let mut lines = String::new();
    let mut is_failed = false;
    for (known, check, _) in own {
        let before = excluded.len();
        excluded.retain(|it| it != known);
        if excluded.len() < before {
            lines.push_str(&format!("[+]{known} excluded: ok\n"));
            continue;
        }
        let result = run_check(server, *check).await;
        server
            .shared()
            .metrics
            .health
            .record(name, known, result.is_ok());
        match result {
            Ok(()) => lines.push_str(&format!("[+]{known} ok\n")),
            Err(why) => {
                // The endpoint is unauthenticated, so the cause is only logged.
                tracing::info!(check = known, %why, "{name} check failed");
                is_failed = true;
                lines.push_str(&format!("[-]{known} failed: reason withheld\n"));
            }
        }
    }
    if !excluded.is_empty() {
        let names: Vec<String> = excluded.into_iter().map(quote).collect();
        let names = names.join(", ");
        let warning = "warn: some health checks cannot be excluded: no matches for";
        lines.push_str(&format!("{warning} {names}\n"));
    }
    Ok(match (is_failed, query.get("verbose")) {
        (true, _) => text(500, format!("{lines}{name} check failed\n")),
        (false, Some(_)) => text(200, format!("{lines}{name} check passed\n")),
        (false, None) => text(200, "ok".to_owned()),
    })
}

/// Why a check has failed.
#[derive(Debug, thiserror::Error)]
enum Unhealthy {
    #[error("{0}")]
    State(&'static str),
    #[error(transparent)]
    Store(StoreError),
    #[error(transparent)]
    Kms(EncryptionError),
}

async fn run_check(server: &Server, check: Check) -> std::result::Result<(), Unhealthy> {
    let bootstrap = &server.shared().made;
    let is = |it: bool, why| it.then_some(()).ok_or(Unhealthy::State(why));
    match check {
        Check::Alive => Ok(()),
        Check::StoreReady if server.shared().local_store.is_unfit() => Err(Unhealthy::State(
            "this server's store cannot write, and those of other servers can",
        )),
        Check::Store | Check::StoreReady => {
            let key = format!("{}health", server.cache.prefix());
            let response = server.cache.store().get(key.as_bytes());
            match tokio::time::timeout(STORE_TIMEOUT, response).await {
                Ok(Ok(_)) => Ok(()),
                Ok(Err(error)) => Err(Unhealthy::Store(error)),
                Err(_) => Err(Unhealthy::State("context deadline exceeded")),
            }
        }
        Check::CacheSynced => is(server.cache.is_filled(), "not finished"),
        Check::CrdsLoaded => is(server.served().is_whole, "not finished"),
        Check::Namespaces => is(bootstrap.namespaces.load(Ordering::Relaxed), "not finished"),
        Check::Roles => {
            let has_roles = bootstrap.roles.load(Ordering::Relaxed);
            is(
                has_roles || !server.shared().gate.has_rbac(),
                "not finished",
            )
        }
        Check::FlowControl => {
            let is_pending = server.filters.is_bootstrapping.load(Ordering::Relaxed);
            is(!is_pending, "not finished")
        }
        Check::Done(step) => is(server.shared().startup.is_done(step), "not finished"),
        Check::Kms => server
            .cache
            .store()
            .encryption()
            .map_or(Ok(()), |it| it.health().map_err(Unhealthy::Kms)),
        Check::NotStopping => is(!server.is_stopping(), "process is shutting down"),
    }
}
