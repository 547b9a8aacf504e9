//! The pod subresources `binding` and `eviction`.

use serde_json::json;

use super::{CORE, merge, template};
use crate::support::Client;

pub(super) async fn binding_and_eviction(client: &Client) {
    let account = json!({"metadata": {"name": "default"}});
    client
        .post(&format!("{CORE}/serviceaccounts"), &account)
        .await
        .ok();
    let mut pod = template("guarded");
    pod["metadata"]["name"] = "p".into();
    client.post(&format!("{CORE}/pods"), &pod).await.ok();
    let path = format!("{CORE}/pods/p");
    let apparmor = "container.apparmor.security.beta.kubernetes.io/c";
    for (field, key) in [("labels", "no good"), ("annotations", apparmor)] {
        let metadata = json!({"name": "p", field: {key: "unconfined"}});
        let bad = json!({"metadata": metadata, "target": {"name": "node"}});
        assert_eq!(
            client.post(&format!("{path}/binding"), &bad).await.code,
            422
        );
    }
    let binding =
        json!({"metadata": {"name": "p", "labels": {"zone": "a"}}, "target": {"name": "node"}});
    client.post(&format!("{path}/binding"), &binding).await.ok();
    assert_eq!(
        client.post(&format!("{path}/binding"), &binding).await.code,
        409
    );
    let ready = json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}});
    let running = merge(client, &format!("{path}/status"), ready).await;
    assert_eq!(running["metadata"]["labels"]["zone"], "a");

    let budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
    let budget = json!({"metadata": {"name": "b"}, "spec": {"minAvailable": 1, "selector": {}}});
    client.post(budgets, &budget).await.ok();
    let status = format!("{budgets}/b/status");
    let (evict, eviction) = (
        format!("{path}/eviction"),
        json!({"metadata": {"name": "p"}}),
    );
    let failed = json!([{
        "type": "DisruptionAllowed", "status": "False", "reason": "SyncFailed", "message": "why",
        "lastTransitionTime": "2001-01-01T00:00:00Z",
    }]);
    for (patch, cause) in [
        (json!({}), "is still being processed by the server."),
        (
            json!({"observedGeneration": 1, "currentHealthy": 1, "desiredHealthy": 1}),
            "needs 1 healthy pods and has 1 currently",
        ),
        (
            json!({"conditions": failed}),
            "does not allow evicting pods currently because it failed sync: why",
        ),
    ] {
        merge(client, &status, json!({"status": patch})).await;
        let rejected = client.post(&evict, &eviction).await;
        assert_eq!(rejected.code, 429);
        let expected = json!([{"reason": "DisruptionBudget", "message": format!("The disruption budget b {cause}")}]);
        assert_eq!(rejected.json["details"]["causes"], expected);
    }
    merge(
        client,
        &status,
        json!({"status": {"disruptionsAllowed": 1}}),
    )
    .await;
    client.post(&evict, &eviction).await.ok();
    let evicted = client.get(&path).await.ok();
    assert_eq!(evicted["metadata"]["deletionGracePeriodSeconds"], 30);
    assert_eq!(
        evicted["status"]["conditions"][1]["reason"],
        "EvictionByEvictionAPI"
    );
    assert!(client.get(&status).await.ok()["status"]["disruptedPods"]["p"].is_string());
}

pub(super) async fn a_status_patch_defaults_the_status_and_keeps_the_spec(client: &Client) {
    let accounts = format!("{CORE}/serviceaccounts");
    client
        .post(&accounts, &json!({"metadata": {"name": "status"}}))
        .await
        .ok();
    let mut pod = super::template("status");
    pod["metadata"]["generateName"] = "status-".into();
    pod["spec"]["serviceAccountName"] = "status".into();
    let pod = client.post(&format!("{CORE}/pods"), &pod).await.ok();
    let path = format!(
        "{CORE}/pods/{}/status",
        pod["metadata"]["name"].as_str().unwrap()
    );
    for (kind, ip) in [("merge", "10.0.0.1"), ("strategic-merge", "10.0.0.2")] {
        let patched = client
            .patch(&path, kind, &json!({"status": {"podIP": ip}}))
            .await
            .ok();
        assert_eq!(patched["status"]["podIPs"], json!([{"ip": ip}]));
        assert_eq!(patched["spec"], pod["spec"]);
    }
}
