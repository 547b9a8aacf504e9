//! The source's revisions, and the requests that repeat them.

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use proto::etcdserverpb::request_op::Request;
use proto::mvccpb::KeyValue;

use super::cluster::ZERO;

/// One event. A deletion has only its key and revision.
#[derive(Clone)]
pub(super) struct Change {
    pub(super) is_put: bool,
    pub(super) pair: KeyValue,
}

/// All changes of one revision, in order. There is at least one.
pub(super) struct Revision {
    pub(super) number: i64,
    pub(super) changes: Vec<Change>,
}

impl Change {
    pub(super) fn request(&self) -> Request {
        let KeyValue {
            key, value, lease, ..
        } = self.pair.clone();
        if self.is_put {
            Request::RequestPut(pb::PutRequest {
                key,
                value,
                lease,
                ..Default::default()
            })
        } else {
            Request::RequestDeleteRange(pb::DeleteRangeRequest {
                key,
                ..Default::default()
            })
        }
    }
}

impl Revision {
    /// The bytes of its keys and values.
    pub(super) fn bytes(&self) -> usize {
        let pairs = self.changes.iter().map(|change| &change.pair);
        pairs.map(|pair| pair.key.len() + pair.value.len()).sum()
    }

    /// Conditions that hold right before this revision, and not after it.
    pub(super) fn is_due(&self) -> Vec<pb::Compare> {
        let first = &self.changes[0];
        let (result, version) = if first.is_put {
            (CompareResult::Equal, first.pair.version - 1)
        } else {
            (CompareResult::Greater, 0)
        };
        let key = &first.pair.key;
        let is_older = TargetUnion::ModRevision(self.number);
        vec![
            compare(key, result, TargetUnion::Version(version)),
            compare(key, CompareResult::Less, is_older),
        ]
    }
}

/// The condition that this is the current pair of its key.
pub(super) fn has_revision(pair: &KeyValue) -> pb::Compare {
    let revision = TargetUnion::ModRevision(pair.mod_revision);
    compare(&pair.key, CompareResult::Equal, revision)
}

pub(super) fn is_absent(key: &Bytes) -> pb::Compare {
    compare(key, CompareResult::Equal, TargetUnion::Version(0))
}

/// An operation that fails its transaction unless the store has reached this revision.
pub(super) fn read_at(revision: i64) -> Request {
    Request::RequestRange(pb::RangeRequest {
        key: ZERO,
        revision,
        count_only: true,
        ..Default::default()
    })
}

/// A transaction that runs `requests` if the conditions hold.
pub(super) fn transaction(
    compare: Vec<pb::Compare>,
    requests: impl IntoIterator<Item = Request>,
) -> pb::TxnRequest {
    let ops = requests.into_iter().map(|request| pb::RequestOp {
        request: Some(request),
    });
    pb::TxnRequest {
        compare,
        success: ops.collect(),
        failure: Vec::new(),
    }
}

/// Compares the version or the modification revision of a key.
fn compare(key: &Bytes, result: CompareResult, value: TargetUnion) -> pb::Compare {
    let target = match value {
        TargetUnion::Version(_) => CompareTarget::Version,
        _ => CompareTarget::Mod,
    };
    pb::Compare {
        result: result.into(),
        target: target.into(),
        key: key.clone(),
        target_union: Some(value),
        ..Default::default()
    }
}
