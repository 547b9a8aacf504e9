use super::reads::{decide, running};
use super::*;

#[test]
fn denial_reasons_match_kubernetes() {
    let authorizer = running();
    let own = node("n1");
    let reason = |verb: &str,
                  group: &str,
                  resource: &str,
                  subresource: &str,
                  namespace: &str,
                  name: &str| {
        let request = Attributes {
            subresource,
            namespace,
            name,
            ..Attributes::of_resource(&own, verb, group, resource)
        };
        match decide(&authorizer, &request) {
            Ok(()) => "allowed".to_owned(),
            Err(reason) => reason,
        }
    };
    let storage = "storage.k8s.io";
    let leases = "coordination.k8s.io";
    let certificates = "certificates.k8s.io";
    let resources = "resource.k8s.io";
    assert_eq!(
        reason("update", "", "secrets", "", "dev", "vol"),
        "can only read resources of this type"
    );
    assert_eq!(
        reason("get", "", "secrets", "x", "dev", "vol"),
        "cannot read subresource"
    );
    assert_eq!(
        reason("get", "", "secrets", "", "", "vol"),
        "can only read namespaced object of this type"
    );
    assert_eq!(
        reason("list", "", "secrets", "", "dev", ""),
        "No Object name found"
    );
    assert_eq!(reason("list", "", "secrets", "", "dev", "vol"), "allowed");
    assert_eq!(
        reason("list", "", "persistentvolumes", "", "", "pv"),
        "can only get individual resources of this type"
    );
    assert_eq!(
        reason("get", "", "persistentvolumes", "status", "", "pv"),
        "cannot get subresource"
    );
    assert_eq!(
        reason(
            "patch",
            "",
            "persistentvolumeclaims",
            "status",
            "dev",
            "data"
        ),
        "allowed"
    );
    assert_eq!(
        reason("get", "", "persistentvolumeclaims", "status", "dev", "data"),
        "can only get/update/patch this type"
    );
    assert_eq!(
        reason("create", "", "serviceaccounts", "token", "dev", "bot"),
        "allowed"
    );
    assert_eq!(
        reason("create", "", "serviceaccounts", "", "dev", "bot"),
        "can only create token subresource of serviceaccount"
    );
    assert_eq!(
        reason("create", "", "serviceaccounts", "token", "dev", ""),
        "can only create tokens for individual service accounts"
    );
    assert_eq!(
        reason("get", leases, "leases", "", "kube-node-lease", "n1"),
        "allowed"
    );
    assert_eq!(
        reason("create", leases, "leases", "", "kube-node-lease", ""),
        "allowed"
    );
    assert_eq!(
        reason("get", leases, "leases", "", "kube-node-lease", "n2"),
        "can only access node lease with the same name as the requesting node"
    );
    assert_eq!(
        reason("get", leases, "leases", "", "dev", "n1"),
        "can only access leases in the \"kube-node-lease\" system namespace"
    );
    assert_eq!(
        reason("list", leases, "leases", "", "kube-node-lease", "n1"),
        "can only get, create, update, patch, or delete a node lease"
    );
    assert_eq!(reason("get", storage, "csinodes", "", "", "n1"), "allowed");
    assert_eq!(
        reason("get", storage, "csinodes", "", "", "n2"),
        "can only access CSINode with the same name as the requesting node"
    );
    assert_eq!(
        reason("get", storage, "csinodes", "status", "", "n1"),
        "CSINode status access requires CSIVolumeHealth feature"
    );
    assert_eq!(
        reason("get", storage, "csinodes", "x", "", "n1"),
        "cannot authorize CSINode subresources"
    );
    assert_eq!(
        reason("list", storage, "csinodes", "", "", ""),
        "can only get, create, update, patch, or delete a CSINode"
    );
    assert_eq!(
        reason("create", resources, "resourceslices", "", "", ""),
        "allowed"
    );
    assert_eq!(
        reason("list", resources, "resourceslices", "", "", ""),
        "can only list/watch/deletecollection resourceslices with nodeName field selector"
    );
    assert_eq!(
        reason("get", resources, "resourceslices", "x", "", "s"),
        "cannot authorize ResourceSlice subresources"
    );
    assert!(
        reason("x", resources, "resourceslices", "", "", "s")
            .starts_with("only the following verbs are allowed")
    );
    assert_eq!(
        reason(
            "list",
            certificates,
            "podcertificaterequests",
            "",
            "dev",
            ""
        ),
        "can only list/watch podcertificaterequests with nodeName field selector"
    );
    assert_eq!(
        reason(
            "delete",
            certificates,
            "podcertificaterequests",
            "",
            "dev",
            "pcr"
        ),
        "nodes may not delete podcertificaterequests"
    );
    assert_eq!(
        reason(
            "get",
            certificates,
            "podcertificaterequests",
            "status",
            "dev",
            "pcr"
        ),
        "nodes may not access the status subresource of PodCertificateRequests"
    );
    assert_eq!(reason("get", "", "nodes", "", "", "n1"), "allowed");
    assert_eq!(
        reason("list", "", "nodes", "", "", ""),
        "node 'n1' cannot read all nodes, only its own Node object"
    );
    assert_eq!(
        reason("get", "", "nodes", "", "", "n2"),
        "node 'n1' cannot read 'n2', only its own Node object"
    );
    assert_eq!(reason("patch", "", "nodes", "status", "", "n2"), "allowed");
    assert_eq!(reason("delete", "", "nodes", "", "", "n1"), "");
    assert_eq!(
        reason("list", "", "pods", "", "", ""),
        "can only list/watch pods with spec.nodeName field selector"
    );
    assert_eq!(reason("watch", "", "pods", "", "dev", "web"), "allowed");
    assert_eq!(reason("patch", "", "pods", "status", "dev", "x"), "allowed");
    assert_eq!(
        reason("create", "", "pods", "eviction", "dev", "x"),
        "allowed"
    );
    assert_eq!(reason("update", "", "pods", "", "dev", "web"), "");
    // Other resources follow the role system:node.
    assert_eq!(reason("list", "", "services", "", "", ""), "allowed");
    assert_eq!(reason("create", "", "events", "", "dev", ""), "allowed");
    assert_eq!(
        reason(
            "create",
            certificates,
            "certificatesigningrequests",
            "",
            "",
            ""
        ),
        "allowed"
    );
    assert_eq!(reason("list", "", "endpoints", "", "", ""), "");
}
