use serde_json::json;

use super::Flags;

#[test]
fn flags_come_from_a_manifest_or_either_form_of_extra_args() {
    let command = [
        "kube-apiserver",
        "--secure-port=6443",
        "--oidc-client-id=a=b",
    ];
    let args = [
        "--authorization-mode=Node,RBAC,Webhook",
        "--etcd-servers=x",
        "--profiling",
    ];
    let pod = Flags::of_pod(&json!({"spec": {"containers": [{"command": command, "args": args}]}}));
    assert_eq!(
        pod.uncovered(),
        ["--oidc-client-id", "--authorization-mode", "--profiling"]
    );
    let map = Flags::of_extra_args(&json!({"oidc-client-id": "a=b"}));
    let list = Flags::of_extra_args(&json!([{"name": "oidc-client-id", "value": "a=b"}]));
    for flags in [pod, map, list] {
        assert_eq!(Vec::from_iter(flags.all("oidc-client-id")), ["a=b"]);
    }
}
