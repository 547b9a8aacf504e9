//! One upstream watch, which resumes at its next revision when its member is lost.

use std::sync::Arc;
use std::time::Duration;

use proto::etcdserverpb as pb;
use tokio_stream::StreamExt as _;
use tonic::{Code, Status, Streaming};

use super::super::caller::Caller;
use super::super::upstream::{Watching, normalize};
use super::group::{BroadcastId, Outcome};
use super::ranges::{Range, Ranges};

/// Delay before a lost watch is reopened.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Runs an upstream watch as long as it has watchers.
pub(super) async fn run(ranges: Arc<Ranges>, range: Range, broadcast: BroadcastId, caller: Caller) {
    while let Some(next) = ranges.next(&range, broadcast) {
        let why = match open(&ranges, &range, next, &caller).await {
            Ok(mut watching) => {
                match forward(&ranges, &range, broadcast, &mut watching.responses).await {
                    None => return,
                    Some(why) => normalize(&watching.connection, why),
                }
            }
            Err(why) => why,
        };
        tracing::debug!("feed" = broadcast, next, error = %why, "reopening watch");
        // As in etcd's client, only errors specific to the member are retried.
        if !matches!(why.code(), Code::Unavailable | Code::Internal) {
            let canceled = pb::WatchResponse {
                header: Some(pb::ResponseHeader::default()),
                canceled: true,
                cancel_reason: why.message().to_owned(),
                ..Default::default()
            };
            ranges.deliver(&range, broadcast, &canceled);
            return;
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

async fn open(
    ranges: &Ranges,
    range: &Range,
    next: i64,
    caller: &Caller,
) -> Result<Watching, Status> {
    let (mut key, mut end) = (range.key.clone(), range.end.clone());
    ranges.kv.namespace.range(&mut key, &mut end);
    let create = pb::WatchCreateRequest {
        key,
        range_end: end,
        start_revision: next,
        progress_notify: true,
        prev_kv: true,
        ..Default::default()
    };
    ranges.kv.upstream.watch(caller, create).await
}

/// Passes responses on; returns why they ended, or `None` if no watcher is left.
async fn forward(
    ranges: &Ranges,
    range: &Range,
    broadcast: BroadcastId,
    responses: &mut Streaming<pb::WatchResponse>,
) -> Option<Status> {
    loop {
        let mut response = match responses.next().await {
            Some(Ok(response)) => response,
            Some(Err(why)) => return Some(why),
            None => return Some(Status::unavailable("watch stream closed by member")),
        };
        ranges.kv.namespace.events(&mut response);
        if ranges.deliver(range, broadcast, &response) == Outcome::Over {
            return None;
        }
    }
}
