//! The source's revisions, as a watch of all keys reports them, and the requests that repeat them.

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use proto::etcdserverpb::request_op::Request;
use proto::mvccpb::KeyValue;
use proto::mvccpb::event::EventType;
use tokio::sync::mpsc;

use super::cluster::{CONCURRENCY, ZERO};
use super::error::{Error, Result};
use crate::client::Client;
use crate::client::watch::{self, Event, Watch};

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

/// Watches from the revision after `last`, without a gap, until the receiver is dropped. The queue holds what the replay
/// can send at once; while it is full, the watch is not read.
pub(super) fn watch(client: Client, last: i64) -> mpsc::Receiver<Result<Revision>> {
    let (sender, receiver) = mpsc::channel(CONCURRENCY);
    tokio::spawn(async move {
        tokio::select! {
            error = forward(client, last + 1, &sender) => drop(sender.send(Err(error)).await),
            () = sender.closed() => {}
        }
    });
    receiver
}

async fn forward(
    client: Client,
    mut number: i64,
    sender: &mpsc::Sender<Result<Revision>>,
) -> Error {
    let create = pb::WatchCreateRequest {
        key: ZERO,
        range_end: ZERO,
        start_revision: number,
        ..Default::default()
    };
    let mut watch = Watch::new(client, create);
    loop {
        let events = match watch.next().await {
            Event::Closed(why) => return Error::Watch(why.to_string()),
            Event::Response(response) if response.compact_revision != 0 => {
                return Error::Overtaken(number);
            }
            Event::Response(response) if response.canceled => {
                return Error::Watch(watch::reason(&response));
            }
            Event::Response(response) => response.events,
        };
        let changes = events.into_iter().map(|event| Change {
            is_put: event.r#type() == EventType::Put,
            pair: event.kv.unwrap_or_default(),
        });
        let changes: Vec<Change> = changes.collect();
        for changes in changes.chunk_by(|a, b| a.pair.mod_revision == b.pair.mod_revision) {
            // An older etcd silently omits the deletions of the compact revision.
            if changes[0].pair.mod_revision != number {
                return Error::Overtaken(number);
            }
            // The caller notices a dropped receiver.
            drop(
                sender
                    .send(Ok(Revision {
                        number,
                        changes: changes.to_vec(),
                    }))
                    .await,
            );
            number += 1;
        }
    }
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
