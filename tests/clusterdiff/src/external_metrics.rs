//! The external metrics API, served by a CRD: the metric `load` is the sum of a namespace's `ExternalMetricValue`s.

use reqwest::Method;
use serde_json::json;

use crate::client::Client;

/// Responds once the API is served.
pub(crate) const PATH: &str = "/apis/external.metrics.k8s.io/v1beta1/load";

pub(crate) async fn install(client: &Client) -> anyhow::Result<()> {
    let schema = json!({"type": "object", "properties": {"value": {"type": "string"}}});
    let crd = json!({
        "metadata": {"name": "load.external.metrics.k8s.io", "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {
            "group": "external.metrics.k8s.io",
            "scope": "Namespaced",
            "names": {"plural": "load", "kind": "ExternalMetricValue"},
            "versions": [{"name": "v1beta1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
        },
    });
    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    client.call(Method::POST, path, &crd).await.map(drop)
}
