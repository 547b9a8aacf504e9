//! gRPC server side of the peer protocol: inbound Raft streams, snapshots and forwarded requests.

use std::collections::{HashMap, HashSet};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::{Future, Stream};
use parking_lot::Mutex;
use prometheus::IntCounter;
use proto::etcdserverpb as pb;
use proto::peer::peer_server;
use proto::peer::{
    LeaseRenewRequest, LeaseRenewResponse, MembersRequest, MembersResponse, MessageBatch, Receipt,
    SnapshotFrame, VersionRequest, VersionResponse,
};
use tokio::sync::oneshot;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::handshake::{Handshake, Rejection};
use super::kind::Kind;
use super::peers::Shared;
use super::{Local, Peers, snapshot};
use crate::clock;
use crate::threads::{Threads, run_on};
use crate::version;

/// Rejections that are remembered, so that each is logged once.
const REJECTIONS_MAX: usize = 64;

/// The inbound streams: one per peer and kind. A new one ends its predecessor.
#[derive(Default)]
pub(super) struct Inbounds {
    open: Mutex<HashMap<(u64, Kind), oneshot::Sender<()>>>,
    rejected: Mutex<HashSet<(u64, Rejection)>>,
}

impl Inbounds {
    /// Registers a stream. The returned receiver resolves when it must end.
    fn begin(&self, from: u64, kind: Kind) -> oneshot::Receiver<()> {
        let (sender, over) = oneshot::channel();
        self.open.lock().insert((from, kind), sender);
        self.rejected.lock().retain(|(id, _)| *id != from);
        over
    }

    /// Ends the streams of a member.
    pub(super) fn end(&self, from: u64) {
        self.open.lock().retain(|(id, _), _| *id != from);
    }

    pub(super) fn end_all(&self) {
        self.open.lock().clear();
    }

    /// Whether this rejection has not been logged yet.
    fn is_new_rejection(&self, from: u64, rejection: Rejection) -> bool {
        let mut rejected = self.rejected.lock();
        if rejected.len() >= REJECTIONS_MAX {
            rejected.clear();
        }
        rejected.insert((from, rejection))
    }
}

/// The gRPC service that peers call.
pub(super) struct Service {
    peers: Arc<Peers>,
}

impl Service {
    pub(super) fn new(peers: Arc<Peers>) -> Self {
        Self { peers }
    }

    pub(super) fn shared(&self) -> &Shared {
        &self.peers.shared
    }

    fn local(&self) -> Result<Arc<dyn Local>, Status> {
        let local = self.peers.shared.local();
        local.ok_or_else(|| Status::unavailable("etcdserver: server stopped"))
    }

