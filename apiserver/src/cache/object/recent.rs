//! A recently written object, with everything needed to pack it later without decoding it again.

use std::hash::BuildHasher as _;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;

use crate::cache::pod_row::PodRow;
use crate::cache::{Entry, protobuf};
use crate::storage::encoding::seal;
use crate::storage::keys;

/// The prefixes of the resources that are packed: they grow with the cluster, and the server seldom scans them itself.
const PACKED_RESOURCES: [&str; 9] = [
    "pods",
    keys::NODES,
    "replicasets",
    "deployments",
    "statefulsets",
    "controllerrevisions",
    "jobs",
    keys::ENDPOINTS,
    "endpointslices",
];

/// The data that packing needs from the decoded object. By default, objects are one group and have only JSON.
#[derive(Debug, Default)]
pub(in crate::cache) struct PackInput {
    resource: &'static str,
    group: u64,
    /// The protobuf in its envelope, without a resource version.
    envelope: Option<Bytes>,
    pub(super) row: Option<PodRow>,
}

impl PackInput {
    /// Returns `None` if the resource is not packed. `written` is the stored value if it is known to be the
    /// object's encoding; any other may lack defaults or have unknown fields.
    pub(in crate::cache) fn new(
        resource: &str,
        object: &Value,
        written: Option<&Bytes>,
    ) -> Option<Self> {
        let resource = PACKED_RESOURCES.into_iter().find(|it| *it == resource)?;
        let owner = object["metadata"]["ownerReferences"][0]["uid"].as_str();
        let pod = Some(object).filter(|_| resource == "pods");
        let labels = pod
            .filter(|_| owner.is_none())
            .map(|it| &it["metadata"]["labels"]);
        let encode = |pod| written.cloned().or_else(|| seal(pod).ok().map(Bytes::from));
        Some(Self {
            resource,
            group: foldhash::fast::FixedState::default().hash_one((owner, labels)),
            envelope: pod.and_then(encode),
            row: pod.and_then(PodRow::new),
        })
    }
}

#[derive(Debug)]
pub(crate) struct Recent {
    pub(in crate::cache) entry: Arc<Entry>,
    /// The resource prefix.
    pub(in crate::cache) resource: &'static str,
    /// Equal for objects that are probably alike: those of one owner, or pods with none and the same labels.
    pub(super) group: u64,
    /// Only pods have these two.
    pub(super) protobuf: Option<Vec<u8>>,
    pub(super) row: Option<PodRow>,
}

impl Recent {
    pub(super) fn new(entry: Entry, input: PackInput) -> Self {
        let message = |envelope: Bytes| protobuf::with_revision(&envelope, entry.revision);
        Self {
            protobuf: input.envelope.and_then(message),
            entry: Arc::new(entry),
            resource: input.resource,
            group: input.group,
            row: input.row,
        }
    }

    /// The approximate memory that it holds.
    pub(in crate::cache) fn memory(&self) -> usize {
        self.entry.memory() + self.protobuf.as_ref().map_or(0, Vec::len)
    }
}
