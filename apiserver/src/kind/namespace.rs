//! The Namespace strategy. `spec.finalizers` holds a terminating namespace until its content is deleted.

use api::unstructured::items;
use serde_json::{Value, json};

use super::deletion::{Deletion, FOREGROUND, ORPHAN, Options, Propagation, Termination};
use super::strategy::{Strategy, Subresource, restore};
use crate::object;

pub(super) const NAMESPACE: Strategy = Strategy {
    prepare_create: |_, new| {
        new["status"] = json!({"phase": "Active"});
        let mut finalizers = items(&new["spec"]["finalizers"]).to_vec();
        if finalizers.iter().all(|it| it != "kubernetes") {
            finalizers.push("kubernetes".into());
        }
        new["spec"]["finalizers"] = finalizers.into();
        label_with_name(new);
    },
    prepare_update: |_, new, old| {
        restore(new, old, "/spec/finalizers");
        label_with_name(new);
    },
    subresources: &[
        Subresource::STATUS,
        Subresource {
            name: "finalize",
            preserved: &["/status"],
            reset_fields: &["status"],
            ..Subresource::STATUS
        },
    ],
    deletion: Deletion {
        termination: Some(Termination {
            begin: |namespace, options, _| begin_termination(namespace, options),
            precondition_failed: "Precondition failed",
        }),
        is_held: |namespace| !items(&namespace["spec"]["finalizers"]).is_empty(),
        ..Deletion::RETURNS_OBJECT
    },
    ..Strategy::DEFAULT
};

/// Sets the label by which selectors find a namespace by name.
fn label_with_name(namespace: &mut Value) {
    let name = object::name(namespace).to_owned();
    if !name.is_empty() {
        namespace["metadata"]["labels"]["kubernetes.io/metadata.name"] = name.into();
    }
}

fn begin_termination(namespace: &mut Value, options: &Options) {
    namespace["status"]["phase"] = "Terminating".into();
    let wanted = match (options.orphans, options.propagation) {
        (None, None) => return,
        (Some(true), _) | (None, Some(Propagation::Orphan)) => Some(ORPHAN),
        // For other kinds `orphanDependents=false` means background deletion.
        (Some(false), _) | (None, Some(Propagation::Foreground)) => Some(FOREGROUND),
        (None, Some(Propagation::Background)) => None,
    };
    let others = object::finalizers(namespace).filter(|it| ![ORPHAN, FOREGROUND].contains(it));
    let finalizers = others.chain(wanted).map(str::to_owned).collect();
    object::set_finalizers(namespace, finalizers);
}
