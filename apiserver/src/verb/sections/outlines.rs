//! What each write by section sees of its object.
//!
//! An outline must show every field that the write's admission, strategy, validation and warnings read, and those from
//! which the watch cache takes labels, selectable fields and a pod's `Table` row.

use api::outline::Outline::{self, Each, Emptied, Except, Hidden};
use api::outline::POD_SPEC;

/// Binding and deletion, which involve no field manager.
pub(in crate::verb) const POD: Outline = Except(&[
    ("metadata", Except(&[("managedFields", Hidden)])),
    ("spec", POD_SPEC),
]);

pub(in crate::verb) const POD_STATUS: Outline =
    Except(&[("metadata", STATUS_METADATA), ("spec", POD_SPEC)]);

/// The status of a ReplicaSet or a Deployment.
pub(in crate::verb) const WORKLOAD_STATUS: Outline =
    Except(&[("metadata", STATUS_METADATA), ("spec", Emptied)]);

/// A change of nothing but a Node's conditions.
pub(in crate::verb) const NODE_CONDITIONS: Outline = Except(&[
    ("metadata", STATUS_METADATA),
    ("status", Except(&[("images", Hidden)])),
]);

/// The update shows the items that it changes.
pub(in crate::verb) const ENDPOINT_SLICE: Outline = Except(&[("endpoints", Each(&Hidden))]);

/// As [`ENDPOINT_SLICE`].
pub(in crate::verb) const ENDPOINTS: Outline =
    Except(&[("subsets", Each(&Except(&[("addresses", Each(&Hidden))])))]);

/// These writes of the status change neither spec nor metadata, and so no ownership of them. A manager of nothing else
/// must still own something.
const STATUS_METADATA: Outline = Except(&[(
    "managedFields",
    Each(&Except(&[(
        "fieldsV1",
        Except(&[("f:metadata", Emptied), ("f:spec", Emptied)]),
    )])),
)]);
