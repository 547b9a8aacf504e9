//! `--admission-control-config-file`, and the admission plugins that are off by default.

use serde_json::{Value, json};

use crate::auth::kubeconfig;
use crate::support::{Client, Environment, Mock, until};

const NAMESPACES: &str = "/api/v1/namespaces";

#[tokio::test(flavor = "multi_thread")]
async fn optional_plugins_follow_their_configuration() {
    let images = Mock::json(|_, mut review| {
        let is_signed = review["spec"]["containers"][0]["image"] != "unsigned";
        review["status"] = json!({"allowed": is_signed, "reason": "no signature"});
        review
    })
    .await;
    let environment = Environment::new();
    environment.write("selectors.yaml", "podNodeSelectorPluginConfig:\n  clusterDefaultNodeSelector: pool=shared\n  team: pool=team,disk=ssd\n");
    let file = json!({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration", "plugins": [
        {"name": "PodSecurity", "configuration": {
            "apiVersion": "pod-security.admission.config.k8s.io/v1", "kind": "PodSecurityConfiguration",
            "defaults": {"enforce": "baseline"}, "exemptions": {"namespaces": ["exempt"], "usernames": ["alice"]},
        }},
        {"name": "PodNodeSelector", "path": "selectors.yaml"},
        {"name": "EventRateLimit", "configuration": {
            "apiVersion": "eventratelimit.admission.k8s.io/v1alpha1", "kind": "Configuration",
            "limits": [{"type": "Namespace", "qps": 1, "burst": 2}],
        }},
        {"name": "ImagePolicyWebhook", "configuration": {"imagePolicy": {"kubeConfigFile": kubeconfig(&environment, &images)}}},
    ]});
    let flags = [
        &format!(
            "--admission-control-config-file={}",
            environment.write("admission.json", file.to_string())
        ),
        "--enable-admission-plugins=NamespaceAutoProvision,ImagePolicyWebhook,PodNodeSelector,\
         PodTolerationRestriction,EventRateLimit,OwnerReferencesPermissionEnforcement",
        "--disable-admission-plugins=ServiceAccount,DefaultTolerationSeconds",
    ];
    let server = environment.start(&flags).await.unwrap();
    let admin = &server.client;
    let rbac = "/apis/rbac.authorization.k8s.io/v1";
    let rule = json!({"apiGroups": [""], "resources": ["pods", "configmaps"], "verbs": ["create", "patch", "list"]});
    admin
        .post(
            &format!("{rbac}/clusterroles"),
            &json!({"metadata": {"name": "writer"}, "rules": [rule]}),
        )
        .await
        .ok();
    let binding = json!({
        "metadata": {"name": "writer"},
        "roleRef": {"kind": "ClusterRole", "name": "writer"},
        "subjects": [{"kind": "User", "name": "alice"}],
    });
    admin
        .post(&format!("{rbac}/clusterrolebindings"), &binding)
        .await
        .ok();
    let alice = admin.with_token("alice");
    until("the role applies", async || {
        alice.get("/api/v1/pods").await.code == 200
    })
    .await;

    pod_security(admin, &alice).await;
    placement(admin).await;
    owners(admin, &alice).await;
    let unsigned = create_pod(
        admin,
        "default",
        json!({"containers": [{"name": "c", "image": "unsigned"}]}),
    )
    .await;
    assert!(
        unsigned
            .message()
            .ends_with("image policy webhook backend denied one or more images: no signature")
    );
    let event =
        json!({"metadata": {"generateName": "e"}, "involvedObject": {"namespace": "noisy"}});
    let path = format!("{NAMESPACES}/noisy/events");
    admin.post(&path, &event).await.ok();
    let mut last = Value::Null;
    until("Events are limited", async || {
        last = admin.post(&path, &event).await.json;
        last["code"] == 429
    })
    .await;
    assert_eq!(
        last["message"],
        "Too many requests: limit reached on type Namespace for key noisy"
    );
    admin.get(&format!("{NAMESPACES}/noisy")).await.ok();
}

