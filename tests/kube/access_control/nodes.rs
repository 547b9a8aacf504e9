//! The Node authorizer and NodeRestriction: a node can access only its own objects.

use harness::wait_until;

use super::*;

const DENIAL_PREFIX: &str = "User \"system:node:n1\" cannot";
const PODS: &str = "/api/v1/namespaces/work/pods";

/// A pod with a node, a secret and a service account of its own.
fn pod(name: &str, node: &str) -> Value {
    json!({
        "metadata": {"name": name},
        "spec": {
            "nodeName": node,
            "serviceAccountName": name,
            "automountServiceAccountToken": false,
            "containers": [{"name": "c", "image": "i"}],
            "volumes": [
                {"name": "v", "secret": {"secretName": name}},
                {"name": "t", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}},
            ],
        },
    })
}

/// Two nodes, `n1` and `n2`, each with a pod, called `first` and `second`; and the first node.
fn two_nodes() -> (Fixture, Client, [Value; 2]) {
    let fixture = Fixture::with_work();
    let admin = &fixture.admin;
    for node in ["n1", "n2"] {
        admin.make("/api/v1/nodes", &named(node));
        let lease = json!({"metadata": {"name": node}, "spec": {"holderIdentity": node}});
        let leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
        admin.make(leases, &lease);
    }
    let pods = [("first", "n1"), ("second", "n2")].map(|(name, node)| {
        admin.make("/api/v1/namespaces/work/serviceaccounts", &named(name));
        admin.make("/api/v1/namespaces/work/secrets", &named(name));
        admin.make(PODS, &pod(name, node))
    });
    let own = fixture.clients.client("system:node:n1", &["system:nodes"]);
    let own = fixture.cluster.client(Some(&own));
    // Wait until the Node authorizer has seen the pods.
    let is_known = || own.get("/api/v1/namespaces/work/secrets/first").code == 200;
    wait_until(is_known);
    (fixture, own, pods)
}

fn core(what: &str, verb: &str, resource: &str, scope: &str, why: &str) -> String {
    let why = if why.is_empty() {
        String::new()
    } else {
        format!(": node: {why}")
    };
    format!(
        "{what} is forbidden: {DENIAL_PREFIX} {verb} resource \"{resource}\" in API group \"\" {scope}{why}"
    )
}

