//! Controller of the ValidatingAdmissionPolicy status: type-checks each generation of a policy once.
//!
//! Kubernetes runs this in kube-controller-manager. Here it runs where the schemas and the CEL compiler are, if
//! `--type-check-admission-policies` is set. Several writers do not conflict: each skips an observed generation.

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use tokio::sync::watch;

use crate::admission::policy::type_check::type_checking;
use crate::fault::Result;
use crate::object;
use crate::server::{Gvr, Server};
use crate::storage::keys;

const POLICIES: Gvr<'static> = Gvr::new(
    "admissionregistration.k8s.io",
    "v1",
    "validatingadmissionpolicies",
);

/// The delay before retrying a failed write.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until `stop` turns true.
pub(crate) async fn run(server: Arc<Server>, mut stop: watch::Receiver<bool>) {
    tokio::select! {
        () = follow(&server) => {}
        _ = stop.wait_for(|stopped| *stopped) => {}
    }
}

async fn follow(server: &Server) {
    let prefix = keys::resource_prefix(POLICIES.group, POLICIES.plural);
    let failures = faults::FailureLog::default();
    server.shared().crds_loaded().await;
    loop {
        let snapshot = server.cache.snapshot(&prefix);
        let mut cursor = server.cache.bucket(&prefix).follow_on(&snapshot);
        let policies = snapshot.from("", "").filter_map(|entry| entry.tree().ok());
        let outdated: Vec<Value> = policies.filter(is_outdated).collect();
        let mut has_failed = false;
        for policy in &outdated {
            if let Err(error) = reconcile(server, object::name(policy)).await {
                failures.warn(
                    "update the status of a ValidatingAdmissionPolicy",
                    object::name(policy),
                    error,
                );
                has_failed = true;
            }
        }
        tokio::select! {
            () = cursor.more() => {}
            () = tokio::time::sleep(RETRY_INTERVAL), if has_failed => {}
        }
    }
}

fn is_outdated(policy: &Value) -> bool {
    policy["status"]["observedGeneration"].as_i64() < policy["metadata"]["generation"].as_i64()
}

async fn reconcile(server: &Server, name: &str) -> Result<()> {
    let change = |policy: &mut Value| {
        if is_outdated(policy) {
            policy["status"]["typeChecking"] = type_checking(&server.served(), policy);
            policy["status"]["observedGeneration"] = policy["metadata"]["generation"].clone();
        }
    };
    server
        .change_own(POLICIES, "", name, "status", change)
        .await
}
