use pki::Request;
use serde_json::json;

use super::*;
use crate::running::node_bootstrap::csr::Identity;

const TOKEN: &str = "system:bootstrap:abc123";

fn csr(user: &str, kind: Kind, request: &Request, address: &str) -> Value {
    let group = match user {
        TOKEN => group(Role::Node),
        _ => NODES.to_owned(),
    };
    json!({
        "metadata": {"annotations": {ADDRESS: address}},
        "spec": {
            "username": user, "groups": [group], "signerName": kind.signer(), "usages": kind.usages(),
            "request": STANDARD.encode(&request.pem),
        },
    })
}

fn usual(user: &str, kind: Kind, name: &str, address: &str, key: Option<&str>) -> Value {
    let node = Identity {
        name: name.to_owned(),
        addresses: crate::host::ip_family::PerFamily::single(address.parse().unwrap()),
    };
    csr(user, kind, &kind.request(&node, key).unwrap(), address)
}

fn state(ca: &str, created: &str) -> ClusterState {
    let reserved = ["kubernetes", "10.0.0.1", "*.api.example"];
    ClusterState {
        ca: ca.to_owned(),
        rotation: None,
        reserved: reserved.map(str::to_owned).into(),
        nodes: vec![json!({
            "metadata": {"name": "old", "creationTimestamp": created},
            "status": {"addresses": [{"address": "10.0.0.2"}, {"address": "Old-Host"}]},
        })],
        joining: [("twin".to_owned(), "10.0.0.3".to_owned())].into(),
        ranges: vec!["10.96.0.0/12".parse().unwrap()],
        removed: None,
    }
}

fn verdict(csr: &Value, state: &ClusterState) -> String {
    let checked = Application::parse(csr).and_then(|it| it.check(state));
    checked.map_or_else(|denial| denial.to_string(), |()| "approved".to_owned())
}

#[test]
fn names_and_addresses_of_others_are_refused() {
    use Kind::{Kubelet, Proxy, Serving};
    const NEW: &str = "system:node:new";
    #[rustfmt::skip]
    let cases = [
        (TOKEN, Kubelet, "new", "10.0.0.9", "approved"),
        (TOKEN, Kubelet, "twin", "10.0.0.3", "approved"),
        (TOKEN, Kubelet, "twin", "10.0.0.9", "is joining as twin"),
        (TOKEN, Kubelet, "old", "10.0.0.2", "already exists"),
        (TOKEN, Kubelet, "old-host", "10.0.0.9", "belongs to the node old"),
        (TOKEN, Kubelet, "new", "10.0.0.2", "belongs to the node old"),
        (TOKEN, Kubelet, "kubernetes", "10.0.0.9", "belongs to a server"),
        (TOKEN, Kubelet, "x.api.example", "10.0.0.9", "belongs to a server"),
        (TOKEN, Kubelet, "hook.default.svc", "10.0.0.9", "or a Service"),
        (TOKEN, Kubelet, "*.example", "10.0.0.9", "not a valid node name"),
        (TOKEN, Serving, "new", "10.0.0.9", "may not request"),
        (TOKEN, Proxy, "new", "10.0.0.9", "may not request"),
        (NEW, Kubelet, "new", "10.0.0.9", "approved"),
        (NEW, Proxy, "new", "10.0.0.9", "approved"),
        (NEW, Serving, "new", "10.0.0.9", "approved"),
        (NEW, Kubelet, "old", "10.0.0.9", "other names"),
        (NEW, Serving, "old", "10.0.0.9", "other names"),
        (NEW, Serving, "new", "10.0.0.1", "belongs to a server"),
        (NEW, Serving, "new", "::ffff:10.0.0.1", "belongs to a server"),
        (NEW, Serving, "new", "127.0.0.2", "belongs to a server"),
        (NEW, Serving, "new", "10.0.0.2", "belongs to the node old"),
        (NEW, Serving, "new", "10.96.0.10", "for pods or Services"),
        (NEW, Serving, "new", "::ffff:10.96.0.10", "for pods or Services"),
        (TOKEN, Kubelet, "new", "10.96.0.10", "for pods or Services"),
        ("system:node:old", Serving, "old", "10.0.0.2", "approved"),
        ("alice", Proxy, "new", "10.0.0.9", "may not request"),
    ];
    let state = state("", "2020-01-01T00:00:00Z");
    for (user, kind, name, address, expected) in cases {
        let verdict = verdict(&usual(user, kind, name, address, None), &state);
        assert!(
            verdict.contains(expected),
            "{user} {kind:?} {name} {address}: {verdict}"
        );
    }
    for (kind, name, organization, host) in [
        (Proxy, PROXY_USER, Some("system:masters"), None),
        (Proxy, "kubernetes-admin", None, None),
        (Serving, NEW, Some(NODES), Some("kubernetes".to_owned())),
    ] {
        let request = Request::new(name, organization, host.as_slice(), &[]).unwrap();
        let verdict = verdict(&csr(NEW, kind, &request, "10.0.0.9"), &state);
        assert!(verdict.contains("other names"), "{name}: {verdict}");
    }
}