#[test]
fn a_node_reads_only_its_own_objects() {
    let (_fixture, own, _) = two_nodes();
    let work = "in the namespace \"work\"";
    let alone = "no relationship found between node 'n1' and this object";
    for path in [
        "/api/v1/nodes/n1",
        "/api/v1/nodes?fieldSelector=metadata.name%3Dn1",
        "/api/v1/namespaces/work/pods/first",
        "/api/v1/pods?fieldSelector=spec.nodeName%3Dn1",
        "/api/v1/namespaces/work/pods?fieldSelector=spec.nodeName%3Dn1",
        "/api/v1/namespaces/work/secrets/first",
        "/api/v1/namespaces/work/secrets?fieldSelector=metadata.name%3Dfirst",
        "/api/v1/namespaces/work/serviceaccounts/first",
        "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n1",
        "/api/v1/services",
    ] {
        allowed(&own.get(path));
    }
    let list = own
        .get("/api/v1/pods?fieldSelector=spec.nodeName%3Dn1")
        .value();
    assert_eq!(list["items"].as_array().map(Vec::len), Some(1), "{list}");
    let selector = "can only list/watch pods with spec.nodeName field selector";
    for (path, message) in [
        (
            "/api/v1/nodes/n2",
            core(
                "nodes \"n2\"",
                "get",
                "nodes",
                "at the cluster scope",
                "node 'n1' cannot read 'n2', only its own Node object",
            ),
        ),
        (
            "/api/v1/nodes",
            core(
                "nodes",
                "list",
                "nodes",
                "at the cluster scope",
                "node 'n1' cannot read all nodes, only its own Node object",
            ),
        ),
        (
            "/api/v1/nodes?watch=1&fieldSelector=metadata.name%3Dn2",
            core(
                "nodes \"n2\"",
                "watch",
                "nodes",
                "at the cluster scope",
                "node 'n1' cannot read 'n2', only its own Node object",
            ),
        ),
        (
            "/api/v1/namespaces/work/pods/second",
            core("pods \"second\"", "get", "pods", work, alone),
        ),
        (
            "/api/v1/pods",
            core("pods", "list", "pods", "at the cluster scope", selector),
        ),
        (
            "/api/v1/pods?fieldSelector=spec.nodeName%3Dn2",
            core("pods", "list", "pods", "at the cluster scope", selector),
        ),
        (
            "/api/v1/pods?fieldSelector=spec.nodeName!%3Dn1",
            core("pods", "list", "pods", "at the cluster scope", selector),
        ),
        (
            "/api/v1/pods?watch=1&fieldSelector=status.phase%3Dx",
            core("pods", "watch", "pods", "at the cluster scope", selector),
        ),
        (
            "/api/v1/namespaces/work/secrets/second",
            core("secrets \"second\"", "get", "secrets", work, alone),
        ),
        (
            "/api/v1/namespaces/work/secrets/own",
            core("secrets \"own\"", "get", "secrets", work, alone),
        ),
        (
            "/api/v1/namespaces/other/secrets/first",
            core(
                "secrets \"first\"",
                "get",
                "secrets",
                "in the namespace \"other\"",
                alone,
            ),
        ),
        (
            "/api/v1/namespaces/work/secrets",
            core("secrets", "list", "secrets", work, "No Object name found"),
        ),
        (
            "/api/v1/secrets",
            core(
                "secrets",
                "list",
                "secrets",
                "at the cluster scope",
                "can only read namespaced object of this type",
            ),
        ),
        (
            "/api/v1/namespaces/work/configmaps/own",
            core("configmaps \"own\"", "get", "configmaps", work, alone),
        ),
        (
            "/api/v1/namespaces/work/serviceaccounts/second",
            core(
                "serviceaccounts \"second\"",
                "get",
                "serviceaccounts",
                work,
                alone,
            ),
        ),
        (
            "/api/v1/namespaces/work/pods/first/log",
            core("pods \"first\"", "get", "pods/log", work, ""),
        ),
        (
            "/api/v1/namespaces/work/persistentvolumeclaims",
            core(
                "persistentvolumeclaims",
                "list",
                "persistentvolumeclaims",
                work,
                "can only get individual resources of this type",
            ),
        ),
    ] {
        forbidden(&own.get(path), &message);
    }
    forbidden(
        &own.get("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n2"),
        &format!(
            "leases.coordination.k8s.io \"n2\" is forbidden: {DENIAL_PREFIX} get resource \"leases\" in API group \"coordination.k8s.io\" in the namespace \"kube-node-lease\": node: can only access node lease with the same name as the requesting node"
        ),
    );
}

/// Permission for one object must not extend to others through a selector that only appears to name it.
#[test]
fn a_field_selector_authorizes_only_the_named_object() {
    let (_fixture, own, _) = two_nodes();
    let secrets = "/api/v1/namespaces/work/secrets";
    let list = |selector: &str| own.get(&format!("{secrets}?fieldSelector={selector}"));
    allowed(&list("metadata.name%3Dfirst"));
    let nameless = core(
        "secrets",
        "list",
        "secrets",
        "in the namespace \"work\"",
        "No Object name found",
    );
    for selector in [
        "type!%3D%5C,metadata.name%3Dfirst",
        "type!%3D%5C%2Cmetadata.name%3Dfirst",
        "type!%3D%5C,metadata.name%5C%3Dfirst",
        "metadata.name!%3Dfirst",
        "metadata.name%3Da%2Fb",
        "metadata.name%3D..",
        "metadata.name%3D",
        "metadata.name%3Dfirst,nonsense",
    ] {
        forbidden(&list(selector), &nameless);
    }
    let both = list("metadata.name%3Dfirst,metadata.name%3Dsecond");
    assert!(
        both.code != 200 || both.value()["items"] == json!([]),
        "{}",
        both.text()
    );
    let watch = "/api/v1/watch/namespaces/work/secrets/first?fieldSelector=type!%3Dx";
    let reply = own.get(watch);
    assert_eq!(
        (reply.code, reply.message()),
        (
            400,
            "fieldSelector metadata.name doesn't match requested name".to_owned()
        )
    );
}

