//! Privilege escalation: users can neither exceed their permissions nor grant more.

use harness::wait_until;

use super::*;

const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1/namespaces/work";
const DENIAL_PREFIX: &str = r#"user "system:serviceaccount:work:robot" (groups=["system:serviceaccounts" "system:serviceaccounts:work" "system:authenticated"]) is attempting to grant RBAC permissions not currently held:"#;

#[test]
fn a_service_account_stays_within_its_role() {
    let fixture = Fixture::with_work();
    let robot = fixture.robot(&json!([
        {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list"]},
        {"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["mine"], "verbs": ["get", "update"]},
    ]));
    let user = "User \"system:serviceaccount:work:robot\" cannot";
    allowed(&robot.get("/api/v1/namespaces/work/configmaps"));
    allowed(&robot.get("/api/v1/namespaces/work/configmaps/own"));
    allowed(&robot.get("/api/v1"));
    assert_eq!(robot.get("/api/v1/namespaces/work/secrets/mine").code, 404);
    let core = |what: &str, verb: &str, resource: &str, scope: &str| {
        format!(
            "{what} is forbidden: {user} {verb} resource \"{resource}\" in API group \"\" {scope}"
        )
    };
    let work = "in the namespace \"work\"";
    let cases = [
        (
            "GET",
            "/api/v1/namespaces/other/configmaps",
            core(
                "configmaps",
                "list",
                "configmaps",
                "in the namespace \"other\"",
            ),
        ),
        (
            "GET",
            "/api/v1/configmaps",
            core("configmaps", "list", "configmaps", "at the cluster scope"),
        ),
        (
            "GET",
            "/api/v1/namespaces/work/configmaps?watch=1",
            core("configmaps", "watch", "configmaps", work),
        ),
        (
            "GET",
            "/api/v1/namespaces/work/secrets",
            core("secrets", "list", "secrets", work),
        ),
        (
            "GET",
            "/api/v1/namespaces/work/secrets/own",
            core("secrets \"own\"", "get", "secrets", work),
        ),
        (
            "DELETE",
            "/api/v1/namespaces/work/configmaps/own",
            core("configmaps \"own\"", "delete", "configmaps", work),
        ),
        (
            "DELETE",
            "/api/v1/namespaces/work/configmaps",
            core("configmaps", "deletecollection", "configmaps", work),
        ),
        (
            "PATCH",
            "/api/v1/namespaces/work/configmaps/own",
            core("configmaps \"own\"", "patch", "configmaps", work),
        ),
        (
            "POST",
            "/api/v1/namespaces/work/configmaps",
            core("configmaps", "create", "configmaps", work),
        ),
        (
            "POST",
            "/api/v1/namespaces/work/pods/x/exec",
            core("pods \"x\"", "create", "pods/exec", work),
        ),
        (
            "POST",
            "/api/v1/namespaces/work/pods/x/eviction",
            core("pods \"x\"", "create", "pods/eviction", work),
        ),
        (
            "POST",
            "/api/v1/namespaces/work/serviceaccounts/robot/token",
            core(
                "serviceaccounts \"robot\"",
                "create",
                "serviceaccounts/token",
                work,
            ),
        ),
        (
            "GET",
            "/api/v1/nodes",
            core("nodes", "list", "nodes", "at the cluster scope"),
        ),
        (
            "GET",
            "/api/v1/namespaces/work",
            core("namespaces \"work\"", "get", "namespaces", work),
        ),
    ];
    for (method, path, message) in &cases {
        let reply = match *method {
            "GET" | "DELETE" => robot.send(method, path, &[], b""),
            method => robot.json(method, path, &named("own")),
        };
        forbidden(&reply, message);
    }
    // A PUT of a missing object would be a create.
    let mut mine = named("mine");
    mine["metadata"]["namespace"] = "work".into();
    let reply = robot.json("PUT", "/api/v1/namespaces/work/secrets/mine", &mine);
    assert!(matches!(reply.code, 403 | 404), "{}", reply.text());
    forbidden(
        &robot.get("/metrics"),
        &format!("forbidden: {user} get path \"/metrics\""),
    );
    // Impersonation needs its own permission.
    for (header, verb) in [
        ("Impersonate-User: jane", "impersonate-on:user-info:list"),
        (
            "Impersonate-User: system:serviceaccount:other:robot",
            "impersonate-on:serviceaccount:list",
        ),
    ] {
        forbidden(
            &robot.send("GET", "/api/v1/namespaces", &[header], b""),
            &core("namespaces", verb, "namespaces", "at the cluster scope"),
        );
    }
    let groups = robot.send("GET", "/api", &["Impersonate-Group: system:masters"], b"");
    assert_eq!(groups.code, 400, "{}", groups.text());
}

#[test]
fn impersonation_is_limited_to_the_granted_identities() {
    let fixture = Fixture::with_work();
    let path = "/apis/rbac.authorization.k8s.io/v1";
    let role = json!({
        "metadata": {"name": "jane"},
        "rules": [{"apiGroups": [""], "resources": ["users"], "resourceNames": ["jane"], "verbs": ["impersonate"]}],
    });
    fixture.admin.make(&format!("{path}/clusterroles"), &role);
    let binding = json!({
        "metadata": {"name": "jane"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "jane"},
        "subjects": [{"kind": "User", "apiGroup": "rbac.authorization.k8s.io", "name": "joe"}],
    });
    fixture
        .admin
        .make(&format!("{path}/clusterrolebindings"), &binding);
    let joe = fixture
        .cluster
        .client(Some(&fixture.clients.client("joe", &[])));
    let send_request = |headers: &[&str]| joe.send("GET", "/api", headers, b"");
    let may = || send_request(&["Impersonate-User: jane"]).code == 200;
    wait_until(may);
    let refused = |what: &str, group: &str, resource: &str| {
        format!(
            "{what} is forbidden: User \"joe\" cannot impersonate resource \"{resource}\" in API group \"{group}\" at the cluster scope"
        )
    };
    forbidden(
        &send_request(&["Impersonate-User: jack"]),
        &refused("users \"jack\"", "", "users"),
    );
    forbidden(
        &send_request(&[
            "Impersonate-User: jane",
            "Impersonate-Group: system:masters",
        ]),
        &refused("groups \"system:masters\"", "", "groups"),
    );
    let group = "authentication.k8s.io";
    forbidden(
        &send_request(&["Impersonate-User: jane", "Impersonate-Uid: 1"]),
        &refused("uids.authentication.k8s.io \"1\"", group, "uids"),
    );
    forbidden(
        &send_request(&["Impersonate-User: jane", "Impersonate-Extra-Scopes: all"]),
        &refused(
            "userextras.authentication.k8s.io \"all\"",
            group,
            "userextras/scopes",
        ),
    );
}

#[test]
fn users_cannot_grant_permissions_that_they_lack() {
    let fixture = Fixture::with_work();
    let robot = fixture.robot(&json!([
        {"apiGroups": ["rbac.authorization.k8s.io"], "resources": ["roles", "rolebindings"], "verbs": ["get", "list", "create", "update", "patch", "delete"]},
        {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"]},
    ]));
    let rules = json!([{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}]);
    let shown = r#"{APIGroups:[""], Resources:["secrets"], Verbs:["get"]}"#;
    let role = |name: &str, rules: &Value| {
        json!({
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "Role",
            "metadata": {"name": name, "namespace": "work"},
            "rules": rules,
        })
    };
    let refused = |kind: &str, name: &str| {
        format!(
            "{kind}.rbac.authorization.k8s.io \"{name}\" is forbidden: {DENIAL_PREFIX}\n{shown}"
        )
    };
    let roles = format!("{RBAC}/roles");
    let held = json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"]}]);
    forbidden(
        &robot.json("POST", &roles, &role("grab", &rules)),
        &refused("roles", "grab"),
    );
    allowed(&robot.json("POST", &roles, &role("held", &held)));
    let one = format!("{roles}/held");
    forbidden(
        &robot.json("PUT", &one, &role("held", &rules)),
        &refused("roles", "held"),
    );
    forbidden(
        &robot.json("PATCH", &one, &json!({"rules": rules})),
        &refused("roles", "held"),
    );
    let send = |media: &str, path: &str, body: &Value| {
        let media = format!("Content-Type: {media}");
        robot.send("PATCH", path, &[&media], body.to_string().as_bytes())
    };
    forbidden(
        &send(
            "application/strategic-merge-patch+json",
            &one,
            &json!({"rules": rules}),
        ),
        &refused("roles", "held"),
    );
    forbidden(
        &send(
            "application/json-patch+json",
            &one,
            &json!([{"op": "replace", "path": "/rules", "value": rules}]),
        ),
        &refused("roles", "held"),
    );
    for name in ["held", "applied"] {
        let path = format!("{roles}/{name}?fieldManager=robot&force=true");
        forbidden(
            &send("application/apply-patch+yaml", &path, &role(name, &rules)),
            &refused("roles", name),
        );
    }
    // That also applies to the account's own Role.
    forbidden(
        &robot.json("PATCH", &format!("{roles}/robot"), &json!({"rules": rules})),
        &refused("roles", "robot"),
    );
    let binding = |kind: &str, name: &str| {
        json!({
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "RoleBinding",
            "metadata": {"name": "grab"},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": name},
            "subjects": [{"kind": "ServiceAccount", "name": "robot", "namespace": "work"}],
        })
    };
    let bindings = format!("{RBAC}/rolebindings");
    forbidden(
        &robot.json("POST", &bindings, &binding("ClusterRole", "cluster-admin")),
        &format!(
            "rolebindings.rbac.authorization.k8s.io \"grab\" is forbidden: {DENIAL_PREFIX}\n{{APIGroups:[\"*\"], Resources:[\"*\"], Verbs:[\"*\"]}}\n{{NonResourceURLs:[\"*\"], Verbs:[\"*\"]}}"
        ),
    );
    let reply = send(
        "application/apply-patch+yaml",
        &format!("{bindings}/grab?fieldManager=robot"),
        &binding("ClusterRole", "cluster-admin"),
    );
    assert_eq!(reply.code, 403, "{}", reply.text());
    allowed(&robot.json("POST", &bindings, &binding("Role", "held")));
    forbidden(
        &robot.json(
            "POST",
            "/apis/rbac.authorization.k8s.io/v1/clusterroles",
            &json!({"metadata": {"name": "grab"}, "rules": rules}),
        ),
        "clusterroles.rbac.authorization.k8s.io is forbidden: User \"system:serviceaccount:work:robot\" cannot create resource \"clusterroles\" in API group \"rbac.authorization.k8s.io\" at the cluster scope",
    );
    // A dry run is rejected too.
    let reply = robot.json(
        "POST",
        &format!("{roles}?dryRun=All"),
        &role("grab", &rules),
    );
    forbidden(&reply, &refused("roles", "grab"));
    assert_eq!(robot.get("/api/v1/namespaces/work/secrets/own").code, 403);
}
