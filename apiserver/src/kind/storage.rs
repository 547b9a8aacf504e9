//! Strategies of volumes, claims and the kinds of `storage.k8s.io`.

use api::unstructured::text;
use serde_json::{Value, json};

use super::deletion::Deletion;
use super::strategy::{Strategy, Subresource, increment_generation, restore, restore_if_unset};
use crate::object;
use crate::request_context::RequestContext;

const TRANSITION: &str = "lastPhaseTransitionTime";

/// StorageClass and VolumeAttributesClass.
pub(super) const CLASS: Strategy = Strategy {
    deletion: Deletion::RETURNS_OBJECT,
    ..Strategy::DEFAULT
};

pub(super) const PERSISTENT_VOLUME: Strategy = Strategy {
    prepare_create: |ctx, new| {
        new["status"] = json!({"phase": "Pending", TRANSITION: object::time(ctx.now)});
    },
    subresources: &[Subresource {
        prepare: stamp_phase_transition,
        ..Subresource::STATUS
    }],
    ..CLASS
};

pub(super) const PERSISTENT_VOLUME_CLAIM: Strategy = Strategy {
    disabled: &[&["/status/healthStatus"]],
    prepare_create: |_, new| {
        new["status"] = json!({"phase": "Pending"});
        prepare_data_source(new, &Value::Null);
    },
    prepare_update: |_, new, old| prepare_data_source(new, old),
    subresources: &[Subresource::STATUS],
    ..CLASS
};

pub(super) const CSI_DRIVER: Strategy = Strategy {
    unconditional_update: false,
    // The generation counts changes, but does not start at 1.
    prepare_update: |_, new, old| {
        if new["spec"] != old["spec"] {
            increment_generation(new, old);
        }
    },
    ..CLASS
};

pub(super) const CSI_NODE: Strategy = Strategy {
    unconditional_update: false,
    disabled: &[&["/status/storageHealth"]],
    subresources: &[Subresource::STATUS_ONLY],
    ..CLASS
};

pub(super) const CSI_STORAGE_CAPACITY: Strategy = Strategy {
    unconditional_update: false,
    ..Strategy::DEFAULT
};

pub(super) const VOLUME_ATTACHMENT: Strategy = Strategy {
    unconditional_update: false,
    subresources: &[Subresource::STATUS_ONLY],
    ..CLASS
};

/// Maintains the time of a volume's last change of phase, unless the client sets a new one.
fn stamp_phase_transition(ctx: &RequestContext, new: &mut Value, old: &Value) {
    let (now, before) = (&new["status"], &old["status"]);
    if now["phase"] == before["phase"] {
        restore_if_unset(new, old, "/status/lastPhaseTransitionTime");
    } else if now[TRANSITION].is_null() || now[TRANSITION] == before[TRANSITION] {
        new["status"][TRANSITION] = object::time(ctx.now).into();
    }
}

/// Makes `dataSource` and `dataSourceRef` mirror each other. References across namespaces are disabled, and
/// `dataSource` alone may name only a claim or a snapshot.
fn prepare_data_source(new: &mut Value, old: &Value) {
    let before = &old["spec"];
    if before["dataSourceRef"].is_null()
        && !text(&new["spec"]["dataSourceRef"]["namespace"]).is_empty()
    {
        restore(new, &Value::Null, "/spec/dataSourceRef");
    }
    let source = new["spec"]["dataSource"].clone();
    let mut reference = new["spec"]["dataSourceRef"].clone();
    match (source.is_null(), reference.as_object_mut()) {
        (false, None) => {
            let is_known = matches!(
                (text(&source["apiGroup"]), text(&source["kind"])),
                ("", "PersistentVolumeClaim") | ("snapshot.storage.k8s.io", "VolumeSnapshot")
            );
            if !is_known && before["dataSource"].is_null() && before["dataSourceRef"].is_null() {
                restore(new, &Value::Null, "/spec/dataSource");
            } else if old.is_null() || !before["dataSourceRef"].is_null() {
                // The spec is immutable, so a claim that was stored without the mirror stays without it.
                new["spec"]["dataSourceRef"] = source;
            }
        }
        (true, Some(fields)) => {
            let is_local = fields.remove("namespace").is_none_or(|it| it == "");
            if is_local && (old.is_null() || !before["dataSource"].is_null()) {
                new["spec"]["dataSource"] = reference;
            }
        }
        _ => {}
    }
}
