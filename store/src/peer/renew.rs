//! Forwards lease renewals to the leader in batches.
//!
//! Clients send keepalives to any member, but only the leader tracks deadlines. Renewals that arrive while calls are in
//! flight wait and are then sent in one call. Each peer has its own queue, so calls that hang at a former leader delay
//! none to its successor.

use std::collections::VecDeque;
use std::sync::Arc;

use futures::future::join_all;
use parking_lot::Mutex;
use proto::peer::LeaseRenewRequest;
use tokio::sync::oneshot;
use tonic::Status;

use super::dial::Client;

/// Calls in flight at once. More than one, since the response for a lease that is just expiring is late.
const CALLS_MAX: usize = 8;
/// Batches are joined into one call up to this many leases.
const LEASES_MAX: usize = 4096;

/// Lease renewals waiting to be forwarded to one peer.
#[derive(Default)]
pub(super) struct Renewals {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    waiting: VecDeque<Batch>,
    calls: usize,
}

struct Batch {
    client: Client,
    ids: Vec<i64>,
    response: oneshot::Sender<Result<Vec<i64>, Status>>,
}

impl Renewals {
    /// Renews leases at the peer, and returns their TTLs.
    ///
    /// # Errors
    /// The peer's error, or that of the connection.
    pub(super) async fn renew(
        self: &Arc<Self>,
        client: Client,
        ids: Vec<i64>,
    ) -> Result<Vec<i64>, Status> {
        let (response, responded) = oneshot::channel();
        let may_call = {
            let mut inner = self.inner.lock();
            inner.waiting.push_back(Batch {
                client,
                ids,
                response,
            });
            let may_call = inner.calls < CALLS_MAX;
            inner.calls += usize::from(may_call);
            may_call
        };
        if may_call {
            let renewals = self.clone();
            tokio::spawn(async move {
                while let Some((client, batches)) = renewals.take() {
                    call(client, batches).await;
                }
            });
        }
        let lost = || Status::unavailable("etcdserver: server stopped");
        responded.await.unwrap_or_else(|_| Err(lost()))
    }

    /// The batches of the next call, with the newest connection. `None` ends the calling task.
    fn take(&self) -> Option<(Client, Vec<Batch>)> {
        let mut inner = self.inner.lock();
        inner.waiting.retain(|batch| !batch.response.is_closed());
        let Some(client) = inner.waiting.back().map(|batch| batch.client.clone()) else {
            inner.calls -= 1;
            return None;
        };
        let mut leases = 0;
        let fits = |batch: &&Batch| {
            leases += batch.ids.len();
            leases <= LEASES_MAX
        };
        let count = inner.waiting.iter().take_while(fits).count().max(1);
        Some((client, inner.waiting.drain(..count).collect()))
    }
}

/// Makes one call, and cancels it when all its waiters are dropped.
async fn call(mut client: Client, mut batches: Vec<Batch>) {
    let ids = batches.iter().flat_map(|batch| &batch.ids).copied();
    let request = LeaseRenewRequest { ids: ids.collect() };
    let count = request.ids.len();
    let abandoned = join_all(batches.iter_mut().map(|batch| batch.response.closed()));
    let response = tokio::select! {
        response = client.lease_renew(request) => response,
        _ = abandoned => return,
    };
    let mut ttls = response.and_then(|response| match response.into_inner().ttls {
        ttls if ttls.len() == count => Ok(ttls.into_iter()),
        _ => Err(Status::internal("leader's response is missing a lease")),
    });
    for batch in batches {
        let own = match &mut ttls {
            Ok(ttls) => Ok(ttls.take(batch.ids.len()).collect()),
            Err(status) => Err(status.clone()),
        };
        // The caller may have gone.
        let _ = batch.response.send(own);
    }
}
