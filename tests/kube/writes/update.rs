//! PUT without `resourceVersion`, and of objects that do not exist.
//!
//! The tables are the responses of kube-apiserver 1.34.3, in its alpha or beta version for kinds that became stable
//! later. Two rows were not measured: PodCertificateRequest is from upstream's source, and `csinodes/status`, which
//! 1.34 lacks, follows its resource as all other status subresources do.

use harness::wait_until;
use serde_json::json;

use super::{Session, named};
use crate::cluster::Cluster;

/// Resources that reject an update without `resourceVersion`, on every subresource but `scale`.
const VERSION_REQUIRED: [&str; 20] = [
    "apiservices.apiregistration.k8s.io",
    "clustertrustbundles.certificates.k8s.io",
    "csidrivers.storage.k8s.io",
    "csinodes.storage.k8s.io",
    "csistoragecapacities.storage.k8s.io",
    "customresourcedefinitions.apiextensions.k8s.io",
    "devicetaintrules.resource.k8s.io",
    "leases.coordination.k8s.io",
    "mutatingadmissionpolicies.admissionregistration.k8s.io",
    "mutatingadmissionpolicybindings.admissionregistration.k8s.io",
    "mutatingwebhookconfigurations.admissionregistration.k8s.io",
    "notes.example.test",
    "podcertificaterequests.certificates.k8s.io",
    "poddisruptionbudgets.policy",
    "runtimeclasses.node.k8s.io",
    "storageversionmigrations.storagemigration.k8s.io",
    "validatingadmissionpolicies.admissionregistration.k8s.io",
    "validatingadmissionpolicybindings.admissionregistration.k8s.io",
    "validatingwebhookconfigurations.admissionregistration.k8s.io",
    "volumeattachments.storage.k8s.io",
];

/// Resources whose objects a PUT creates.
pub(super) const CREATED_ON_UPDATE: [&str; 11] = [
    "clusterrolebindings.rbac.authorization.k8s.io",
    "clusterroles.rbac.authorization.k8s.io",
    "endpoints",
    "events",
    "events.events.k8s.io",
    "leases.coordination.k8s.io",
    "limitranges",
    "rolebindings.rbac.authorization.k8s.io",
    "roles.rbac.authorization.k8s.io",
    "runtimeclasses.node.k8s.io",
    "services",
];

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/writes/leases";

#[test]
fn every_resource_follows_the_table() {
    let cluster = Cluster::start_quiet();
    let session = Session::new(&cluster);
    let samples = session.populate(|sample| {
        // kube-apiserver tries to create a Service on a PUT to its status. Pintle does not copy that.
        for subresource in sample.with_verb("update").into_iter().skip(1) {
            let body = if subresource == "scale" {
                json!({"metadata": sample.object["metadata"]})
            } else {
                sample.object.clone()
            };
            let reply = session.json("PUT", &sample.at(subresource), &body);
            assert_eq!(reply.code, 404, "{}", sample.at(subresource));
        }
        let reply = session.json("PUT", &sample.path, &sample.object);
        if CREATED_ON_UPDATE.contains(&&*sample.resource) {
            return reply;
        }
        assert_eq!(reply.code, 404, "{}", sample.path);
        session.json("POST", &sample.collection, &sample.object)
    });
    for sample in &samples {
        for subresource in sample.with_verb("update") {
            let is_scale = subresource == "scale";
            let source = sample.at(if is_scale { "scale" } else { "" });
            let is_required = VERSION_REQUIRED.contains(&&*sample.resource) && !is_scale;
            let (mut object, path) = (session.get(&source).value(), sample.at(subresource));
            object["metadata"]["resourceVersion"].take();
            let reply = session.json("PUT", &path, &object);
            let expected = if is_required { 422 } else { 200 };
            assert_eq!(reply.code, expected, "{path}: {}", reply.text());
            object["metadata"]["resourceVersion"] = "1".into();
            assert_eq!(session.json("PUT", &path, &object).code, 409, "{path}");
        }
    }

    let lease = format!("{LEASES}/sample");
    for (method, version) in [("PUT", json!("0")), ("PATCH", json!(null))] {
        let object = json!({"metadata": {"name": "sample", "resourceVersion": version}});
        assert_eq!(
            session.json(method, &lease, &object).message(),
            "leases.coordination.k8s.io \"sample\" is invalid: metadata.resourceVersion: Invalid value: 0: must be specified for an update"
        );
    }
    for (field, code) in [("uid", 409), ("resourceVersion", 201)] {
        let object = json!({"metadata": {"name": "absent", field: "5"}});
        let reply = session.json("PUT", &format!("{LEASES}/absent"), &object);
        assert_eq!(reply.code, code, "{field}");
    }
}

#[test]
fn create_on_update_needs_permission_to_create() {
    let cluster = Cluster::start();
    let admin = Session::new(&cluster).client;
    let rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/writes";
    admin.make(LEASES, &named("present"));
    let rule = json!({"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["get", "update"]});
    let role = json!({"metadata": {"name": "updater"}, "rules": [rule]});
    admin.make(&format!("{rbac}/roles"), &role);
    let binding = json!({"metadata": {"name": "updater"}, "roleRef": {"kind": "Role", "name": "updater"},
        "subjects": [{"kind": "User", "name": "jane"}]});
    admin.make(&format!("{rbac}/rolebindings"), &binding);
    let jane = admin.with("Impersonate-User: jane");
    let is_bound = || jane.get(&format!("{LEASES}/present")).code == 200;
    wait_until(is_bound);
    let reply = jane.json("PUT", &format!("{LEASES}/absent"), &named("absent"));
    assert_eq!(reply.code, 403);
    assert!(
        reply
            .message()
            .contains("cannot create resource \"leases\"")
    );
}
