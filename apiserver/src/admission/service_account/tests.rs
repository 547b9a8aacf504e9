use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, creates_pod, rejection, request_for};

fn plugin() -> ServiceAccount {
    ServiceAccount {
        name: |base| format!("{base}abcde"),
    }
}

fn cluster(account: Value) -> Cluster {
    let mut account = account;
    account["metadata"]["name"] = "default".into();
    account["metadata"]["namespace"] = "n".into();
    Cluster::default().with("", "serviceaccounts", account)
}

fn admitted_spec(spec: Value, account: Value) -> Value {
    let pod = json!({"metadata": {"name": "x"}, "spec": spec});
    let outcome = creates_pod().admit(&plugin(), pod, &cluster(account));
    outcome.unwrap()["spec"].take()
}

#[test]
fn the_token_is_mounted_as_upstream_mounts_it() {
    let spec = json!({
        "initContainers": [{"name": "i"}],
        "containers": [{"name": "c"}, {"name": "d", "volumeMounts": [
            {"name": "own", "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount"},
        ]}],
    });
    let mount = json!({
        "name": "kube-api-access-abcde",
        "readOnly": true,
        "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount",
    });
    let expected = json!({
        "serviceAccountName": "default",
        "serviceAccount": "default",
        "initContainers": [{"name": "i", "volumeMounts": [mount]}],
        "containers": [{"name": "c", "volumeMounts": [mount]}, spec["containers"][1]],
        "volumes": [{"name": "kube-api-access-abcde", "projected": {
            "defaultMode": 420,
            "sources": [
                {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
                {"configMap": {
                    "name": "kube-root-ca.crt",
                    "items": [{"key": "ca.crt", "path": "ca.crt"}],
                }},
                {"downwardAPI": {"items": [{
                    "path": "namespace",
                    "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"},
                }]}},
            ],
        }}],
    });
    assert_eq!(admitted_spec(spec, json!({})), expected);
}

#[test]
fn reuses_an_existing_token_volume() {
    let volume = json!({"name": "kube-api-access-own"});
    let spec = json!({"containers": [{"name": "c"}], "volumes": [volume]});
    let admitted = admitted_spec(spec, json!({}));
    assert_eq!(admitted["volumes"], json!([volume]));
    let mount = &admitted["containers"][0]["volumeMounts"][0];
    assert_eq!(mount["name"], "kube-api-access-own");
}

#[test]
fn pod_or_service_account_can_disable_automount() {
    let spec =
        |own: Value| json!({"containers": [{"name": "c"}], "automountServiceAccountToken": own});
    let account = json!({"automountServiceAccountToken": false});
    assert!(admitted_spec(spec(json!(false)), json!({}))["volumes"].is_null());
    assert!(admitted_spec(spec(Value::Null), account.clone())["volumes"].is_null());
    assert!(admitted_spec(spec(json!(true)), account)["volumes"].is_array());
}

#[test]
fn image_pull_secrets_default_to_the_service_account() {
    let account = json!({"imagePullSecrets": [{"name": "a"}, {"name": "b"}]});
    let given = admitted_spec(json!({}), account.clone());
    assert_eq!(given["imagePullSecrets"], account["imagePullSecrets"]);
    let own = json!({"imagePullSecrets": [{"name": "own"}]});
    assert_eq!(
        admitted_spec(own.clone(), account)["imagePullSecrets"],
        own["imagePullSecrets"]
    );
    assert!(
        admitted_spec(json!({}), json!({}))
            .get("imagePullSecrets")
            .is_none()
    );
}

#[test]
fn service_account_must_exist() {
    let pod = json!({"spec": {"serviceAccountName": "gone"}});
    let outcome = creates_pod().admit(&plugin(), pod, &cluster(json!({})));
    assert_eq!(
        rejection(outcome),
        (
            403,
            "pods \"x\" is forbidden: error looking up service account n/gone: serviceaccount \"gone\" \
             not found"
                .to_owned()
        )
    );
    let none = creates_pod().validate(&plugin(), &json!({}), &cluster(json!({})));
    assert_eq!(
        rejection(none).1,
        "pods \"x\" is forbidden: no service account specified for pod n/"
    );
}

#[test]
fn mirror_pods_cannot_reference_credentials() {
    let mirror = |spec: Value| {
        let marks = json!({"kubernetes.io/config.mirror": "1"});
        let pod = json!({"metadata": {"annotations": marks}, "spec": spec});
        creates_pod().admit(&plugin(), pod, &Cluster::default())
    };
    assert!(mirror(json!({"containers": []})).is_ok());
    for (spec, what) in [
        (
            json!({"serviceAccountName": "a"}),
            "reference service accounts",
        ),
        (
            json!({"imagePullSecrets": [{"name": "a"}]}),
            "reference secrets",
        ),
        (
            json!({"volumes": [{"projected": {"sources": [{"serviceAccountToken": {}}]}}]}),
            "use ServiceAccountToken volume projections",
        ),
    ] {
        assert_eq!(
            rejection(mirror(spec)).1,
            format!("pods \"x\" is forbidden: a mirror pod may not {what}")
        );
    }
}

fn strict() -> Value {
    json!({
        "metadata": {"annotations": {"kubernetes.io/enforce-mountable-secrets": "true"}},
        "secrets": [{"name": "own"}],
        "imagePullSecrets": [{"name": "pull"}],
    })
}

#[test]
fn enforces_mountable_secrets() {
    let env = |secret: &str| json!({"name": "E", "valueFrom": {"secretKeyRef": {"name": secret}}});
    let from = |secret: &str| json!({"secretRef": {"name": secret}});
    let end = "is not allowed because service account default does not reference that";
    for (spec, text) in [
        (
            json!({"volumes": [{"name": "v", "secret": {"secretName": "s"}}]}),
            format!("volume with secret.secretName=\"s\" {end} secret"),
        ),
        (
            json!({"initContainers": [{"name": "c", "env": [env("s")]}]}),
            format!(
                "init container c with envVar E referencing secret.secretName=\"s\" {end} secret"
            ),
        ),
        (
            json!({"containers": [{"name": "c", "env": [env("own")], "envFrom": [from("s")]}]}),
            format!("container c with envFrom referencing secret.secretName=\"s\" {end} secret"),
        ),
        (
            json!({"imagePullSecrets": [{"name": "pull"}, {"name": "s"}]}),
            format!("imagePullSecrets[1].name=\"s\" {end} imagePullSecret"),
        ),
    ] {
        let pod = json!({"spec": spec});
        let outcome = creates_pod().admit(&plugin(), pod, &cluster(strict()));
        assert_eq!(
            rejection(outcome).1,
            format!("pods \"x\" is forbidden: {text}")
        );
    }
}

#[test]
fn enforces_mountable_secrets_for_ephemeral_containers() {
    let request =
        request_for(Operation::Update, "", "pods", "Pod").subresource("ephemeralcontainers");
    let pod = |secret: &str| {
        let container = json!({"name": "e", "envFrom": [{"secretRef": {"name": secret}}]});
        json!({"spec": {"serviceAccountName": "default", "ephemeralContainers": [container]}})
    };
    assert!(
        request
            .validate(&plugin(), &pod("own"), &cluster(strict()))
            .is_ok()
    );
    assert_eq!(
        rejection(request.validate(&plugin(), &pod("s"), &cluster(strict()))),
        (
            500,
            "ephemeral container e with envFrom referencing secret.secretName=\"s\" is not allowed \
             because service account default does not reference that secret"
                .to_owned()
        )
    );
}
