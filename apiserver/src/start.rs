//! Bootstrap objects that the server creates at startup if they are missing: system namespaces, PriorityClasses and
//! RBAC roles.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::watch;

use crate::authz::rbac::{Change, GROUP, bootstrap, reconcile};
use crate::fault::Status;
use crate::health::Step;
use crate::object;
use crate::server::{Gvr, Server};

/// The system namespaces.
const NAMESPACES: [&str; 4] = ["default", "kube-node-lease", "kube-public", "kube-system"];

/// The delay before retrying a failed write.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Creates the missing bootstrap objects, retrying until all exist.
pub async fn run(server: Arc<Server>, mut stop: watch::Receiver<bool>) {
    let making = async {
        server.cache.filled().await;
        let failures = failures::FailureLog::default();
        for name in NAMESPACES {
            while let Err(error) = make(
                &server,
                Gvr::new("", "v1", "namespaces"),
                &json!({"metadata": {"name": name}}),
            )
            .await
            {
                failures.warn("create a namespace", name, error);
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
        let made = &server.shared().made;
        made.namespaces.store(true, Ordering::Relaxed);
        for wanted in priorities() {
            while let Err(error) = make(
                &server,
                Gvr::new("scheduling.k8s.io", "v1", "priorityclasses"),
                &wanted,
            )
            .await
            {
                let name = object::name(&wanted);
                failures.warn("create a PriorityClass", name, error);
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
        server.shared().startup.finish(Step::PriorityClasses);
        if server.shared().gate.has_rbac() {
            for wanted in bootstrap::objects() {
                while let Err(error) = role(&server, &wanted).await {
                    let name = object::name(&wanted);
                    failures.warn("reconcile a bootstrap role", name, error);
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
            }
        }
        made.roles.store(true, Ordering::Relaxed);
    };
    tokio::select! {
        () = making => {}
        _ = stop.wait_for(|stopped| *stopped) => {}
    }
}

/// Makes an object unless it is there.
async fn make(server: &Server, resource: Gvr<'_>, object: &Value) -> Result<(), Status> {
    match server.create_own(resource, object.clone()).await {
        Err(status) if status.reason != api::status::Reason::AlreadyExists => Err(status),
        _ => Ok(()),
    }
}

/// The priorities of what a cluster cannot be without (upstream's `scheduling.SystemPriorityClasses`).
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

/// Makes a role or binding, or adds what it lacks.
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
        Some(Change::Create(made)) => {
            match server.create_own(resource, made).await {
                // Another server was faster.
                Err(status) if status.reason != api::status::Reason::AlreadyExists => Err(status),
                _ => Ok(()),
            }
        }
        Some(Change::Update(made)) => server.replace_own(resource, made).await,
        Some(Change::Recreate(made)) => {
            server.delete_own(resource, namespace, name).await?;
            server.create_own(resource, made).await.map(|_| ())
        }
    }
}
