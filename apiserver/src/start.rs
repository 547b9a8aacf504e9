//! Bootstrap objects that the server creates at startup if they are missing: system namespaces, PriorityClasses and
//! RBAC roles.
//!
//! The start of an existing cluster needs no write: what exists is not written, and what a full store rejects is
//! created later.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use faults::FailureLog;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::authz::rbac::{Change, GROUP, bootstrap, reconcile};
use crate::fault::Status;
use crate::health::Step;
use crate::object;
use crate::server::{Gvr, Server};
use crate::storage::is_store_full;

/// The system namespaces.
const NAMESPACES: [&str; 4] = ["default", "kube-node-lease", "kube-public", "kube-system"];

/// The delay before retrying a failed write.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Creates the missing bootstrap objects, retrying until all exist. Those that do not fit into the store of an existing
/// cluster are retried in the background.
pub async fn run(server: Arc<Server>, mut stop: watch::Receiver<bool>) {
    let first = async {
        server.cache.filled().await;
        let is_existing = server
            .cache
            .bucket("namespaces")
            .get("kube-system")
            .is_some();
        Pass::new(&server, is_existing).run().await
    };
    let is_complete = tokio::select! {
        is_complete = first => is_complete,
        _ = stop.wait_for(|stopped| *stopped) => return,
    };
    if !is_complete {
        tokio::spawn(async move {
            tokio::select! {
                _ = Pass::new(&server, false).run() => {}
                _ = stop.wait_for(|stopped| *stopped) => {}
            }
        });
    }
}

/// One pass over all bootstrap objects.
struct Pass<'a> {
    server: &'a Server,
    failures: FailureLog,
    /// Whether a write that a full store rejects is skipped instead of retried.
    may_skip: bool,
    has_skipped: bool,
}

impl<'a> Pass<'a> {
    fn new(server: &'a Server, may_skip: bool) -> Self {
        Self {
            server,
            failures: FailureLog::default(),
            may_skip,
            has_skipped: false,
        }
    }

    /// Returns whether all objects exist.
    async fn run(mut self) -> bool {
        let (server, shared) = (self.server, self.server.shared());
        for name in NAMESPACES {
            let wanted = json!({"metadata": {"name": name}});
            let write = || create(server, Gvr::new("", "v1", "namespaces"), &wanted);
            self.retry("create a namespace", name, write).await;
        }
        shared.made.namespaces.store(true, Ordering::Relaxed);
        for wanted in priorities() {
            let resource = Gvr::new("scheduling.k8s.io", "v1", "priorityclasses");
            let write = || create(server, resource, &wanted);
            self.retry("create a PriorityClass", object::name(&wanted), write)
                .await;
        }
        shared.startup.finish(Step::PriorityClasses);
        if shared.gate.has_rbac() {
            for wanted in bootstrap::objects() {
                let write = || role(server, &wanted);
                self.retry("reconcile a bootstrap role", object::name(&wanted), write)
                    .await;
            }
        }
        shared.made.roles.store(true, Ordering::Relaxed);
        !self.has_skipped
    }

    async fn retry<F>(&mut self, action: &'static str, name: &str, write: impl Fn() -> F)
    where
        F: Future<Output = Result<(), Status>>,
    {
        while let Err(error) = write().await {
            self.failures.warn(action, name, &error);
            if self.may_skip && is_store_full(&error.message) {
                self.has_skipped = true;
                return;
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }
}

/// Creates a cluster-scoped object whose storage prefix is its plural, unless it exists.
async fn create(server: &Server, resource: Gvr<'_>, wanted: &Value) -> Result<(), Status> {
    let bucket = server.cache.bucket(resource.plural);
    if bucket.get(object::name(wanted)).is_some() {
        return Ok(());
    }
    match server.create_own(resource, wanted.clone()).await {
        Err(status) if status.reason != api::status::Reason::AlreadyExists => Err(status),
        _ => Ok(()),
    }
}

/// Returns the system PriorityClasses (Kubernetes' `scheduling.SystemPriorityClasses`).
fn priorities() -> [Value; 2] {
    let class = |name: &str, value: i64, text: &str| json!({"metadata": {"name": name}, "value": value, "description": text});
    [
        class(
            "system-node-critical",
            2_000_001_000,
            "Used for system critical pods that must not be moved from their current node.",
        ),
        class(
            "system-cluster-critical",
            2_000_000_000,
            "Used for system critical pods that must run in the cluster, but can be moved to another node if necessary.",
        ),
    ]
}

/// Creates or reconciles a bootstrap role or binding.
async fn role(server: &Server, wanted: &Value) -> Result<(), Status> {
    let plural = match wanted["kind"].as_str().unwrap_or_default() {
        "Role" => "roles",
        "ClusterRole" => "clusterroles",
        "RoleBinding" => "rolebindings",
        _ => "clusterrolebindings",
    };
    let resource = Gvr::new(GROUP, "v1", plural);
    let (namespace, name) = (object::namespace(wanted), object::name(wanted));
    let key = if namespace.is_empty() {
        name.to_owned()
    } else {
        format!("{namespace}/{name}")
    };
    let existing = server
        .cache
        .bucket(plural)
        .get(&key)
        .and_then(|entry| entry.tree().ok());
    match reconcile(existing.as_ref(), wanted) {
        None => Ok(()),
        Some(Change::Create(desired)) => {
            match server.create_own(resource, desired).await {
                // Another server may have created it first.
                Err(status) if status.reason != api::status::Reason::AlreadyExists => Err(status),
                _ => Ok(()),
            }
        }
        Some(Change::Update(desired)) => server.replace_own(resource, desired).await,
        Some(Change::Recreate(desired)) => {
            server
                .delete_examined(resource, &existing.unwrap_or_default())
                .await?;
            server.create_own(resource, desired).await.map(|_| ())
        }
    }
}