    /// Runs a call off the control thread, since it may wait for the state lock.
    async fn off_control<T: Send + 'static>(
        &self,
        call: impl Future<Output = Result<T, Status>> + Send + 'static,
    ) -> Result<Response<T>, Status> {
        run_on(&self.peers.runtime, call).await.map(Response::new)
    }

    /// Validates the caller's handshake.
    pub(super) fn caller<T>(
        &self,
        request: &Request<T>,
    ) -> Result<(Handshake, Arc<dyn Local>), Status> {
        let own = &self.peers.shared.settings;
        let local = self.local()?;
        let handshake = Handshake::read(request.metadata().as_ref());
        let handshake = handshake.map_err(|rejection| rejection.status(own))?;
        let checked = handshake.check(own, local.is_removed(handshake.from));
        if let Err(rejection) = checked {
            if self
                .peers
                .inbounds
                .is_new_rejection(handshake.from, rejection)
            {
                self.log(rejection, &handshake);
            }
            return Err(rejection.status(own));
        }
        Ok((handshake, local))
    }

    fn log(&self, rejection: Rejection, handshake: &Handshake) {
        let own = &self.peers.shared.settings;
        let id = format!("{:x}", own.member_id);
        let cluster = format!("{:x}", own.cluster_id);
        let from = format!("{:x}", handshake.from);
        let theirs = handshake.version.as_str();
        match rejection {
            Rejection::ClusterIdMismatch => tracing::warn!(
                "local-member-id" = id,
                "local-member-cluster-id" = cluster,
                "local-member-server-version" = version::SERVER,
                "local-member-server-minimum-cluster-version" = version::MIN_CLUSTER,
                "remote-peer-server-name" = from,
                "remote-peer-server-version" = theirs,
                "remote-peer-server-minimum-cluster-version" = handshake.min_cluster,
                "remote-peer-cluster-id" = %format_args!("{:x}", handshake.cluster_id),
                "request cluster ID mismatch"
            ),
            Rejection::IncompatibleVersion => tracing::warn!(
                "local-member-id" = id,
                "local-member-cluster-id" = cluster,
                "local-member-server-version" = version::SERVER,
                "local-member-server-minimum-cluster-version" = version::MIN_CLUSTER,
                "remote-peer-server-name" = from,
                "remote-peer-server-version" = theirs,
                "remote-peer-server-minimum-cluster-version" = handshake.min_cluster,
                "failed version compatibility check"
            ),
            Rejection::Removed => tracing::warn!(
                "local-member-id" = id,
                "remote-peer-id-stream-handler" = id,
                "remote-peer-id-from" = from,
                "rejected stream from remote peer because it was removed"
            ),
            Rejection::ToMismatch => tracing::warn!(
                "local-member-id" = id,
                "remote-peer-id-stream-handler" = id,
                "remote-peer-id-header" = %format_args!("{:x}", handshake.to),
                "remote-peer-id-from" = from,
                "cluster-id" = cluster,
                "ignored streaming request; ID mismatch"
            ),
            Rejection::InvalidFrom => tracing::warn!(
                "local-member-id" = id,
                "remote-peer-id-from" = from,
                "failed to parse path into ID"
            ),
        }
    }
}

#[tonic::async_trait]
impl peer_server::Peer for Service {
    type MessagesStream = Inbound;

    async fn messages(
        &self,
        request: Request<Streaming<MessageBatch>>,
    ) -> Result<Response<Inbound>, Status> {
        let (handshake, local) = self.caller(&request)?;
        let over = self.peers.inbounds.begin(handshake.from, handshake.kind);
        tracing::info!(
            "stream-reader-type" = handshake.kind.name(),
            "local-member-id" = %format_args!("{:x}", handshake.to),
            "remote-peer-id" = %format_args!("{:x}", handshake.from),
            "established TCP streaming connection with remote peer"
        );
        self.peers.peer_connected(handshake.from, &handshake.urls);
        let from = handshake.from;
        let received = self.peers.shared.metrics.peer.received_bytes(from);
        Ok(Response::new(Inbound {
            from,
            local,
            batches: request.into_inner(),
            over: Some(over),
            received,
            metrics: self.peers.shared.metrics.clone(),
            entries: self.peers.entries().clone(),
        }))
    }

    type SnapshotStream = ReceiverStream<Result<SnapshotFrame, Status>>;

    async fn snapshot(
        &self,
        request: Request<Streaming<SnapshotFrame>>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        let (handshake, local) = self.caller(&request)?;
        self.peers.peer_connected(handshake.from, &handshake.urls);
        let metrics = self.peers.shared.metrics.clone();
        let _off_control = self.peers.runtime.enter();
        let responses = snapshot::receive(handshake.from, local, request.into_inner(), metrics);
        Ok(Response::new(responses))
    }

    async fn lease_renew(
        &self,
        request: Request<LeaseRenewRequest>,
    ) -> Result<Response<LeaseRenewResponse>, Status> {
        let (_, local) = self.caller(&request)?;
        let ids = request.into_inner().ids;
        self.off_control(async move { local.renew(ids).await })
            .await
    }

