//! One LeaseKeepAlive stream. The requests that have arrived are renewed as a batch, which needs one quorum round, and
//! further batches start before it has finished. Responses keep the order of the requests.

use std::pin::pin;
use std::sync::atomic::Ordering;

use futures::StreamExt as _;
use proto::etcdserverpb as pb;
use tonic::{Status, Streaming};

use super::Member;
use super::credentials::Credentials;
use super::inline_stream::Outbox;

/// The most renewals in a batch.
const BATCH_MAX: usize = 1024;
/// The most batches of one stream in flight.
const BATCHES_MAX: usize = 32;

type Response = Result<pb::LeaseKeepAliveResponse, Status>;

/// Serves the stream until its requests end, or up to the first error.
pub(super) async fn serve(
    member: &Member,
    by: &Credentials,
    requests: Streaming<pb::LeaseKeepAliveRequest>,
    outbox: Outbox<pb::LeaseKeepAliveResponse>,
) {
    let batches = requests.ready_chunks(BATCH_MAX).map(|requests| {
        let mut ids = Vec::with_capacity(requests.len());
        let read = requests
            .into_iter()
            .try_for_each(|request| request.map(|request| ids.push(request.id)));
        renew(member, by, ids, read.err())
    });
    let mut batches = pin!(batches.buffered(BATCHES_MAX));
    while let Some(responses) = batches.next().await {
        for response in responses {
            let is_last = response.is_err();
            outbox.send(response).await;
            if is_last {
                return;
            }
        }
    }
}

/// The responses to a batch, followed by the error that ends the stream, if any. An unknown lease has a TTL of 0.
async fn renew(
    member: &Member,
    by: &Credentials,
    mut ids: Vec<i64>,
    read_error: Option<Status>,
) -> Vec<Response> {
    // Not read from the state, whose lock a long transaction may hold.
    let header = member.header(member.revision.load(Ordering::Acquire));
    let denied = member.retain_renewable(by, &mut ids).await.err();
    let ttls = match member.renew(&ids).await {
        Ok(ttls) => ttls,
        Err(error) => return vec![Err(error)],
    };
    let responses = ids.into_iter().zip(ttls);
    responses
        .map(|(id, ttl)| Ok(pb::LeaseKeepAliveResponse { header, id, ttl }))
        .chain(denied.or(read_error).map(Err))
        .collect()
}