#[test]
fn a_node_modifies_only_its_own_objects() {
    let (_fixture, own, _) = two_nodes();
    let phase = json!({"status": {"phase": "Running"}});
    allowed(&own.json("PATCH", &format!("{PODS}/first/status"), &phase));
    let ready = json!({"status": {"nodeInfo": {"kernelVersion": "1"}}});
    allowed(&own.json("PATCH", "/api/v1/nodes/n1/status", &ready));
    let nodes = "/api/v1/nodes";
    let leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
    let lease = |name: &str| json!({"spec": {"holderIdentity": name}});
    allowed(&own.json("PATCH", &format!("{leases}/n1"), &lease("n1")));
    let eviction = |name: &str| json!({"metadata": {"name": name, "namespace": "work"}});
    let third = |node: &str| {
        let mut pod = pod("third", node);
        pod["spec"]["serviceAccountName"] = "first".into();
        pod
    };
    let mirror = |node: &str| {
        let mut pod = pod("mirror", node);
        pod["metadata"]["annotations"] = json!({"kubernetes.io/config.mirror": "x"});
        for field in ["serviceAccountName", "volumes"] {
            pod["spec"].as_object_mut().unwrap().remove(field);
        }
        pod
    };
    let labelled = json!({"metadata": {"labels": {"node-restriction.kubernetes.io/x": "1"}}});
    let other = "node \"n1\" is not allowed to modify node \"n2\"";
    let cases = [
        ("PATCH", format!("{PODS}/second/status"), phase.clone(), "pods \"second\" is forbidden: node \"n1\" can only update pod status for pods with spec.nodeName set to itself".to_owned()),
        ("DELETE", format!("{PODS}/second"), json!({}), "pods \"second\" is forbidden: node \"n1\" can only delete pods with spec.nodeName set to itself".to_owned()),
        ("POST", format!("{PODS}/second/eviction"), eviction("second"), "pods \"second\" is forbidden: node n1 can only evict pods with spec.nodeName set to itself".to_owned()),
        ("POST", PODS.to_owned(), third("n1"), "pods \"third\" is forbidden: pod does not have \"kubernetes.io/config.mirror\" annotation, node \"n1\" can only create mirror pods".to_owned()),
        ("POST", PODS.to_owned(), mirror("n2"), "pods \"mirror\" is forbidden: node \"n1\" can only create pods with spec.nodeName set to itself".to_owned()),
        ("POST", PODS.to_owned(), mirror("n1"), "pods \"mirror\" is forbidden: node \"n1\" can only create pods with an owner reference set to itself".to_owned()),
        ("PATCH", format!("{PODS}/first"), json!({"metadata": {"labels": {"a": "b"}}}), core("pods \"first\"", "patch", "pods", "in the namespace \"work\"", "")),
        ("POST", format!("{PODS}/first/binding"), json!({"target": {"kind": "Node", "name": "n1"}}), core("pods \"first\"", "create", "pods/binding", "in the namespace \"work\"", "")),
        ("DELETE", PODS.to_owned(), json!({}), core("pods", "deletecollection", "pods", "in the namespace \"work\"", "")),
        ("PATCH", format!("{nodes}/n2"), labelled.clone(), format!("nodes \"n2\" is forbidden: {other}")),
        ("PATCH", format!("{nodes}/n2/status"), ready.clone(), format!("nodes \"n2\" is forbidden: {other}")),
        ("POST", nodes.to_owned(), named("n3"), "nodes \"n3\" is forbidden: node \"n1\" is not allowed to modify node \"n3\"".to_owned()),
        ("PATCH", format!("{nodes}/n1"), labelled, "nodes \"n1\" is forbidden: is not allowed to modify labels: node-restriction.kubernetes.io/x".to_owned()),
        ("PATCH", format!("{nodes}/n1"), json!({"spec": {"taints": [{"key": "a", "effect": "NoSchedule"}]}}), "nodes \"n1\" is forbidden: node \"n1\" is not allowed to modify taints".to_owned()),
        ("DELETE", format!("{nodes}/n1"), json!({}), core("nodes \"n1\"", "delete", "nodes", "at the cluster scope", "")),
        ("DELETE", format!("{nodes}/n2"), json!({}), core("nodes \"n2\"", "delete", "nodes", "at the cluster scope", "")),
        ("PATCH", "/api/v1/namespaces/work/secrets/first".to_owned(), json!({"data": {}}), core("secrets \"first\"", "patch", "secrets", "in the namespace \"work\"", "can only read resources of this type")),
        ("POST", leases.to_owned(), named("n9"), "leases.coordination.k8s.io \"n9\" is forbidden: can only access node lease with the same name as the requesting node".to_owned()),
        ("PATCH", format!("{leases}/n2"), lease("n1"), format!("leases.coordination.k8s.io \"n2\" is forbidden: {DENIAL_PREFIX} patch resource \"leases\" in API group \"coordination.k8s.io\" in the namespace \"kube-node-lease\": node: can only access node lease with the same name as the requesting node")),
        ("DELETE", format!("{leases}/n2"), json!({}), format!("leases.coordination.k8s.io \"n2\" is forbidden: {DENIAL_PREFIX} delete resource \"leases\" in API group \"coordination.k8s.io\" in the namespace \"kube-node-lease\": node: can only access node lease with the same name as the requesting node")),
        ("POST", "/apis/coordination.k8s.io/v1/namespaces/work/leases".to_owned(), named("n1"), format!("leases.coordination.k8s.io is forbidden: {DENIAL_PREFIX} create resource \"leases\" in API group \"coordination.k8s.io\" in the namespace \"work\": node: can only access leases in the \"kube-node-lease\" system namespace")),
    ];
    for (method, path, body, message) in &cases {
        let reply = own.json(method, path, body);
        assert_eq!(reply.message(), *message, "{method} {path}");
        forbidden(&reply, message);
    }
    // A dry run is denied too.
    assert_eq!(
        own.json("DELETE", &format!("{PODS}/second?dryRun=All"), &json!({}))
            .code,
        403
    );
    allowed(&own.json(
        "POST",
        &format!("{PODS}/first/eviction"),
        &eviction("first"),
    ));
}

