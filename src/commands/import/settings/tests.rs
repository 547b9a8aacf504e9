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
        "--authorization-mode=Node,RBAC,ABAC",
        "--audit-log-maxage=3",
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

#[test]
fn a_flag_is_read_in_each_spelling_that_the_api_server_takes() {
    let command = [
        "kube-apiserver",
        "--anonymous_auth=false",
        "--audit-log-path",
        "-",
        "--tls-min-version",
        "VersionTLS13",
    ];
    let pod = Flags::of_pod(&json!({"spec": {"containers": [{"command": command}]}}));
    let read = Vec::from_iter(pod.role_args().iter().map(|it| it.to_string()));
    assert_eq!(
        read,
        [
            "anonymous-auth=false",
            "audit-log-path=-",
            "tls-min-version=VersionTLS13"
        ]
    );
}

#[test]
fn a_file_is_named_as_the_host_has_it() {
    let pod = json!({"spec": {
        "containers": [{
            "command": ["--audit-policy-file=/audit/policy.yaml", "--audit-log-path=/audit/logs/log", "--authentication-config=/own"],
            "volumeMounts": [
                {"name": "all", "mountPath": "/audit"},
                {"name": "policy", "mountPath": "/audit/policy.yaml"},
            ],
        }],
        "volumes": [
            {"name": "all", "hostPath": {"path": "/var/audit"}},
            {"name": "policy", "hostPath": {"path": "/etc/policy.yaml"}},
        ],
    }});
    let paths = Vec::from_iter(Flags::of_pod(&pod).0.into_iter().map(|it| it.1));
    assert_eq!(paths, ["/etc/policy.yaml", "/var/audit/logs/log", "/own"]);
}
