//! Defaults on read: fields that a kube-apiserver fills in because the release that stored the object lacked them. On a
//! write they are set by the kind's strategy, not by defaulting.

use serde_json::{Value, json};

use crate::schema::Gvk;

pub(super) fn fill(kind: &Gvk, object: &mut Value) {
    match (&*kind.group, &*kind.kind) {
        ("", "Namespace") => name_label(&mut object["metadata"]),
        ("", "Service") => ip_families(&mut object["spec"]),
        _ => {}
    }
}

fn name_label(metadata: &mut Value) {
    if let Some(name) = metadata.get("name").cloned() {
        metadata["labels"]["kubernetes.io/metadata.name"] = name;
    }
}

/// A Service from before dual-stack has one `clusterIP`. A headless one is taken to be of an IPv4 cluster.
fn ip_families(spec: &mut Value) {
    let Some(address) = spec["clusterIP"].as_str().map(str::to_owned) else {
        return;
    };
    if spec["type"] == "ExternalName" || !spec["ipFamilies"].is_null() {
        return;
    }
    let (families, policy) = match &*address {
        "None" if spec["selector"].is_null() => (json!(["IPv4", "IPv6"]), "RequireDualStack"),
        address if address.contains(':') => (json!(["IPv6"]), "SingleStack"),
        _ => (json!(["IPv4"]), "SingleStack"),
    };
    spec["ipFamilies"] = families;
    for (field, value) in [
        ("ipFamilyPolicy", json!(policy)),
        ("clusterIPs", json!([address])),
    ] {
        if spec[field].is_null() {
            spec[field] = value;
        }
    }
}