    async fn lease_time_to_live(
        &self,
        request: Request<pb::LeaseTimeToLiveRequest>,
    ) -> Result<Response<pb::LeaseTimeToLiveResponse>, Status> {
        let (_, local) = self.caller(&request)?;
        self.off_control(async move { local.time_to_live(request.into_inner()).await })
            .await
    }

    async fn promote(
        &self,
        request: Request<pb::MemberPromoteRequest>,
    ) -> Result<Response<pb::MemberPromoteResponse>, Status> {
        let (_, local) = self.caller(&request)?;
        self.off_control(async move { local.promote(request.into_inner()).await })
            .await
    }

    async fn hash_kv(
        &self,
        request: Request<pb::HashKvRequest>,
    ) -> Result<Response<pb::HashKvResponse>, Status> {
        let (_, local) = self.caller(&request)?;
        self.off_control(async move { local.hash_kv(request.into_inner()).await })
            .await
    }

    async fn members(
        &self,
        _: Request<MembersRequest>,
    ) -> Result<Response<MembersResponse>, Status> {
        let local = self.local()?;
        self.off_control(async move { local.members() }).await
    }

    async fn version(
        &self,
        _: Request<VersionRequest>,
    ) -> Result<Response<VersionResponse>, Status> {
        let local = self.local()?;
        self.off_control(async move {
            Ok(VersionResponse {
                server: version::SERVER.into(),
                cluster: local.cluster_version().unwrap_or_default(),
                min_cluster: version::MIN_CLUSTER.into(),
            })
        })
        .await
    }
}

/// An inbound peer stream, read when its receipts are polled, so that it needs no task of its own.
pub(super) struct Inbound {
    from: u64,
    local: Arc<dyn Local>,
    batches: Streaming<MessageBatch>,
    /// Resolves when the stream has to end.
    over: Option<oneshot::Receiver<()>>,
    received: IntCounter,
    metrics: Arc<crate::metrics::Metrics>,
    entries: Threads,
}

impl Inbound {
    /// Drains the received messages, up to the next one that needs a response.
    fn poll_batches(
        &mut self,
        context: &mut Context<'_>,
        messages: &mut Vec<Bytes>,
    ) -> Poll<Option<Result<Receipt, Status>>> {
        while let Some(batch) = std::task::ready!(Pin::new(&mut self.batches).poll_next(context)) {
            let count = |_: &Status| self.metrics.peer.received_failures(self.from).inc();
            let batch = batch.inspect_err(count)?;
            messages.extend(batch.messages);
            if batch.probe != 0 {
                return Poll::Ready(Some(Ok(receipt(batch.probe))));
            }
        }
        Poll::Ready(None)
    }

    fn deliver(&self, messages: Vec<Bytes>) {
        let bytes: usize = messages.iter().map(Bytes::len).sum();
        self.received.inc_by(bytes as u64);
        match self.entries.is_current() {
            true => self.local.step_and_stay(self.from, messages),
            false => self.local.step(self.from, messages),
        }
    }

    /// The status with which this side ends a stream.
    fn end(&self) -> Status {
        if self.local.is_removed(self.from) {
            return Status::permission_denied(Rejection::Removed.to_string());
        }
        Status::cancelled("closed TCP streaming connection with remote peer")
    }
}

impl Stream for Inbound {
    type Item = Result<Receipt, Status>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        // Checked first, since a busy stream may never be pending.
        if let Some(over) = &mut this.over
            && Pin::new(over).poll(context).is_ready()
        {
            this.over = None;
            return Poll::Ready(Some(Err(this.end())));
        }
        // Batched, so that entries that arrived during the last write share one fsync.
        let mut messages = Vec::new();
        let next = this.poll_batches(context, &mut messages);
        if !messages.is_empty() {
            this.deliver(messages);
        }
        next
    }
}

fn receipt(probe: u64) -> Receipt {
    Receipt {
        probe,
        unix_nanoseconds: clock::unix_nanos(),
    }
}
