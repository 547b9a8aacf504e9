//! The built-in resource metrics API (`metrics.k8s.io`) of `pintle up`: `kubectl top` works without metrics-server.
//!
//! It has no APIService of its own, so that a chart can create one. One that names another server, as metrics-server's
//! does, takes the API over; once it is deleted, this process serves it again.

use std::sync::Arc;

use apiserver::aggregate::{self, Inner};
use apiserver::server::Server;
use controllers::usage::{Query, Usage};
use k8s_openapi::api::rbac::v1::ClusterRole;
use kube::{Api, ResourceExt as _};
use reconcile::FailureLog;
use reconcile::informer::wait_for;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::running::rbac;

/// The aggregated role that lets viewers read metrics. metrics-server has one of this name, and its removal deletes it.
const READERS: &str = "system:aggregated-metrics-reader";
/// Delay before retrying a failed request for the role.
const RETRY_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);

/// Registers the metrics API with the aggregator, and maintains its reader role until `stop`.
pub(crate) fn start(server: &Arc<Server>, stop: &CancellationToken) {
    let (server, stop) = (server.clone(), stop.clone());
    tokio::spawn(stop.clone().run_until_cancelled_owned(async move {
        let client = rbac::usage(&server, &stop).await;
        server.shared().aggregation.add(inner(Usage::new(client)));
        let failures = FailureLog::default();
        loop {
            let kept = keep_readers(&server).await;
            failures.track("create the ClusterRole", READERS, &kept);
            if kept.is_err() {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
    }));
}

fn inner(usage: Usage) -> Inner {
    let usage = Arc::new(usage);
    Inner {
        api: controllers::usage::extension(),
        answer: Arc::new(move |request: aggregate::ReadRequest| {
            let usage = usage.clone();
            Box::pin(async move {
                let request = Query {
                    is_pods: request.resource == "pods",
                    namespace: request.namespace,
                    name: request.name,
                    labels: request.labels,
                    fields: request.fields,
                };
                usage.serve(&request).await
            })
        }),
    }
}

/// Creates the reader role, and returns when it is deleted.
async fn keep_readers(server: &Arc<Server>) -> anyhow::Result<()> {
    let role = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": READERS, "labels": {
            "rbac.authorization.k8s.io/aggregate-to-view": "true",
            "rbac.authorization.k8s.io/aggregate-to-edit": "true",
            "rbac.authorization.k8s.io/aggregate-to-admin": "true",
        }},
        "rules": [rbac::rule("metrics.k8s.io", &["pods", "nodes"], &["get", "list", "watch"])],
    });
    rbac::ensure(server, "clusterroles", role).await?;
    let admin = rbac::client(server, "system:apiserver", &["system:masters"]);
    let roles: Api<ClusterRole> = Api::all(admin);
    let uid = roles.get(READERS).await?.uid();
    let is_deleted = |role: Option<&ClusterRole>| role.is_none_or(|role| role.uid() != uid);
    wait_for(roles, READERS, |role| is_deleted(role).then_some(())).await;
    Ok(())
}
