use serde_json::json;

use super::*;
use crate::admission::certificates::tests::signing_request;

fn token(kind: &str, name: &str, uid: &str, audiences: &[&str]) -> Value {
    let bound = json!({"apiVersion": "v1", "kind": kind, "name": name, "uid": uid});
    json!({"spec": {"boundObjectRef": bound, "audiences": audiences}})
}

#[test]
fn a_node_gets_tokens_for_its_own_pods() {
    let create = || {
        let request = request_for(Operation::Create, "", "serviceaccounts", "TokenRequest");
        request.subresource("token").named("s")
    };
    let not_bound = "node requested token not bound to a pod";
    assert_eq!(why(create(), json!({})), not_bound);
    assert_eq!(why(create(), token("Secret", "x", "p", &[])), not_bound);
    assert_eq!(
        why(create(), token("Pod", "x", "", &[])),
        "node requested token with a pod binding without a uid"
    );
    assert_eq!(
        why(create(), token("Pod", "x", "q", &[])),
        "the UID in the bound object reference (q) does not match the UID in record. The object might \
         have been deleted and then recreated"
    );
    assert_eq!(
        why(create(), token("Pod", "far", "p", &[])),
        "node requested token bound to a pod scheduled on a different node"
    );
    assert_eq!(
        why(create(), token("Pod", "x", "p", &["a", "b"])),
        "node may only request 0 or 1 audiences"
    );
    assert_eq!(
        why(create(), token("Pod", "x", "p", &["vault"])),
        "system:node:a is not authorized to request tokens for audience \"vault\""
    );
    let allowed = create().may(|permission| {
        permission.verb == "request-serviceaccounts-token-audience"
            && (permission.resource, permission.namespace, permission.name) == ("vault", "n", "s")
    });
    assert!(check(allowed, token("Pod", "x", "p", &["vault"])).is_ok());
}

#[test]
fn token_audiences_must_be_referenced_by_pod_volumes() {
    let create = node_of(
        request_for(Operation::Create, "", "serviceaccounts", "TokenRequest")
            .subresource("token")
            .named("s"),
    );
    let driver =
        json!({"metadata": {"name": "d"}, "spec": {"tokenRequests": [{"audience": "csi"}]}});
    let claim = json!({"metadata": {"name": "x-e", "namespace": "n"}, "spec": {"volumeName": "v"}});
    let volume = json!({"metadata": {"name": "v"}, "spec": {"csi": {"driver": "d"}}});
    let mut pod = scheduled("x", "a");
    let check = |volumes: Value, audience: &str| {
        pod["spec"]["volumes"] = volumes;
        let lookup = Cluster::default()
            .with("", "pods", pod.clone())
            .with("storage.k8s.io", "csidrivers", driver.clone())
            .with("", "persistentvolumeclaims", claim.clone())
            .with("", "persistentvolumes", volume.clone());
        let object = token("Pod", "x", "p", &[audience]);
        create.admit(&NodeRestriction, object, &lookup).map(|_| ())
    };
    let mut check = check;
    let sources = json!([{"serviceAccountToken": {"path": "p", "audience": "vault"}}]);
    assert!(
        check(
            json!([{"name": "t", "projected": {"sources": sources}}]),
            "vault"
        )
        .is_ok()
    );
    assert!(check(json!([{"name": "t", "csi": {"driver": "d"}}]), "csi").is_ok());
    let ephemeral = json!([{"name": "e", "ephemeral": {"volumeClaimTemplate": {}}}]);
    assert!(check(ephemeral.clone(), "csi").is_ok());
    assert!(check(ephemeral, "vault").is_err());
    let missing = json!([{"name": "m", "persistentVolumeClaim": {"claimName": "m"}}]);
    let text = rejection(check(missing, "csi")).1;
    assert!(
        text.ends_with("error validating audience \"csi\": persistentvolumeclaim \"m\" not found")
    );
}

#[test]
fn a_node_creates_csrs_only_for_itself() {
    let kind = "CertificateSigningRequest";
    let create = || {
        request_for(
            Operation::Create,
            certificates::GROUP,
            certificates::REQUESTS,
            kind,
        )
    };
    let csr = |name: &str| {
        let request = signing_request(name, "system:nodes");
        json!({"spec": {"signerName": "kubernetes.io/kubelet-serving", "request": request}})
    };
    assert!(check(create(), csr("system:node:a")).is_ok());
    assert_eq!(
        why(create(), csr("system:node:b")),
        "can only create a node CSR with CN=system:node:a"
    );
}

#[test]
fn a_node_requests_certificates_only_for_its_own_pods() {
    let kind = "PodCertificateRequest";
    let create = || {
        request_for(
            Operation::Create,
            certificates::GROUP,
            "podcertificaterequests",
            kind,
        )
    };
    let with = |field: &str, value: &str| {
        let mut spec = json!({
            "nodeName": "a", "nodeUID": "1", "podName": "x", "podUID": "p",
            "serviceAccountName": "s", "serviceAccountUID": "2", "signerName": "e.com/f",
        });
        spec[field] = value.into();
        json!({"spec": spec})
    };
    assert_eq!(
        why(create(), with("nodeName", "b")),
        "PodCertificateRequest.Spec.NodeName=\"b\", which is not the requesting node \"a\""
    );
    assert_eq!(
        rejection(check(create(), with("nodeUID", "9"))),
        (
            500,
            "PodCertificateRequest for pod \"n/x\" names node UID \"9\", inconsistent with the running \
             node (\"1\")"
                .to_owned()
        )
    );
    assert_eq!(
        rejection(check(create(), with("podName", "gone"))),
        (
            500,
            "while retrieving pod \"n/gone\" named in the PodCertificateRequest: pod \"gone\" not found"
                .to_owned()
        )
    );
    assert_eq!(
        why(create(), with("podName", "far")),
        "pod \"n/far\" is not running on node \"a\" named in the PodCertificateRequest"
    );
    assert_eq!(
        why(create(), with("serviceAccountName", "t")),
        "PodCertificateRequest for pod \"n/x\" contains serviceAccountName (\"t\") that differs from \
         running pod (\"s\")"
    );
    assert_eq!(
        why(create(), with("podUID", "p")),
        "pod \"n/x\" does not mount a podCertificate projected volume for signer \"e.com/f\""
    );
    let allowed = create().may(|permission| {
        permission.verb == "request-serviceaccounts-podcertificate-signer"
            && (permission.resource, permission.name) == ("e.com:f", "s")
    });
    assert!(check(allowed, with("podUID", "p")).is_ok());
}

#[test]
fn a_permitted_audience_needs_no_volume() {
    let create = request_for(Operation::Create, "", "serviceaccounts", "TokenRequest");
    let create = node_of(create.subresource("token").named("s")).may(|_| true);
    let mut pod = scheduled("x", "a");
    pod["spec"]["volumes"] = json!([{"name": "m", "persistentVolumeClaim": {"claimName": "m"}}]);
    let lookup = Cluster::default().with("", "pods", pod);
    let object = token("Pod", "x", "p", &["vault"]);
    assert!(create.admit(&NodeRestriction, object, &lookup).is_ok());
}
