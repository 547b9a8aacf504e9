//! Validation of a Node's kubelet config sources. The feature was removed, but the fields are still checked.

use crate::validate::field::Field;
use crate::validate::name;

pub(super) fn check(node: &Field<'_>) {
    source(&node.get("spec.configSource"), false);
    let status = node.get("status.config");
    for name in ["assigned", "active", "lastKnownGood"] {
        source(&status.get(name), true);
    }
}

/// Only the status names a version of the ConfigMap.
fn source(source: &Field<'_>, is_status: bool) {
    let config_map = source.get("configMap");
    if !config_map.is_set() {
        if source.is_set() {
            source.invalid_struct(
                "NodeConfigSource",
                "exactly one reference subfield must be non-nil",
            );
        }
        return;
    }
    for name in ["uid", "resourceVersion"] {
        if is_status {
            config_map.get(name).require("");
        } else {
            config_map
                .get(name)
                .forbid(&format!("{name} must not be set in spec"));
        }
    }
    config_map.get("namespace").required_format(name::label);
    config_map.get("name").required_format(name::subdomain);
    config_map
        .get("kubeletConfigKey")
        .required_format(name::config_key);
}