#[test]
fn a_node_gets_tokens_only_for_its_own_pods() {
    let (_fixture, own, [first, second]) = two_nodes();
    let send_request = |account: &str, reference: Value| {
        let path = format!("/api/v1/namespaces/work/serviceaccounts/{account}/token");
        own.json(
            "POST",
            &path,
            &json!({"spec": {"boundObjectRef": reference}}),
        )
    };
    let of = |pod: &Value| {
        let metadata = &pod["metadata"];
        json!({"apiVersion": "v1", "kind": "Pod", "name": metadata["name"], "uid": metadata["uid"]})
    };
    allowed(&send_request("first", of(&first)));
    let refused = |why: &str| format!("serviceaccounts \"first\" is forbidden: {why}");
    forbidden(
        &send_request("first", Value::Null),
        &refused("node requested token not bound to a pod"),
    );
    let mut unnamed = of(&first);
    unnamed["uid"] = Value::Null;
    forbidden(
        &send_request("first", unnamed),
        &refused("node requested token with a pod binding without a uid"),
    );
    forbidden(
        &send_request("first", of(&second)),
        &refused("node requested token bound to a pod scheduled on a different node"),
    );
    forbidden(
        &send_request("second", of(&second)),
        &core(
            "serviceaccounts \"second\"",
            "create",
            "serviceaccounts/token",
            "in the namespace \"work\"",
            "no relationship found between node 'n1' and this object",
        ),
    );
    let path = "/api/v1/namespaces/work/serviceaccounts/first/token";
    let spec = json!({"spec": {"boundObjectRef": of(&first), "audiences": ["vault"]}});
    forbidden(
        &own.json("POST", path, &spec),
        &refused("system:node:n1 is not authorized to request tokens for audience \"vault\""),
    );
}

#[test]
fn a_node_creates_csrs_only_for_itself() {
    let (_fixture, own, _) = two_nodes();
    let requests = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    let of = |node: &str| {
        let mut params = rcgen::CertificateParams::new(Vec::new()).unwrap();
        params.distinguished_name = rcgen::DistinguishedName::new();
        let name = &mut params.distinguished_name;
        name.push(rcgen::DnType::CommonName, format!("system:node:{node}"));
        name.push(rcgen::DnType::OrganizationName, "system:nodes");
        let key = rcgen::KeyPair::generate().unwrap();
        let pem = params.serialize_request(&key).unwrap().pem().unwrap();
        let request = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, pem);
        json!({"metadata": {"name": node}, "spec": {
            "request": request,
            "signerName": "kubernetes.io/kube-apiserver-client-kubelet",
            "usages": ["digital signature", "client auth"],
        }})
    };
    allowed(&own.json("POST", requests, &of("n1")));
    let reply = own.json("POST", requests, &of("n2"));
    assert_eq!(reply.code, 403, "{}", reply.text());
    let certificates = "certificatesigningrequests";
    let approval = format!("{requests}/n1/approval");
    forbidden(
        &own.json("PATCH", &approval, &json!({"status": {"conditions": []}})),
        &format!(
            "{certificates}.certificates.k8s.io \"n1\" is forbidden: {DENIAL_PREFIX} patch resource \"{certificates}/approval\" in API group \"certificates.k8s.io\" at the cluster scope"
        ),
    );
    let created = own.get(&format!("{requests}/n1")).value();
    assert_eq!(created["spec"]["username"], "system:node:n1");
}
