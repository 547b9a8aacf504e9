//! Tests of kind-specific strategies.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use super::{APPS, CORE, deployment, merge, template};
use crate::support::{Client, until};

pub(super) async fn generations(client: &Client) {
    let named = json!({"name": "g"});
    let annotate = json!({"metadata": {"annotations": {"a": "b"}}});
    let label = json!({"metadata": {"labels": {"a": "b"}}});
    let slices = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
    let slice = json!({"metadata": named, "addressType": "IPv4"});
    let pod_template = json!({"metadata": named, "template": template("g")});
    let cases = [
        (
            format!("{APPS}/deployments"),
            deployment("g"),
            annotate.clone(),
            json!([1, 2]),
        ),
        (
            format!("{APPS}/replicasets"),
            deployment("g"),
            annotate.clone(),
            json!([1, 1]),
        ),
        (slices.to_owned(), slice, label.clone(), json!([1, 2])),
        (
            format!("{CORE}/podtemplates"),
            pod_template,
            json!({"template": label}),
            json!([1, 2]),
        ),
        (
            format!("{CORE}/configmaps"),
            json!({"metadata": named}),
            annotate,
            json!([null, null]),
        ),
    ];
    for (path, object, patch, expected) in cases {
        let created = client.post(&path, &object).await.ok();
        let patched = merge(client, &format!("{path}/g"), patch).await;
        let generations = [created, patched].map(|it| it["metadata"]["generation"].clone());
        assert_eq!(json!(generations), expected, "{path}");
    }
}

pub(super) async fn approval_is_separate_from_signing(client: &Client) {
    let key = rcgen::KeyPair::generate().unwrap();
    let request = rcgen::CertificateParams::default()
        .serialize_request(&key)
        .unwrap();
    let csr = json!({
        "metadata": {"name": "r"},
        "spec": {
            "request": BASE64_STANDARD.encode(request.pem().unwrap()),
            "signerName": "example.com/signer", "usages": ["digital signature"],
        },
    });
    let all = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    client.post(all, &csr).await.ok();
    let approve = json!({
        "metadata": {"annotations": {"by": "approver"}},
        "status": {"conditions": [{"type": "Approved", "status": "True"}]},
    });
    let by_signer = client
        .patch(&format!("{all}/r/status"), "merge", &approve)
        .await;
    assert!(
        by_signer.message().contains("may not add a condition"),
        "{}",
        by_signer.text
    );
    let approved = merge(client, &format!("{all}/r/approval"), approve).await;
    assert_eq!(approved["metadata"]["annotations"]["by"], "approver");
    assert!(approved["status"]["conditions"][0]["lastTransitionTime"].is_string());
}

pub(super) async fn admin_access_needs_a_labelled_namespace(client: &Client) {
    let request = json!({"name": "r", "exactly": {"deviceClassName": "c", "adminAccess": true}});
    let claim: Value =
        json!({"metadata": {"name": "c"}, "spec": {"devices": {"requests": [request]}}});
    let path = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";
    let rejected = client.post(path, &claim).await;
    assert_eq!(
        rejected.json["details"]["causes"][0]["field"],
        "spec.devices.requests[0].adminAccess"
    );
    let label = json!({"metadata": {"labels": {"resource.kubernetes.io/admin-access": "true"}}});
    merge(client, CORE, label).await;
    client.post(path, &claim).await.ok();
}

pub(super) async fn device_taints_record_when_their_effect_began(client: &Client) {
    const THEN: &str = "2001-02-03T04:05:06Z";
    let rules = "/apis/resource.k8s.io/v1/devicetaintrules";
    let added = |rule: Value| rule["spec"]["taint"]["timeAdded"].clone();
    let taint = |taint: Value| json!({"metadata": {"name": "t"}, "spec": {"taint": taint}});
    let created = taint(json!({"key": "a", "effect": "NoSchedule"}));
    assert!(added(client.post(rules, &created).await.ok()).is_string());
    for (change, keeps_time) in [
        (json!({"timeAdded": THEN}), true),
        (json!({"value": "b"}), true),
        (json!({"effect": "NoExecute"}), false),
    ] {
        let patched = client
            .patch(&format!("{rules}/t"), "merge", &taint(change))
            .await;
        assert_eq!(added(patched.ok()) == THEN, keeps_time);
    }
}

pub(super) async fn a_held_crd_reports_that_its_objects_are_gone(client: &Client) {
    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/helds.example.test";
    let version = json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}});
    let crd = json!({
        "metadata": {"name": "helds.example.test", "finalizers": ["example.test/hold"]},
        "spec": {"group": "example.test", "scope": "Cluster", "names": {"kind": "Held", "plural": "helds"}, "versions": [version]},
    });
    client.create_crd(&crd).await;
    client.delete(path).await.ok();
    until("the cleanup has completed", async || {
        let status = client.get(path).await.ok()["status"].to_string();
        status.contains("InstanceDeletionCompleted")
    })
    .await;
}