#[test]
fn an_expired_certificate_proves_a_name_only_with_its_key() {
    let cluster = |directory: &tempfile::TempDir| {
        let names = pki::Names {
            node: "old".to_owned(),
            ..pki::Names::default()
        };
        let issued: Timestamp = "2020-01-01T00:00:00Z".parse().unwrap();
        pki::ensure(directory.path(), &names, issued.into()).unwrap()
    };
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let [own, foreign] = folders.each_ref().map(cluster);
    let (during, later) = ("2020-01-02T00:00:00Z", "2022-01-01T00:00:00Z");
    for (cert, key, created, expected) in [
        (&own.kubelet, &own.kubelet, during, "approved"),
        (&own.kubelet, &own.kubelet, later, "already exists"),
        (&own.kubelet, &own.admin, during, "already exists"),
        (&own.admin, &own.admin, during, "already exists"),
        (&foreign.kubelet, &foreign.kubelet, during, "already exists"),
    ] {
        let mut csr = usual(TOKEN, Kind::Kubelet, "old", "10.0.0.2", Some(&key.key_pem));
        csr["metadata"]["annotations"][PREVIOUS] = cert.cert_pem.clone().into();
        let mut state = state(&own.ca.cert_pem, created);
        state.removed = during.parse().ok();
        assert!(verdict(&csr, &state).contains("already exists"));
        state.removed = None;
        let verdict = verdict(&csr, &state);
        assert!(verdict.contains(expected), "{cert:?} {key:?}: {verdict}");
    }
}

#[test]
fn a_retired_ca_proves_only_the_name_of_a_skipped_node() {
    let names = pki::Names {
        node: "old".to_owned(),
        ..pki::Names::default()
    };
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let [retired, foreign] = folders
        .each_ref()
        .map(|it| pki::ensure(&it.path().join("pki"), &names, SystemTime::now()).unwrap());
    let rotation = Rotation::generate(folders[0].path(), None).unwrap();
    for (pki, is_skipped, expected) in [
        (&retired, true, "approved"),
        (&retired, false, "already exists"),
        (&foreign, true, "already exists"),
    ] {
        let key = Some(&*pki.kubelet.key_pem);
        let mut csr = usual(TOKEN, Kind::Kubelet, "old", "10.0.0.2", key);
        csr["metadata"]["annotations"][PREVIOUS] = pki.kubelet.cert_pem.clone().into();
        let mut state = state("", "2020-01-01T00:00:00Z");
        state.rotation = Some(rotation.clone());
        if is_skipped {
            state.nodes[0]["metadata"]["annotations"][SKIPPED] = pki.ca.cert_pem.clone().into();
        }
        assert!(verdict(&csr, &state).contains(expected), "{expected}");
    }
}

#[test]
fn nobody_is_told_to_delete_a_ready_node_for_its_address() {
    let csr = usual(TOKEN, Kind::Kubelet, "new", "10.0.0.2", None);
    let mut state = state("", "2020-01-01T00:00:00Z");
    for (ready, may_delete) in [("True", false), ("Unknown", true)] {
        state.nodes[0]["status"]["conditions"] = json!([{"type": "Ready", "status": ready}]);
        let denial = verdict(&csr, &state);
        assert!(denial.contains("--node-ip"), "{denial}");
        assert_eq!(denial.contains("delete node"), may_delete, "{denial}");
    }
}
