//! The source's revisions, as a watch of all keys reports them, and the requests that repeat them.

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

    fn compare(
        &self,
        result: CompareResult,
        target: CompareTarget,
        value: TargetUnion,
    ) -> pb::Compare {
        pb::Compare {
            result: result.into(),
            target: target.into(),
            key: self.pair.key.clone(),
            target_union: Some(value),
            ..Default::default()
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
        vec![
            first.compare(
                result,
                CompareTarget::Version,
                TargetUnion::Version(version),
            ),
            first.compare(
                CompareResult::Less,
                CompareTarget::Mod,
                TargetUnion::ModRevision(self.number),
            ),
        ]
    }

    /// A condition that holds right after this revision, and never before it. A deletion leaves no such trace.
    pub(super) fn is_applied(&self) -> Option<pb::Compare> {
        let last = self.changes.last().filter(|change| change.is_put)?;
        Some(last.compare(
            CompareResult::Equal,
            CompareTarget::Mod,
            TargetUnion::ModRevision(self.number),
        ))
    }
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