async fn create_pod(client: &Client, namespace: &str, mut spec: Value) -> crate::support::Response {
    if spec["containers"].is_null() {
        spec["containers"] = json!([{"name": "c", "image": "signed"}]);
    }
    let pod = json!({"metadata": {"generateName": "p"}, "spec": spec});
    client
        .post(&format!("{NAMESPACES}/{namespace}/pods"), &pod)
        .await
}

async fn pod_security(admin: &Client, alice: &Client) {
    let create = async |name: &str, level: &str| {
        let metadata =
            json!({"name": name, "labels": {"pod-security.kubernetes.io/enforce": level}});
        admin
            .post(NAMESPACES, &json!({"metadata": metadata}))
            .await
            .warnings()
    };
    assert_eq!(create("open", "privileged").await, [""; 0]);
    assert_eq!(
        create("exempt", "restricted").await,
        [
            r#"namespace "exempt" is exempt from Pod Security, and the policy (enforce=restricted:latest) will be ignored"#
        ]
    );
    let host = || json!({"hostPID": true});
    assert!(
        create_pod(admin, "default", host())
            .await
            .message()
            .contains(r#"violates PodSecurity "baseline:latest""#)
    );
    for (client, namespace) in [(admin, "open"), (admin, "exempt"), (alice, "default")] {
        create_pod(client, namespace, host()).await.ok();
    }
}

async fn placement(admin: &Client) {
    let toleration = json!({"key": "team", "operator": "Exists"});
    let annotations = json!({
        "scheduler.alpha.kubernetes.io/node-selector": "pool=team",
        "scheduler.alpha.kubernetes.io/defaultTolerations": json!([toleration]).to_string(),
        "scheduler.alpha.kubernetes.io/tolerationsWhitelist": json!([toleration]).to_string(),
    });
    admin
        .post(
            NAMESPACES,
            &json!({"metadata": {"name": "team", "annotations": annotations}}),
        )
        .await
        .ok();
    assert_eq!(
        create_pod(admin, "default", json!({})).await.ok()["spec"]["nodeSelector"],
        json!({"pool": "shared"})
    );
    let pod = create_pod(admin, "team", json!({"nodeSelector": {"disk": "ssd"}}))
        .await
        .ok();
    assert_eq!(
        pod["spec"]["nodeSelector"],
        json!({"pool": "team", "disk": "ssd"})
    );
    assert_eq!(pod["spec"]["tolerations"], json!([toleration]));
    for (spec, code, end) in [
        (
            json!({"nodeSelector": {"pool": "shared"}}),
            403,
            "conflicts with its namespace node label selector",
        ),
        (
            json!({"nodeSelector": {"gpu": "yes"}}),
            403,
            "labels conflict with its namespace whitelist",
        ),
        (
            json!({"tolerations": [{"operator": "Exists"}]}),
            500,
            "tolerations) conflict with its namespace whitelist",
        ),
    ] {
        let response = create_pod(admin, "team", spec).await;
        assert!(
            response.code == code && response.message().ends_with(end),
            "{response:?}"
        );
    }
}

async fn owners(admin: &Client, alice: &Client) {
    let maps = format!("{NAMESPACES}/default/configmaps");
    let owned = |name: &str, blocks: bool| {
        let owner = json!({"apiVersion": "v1", "kind": "Secret", "name": "s", "uid": "1", "blockOwnerDeletion": blocks});
        json!({"metadata": {"name": name, "ownerReferences": [owner]}})
    };
    alice.post(&maps, &owned("a", false)).await.ok();
    let blocking = alice.post(&maps, &owned("b", true)).await;
    assert!(
        blocking
            .message()
            .ends_with("a resource you can't set finalizers on: , <nil>"),
        "{blocking:?}"
    );
    let path = format!("{maps}/a");
    alice
        .patch(&path, "merge", &json!({"data": {"k": "v"}}))
        .await
        .ok();
    let changed = alice.patch(&path, "merge", &owned("a", true)).await;
    assert!(
        changed
            .message()
            .ends_with("cannot set an ownerRef on a resource you can't delete: , <nil>"),
        "{changed:?}"
    );
    admin.patch(&path, "merge", &owned("a", true)).await.ok();
}
