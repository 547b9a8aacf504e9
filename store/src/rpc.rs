//! gRPC services of the etcd v3 API, one file per service. Each handler validates the request, executes it and fills in
//! the response header.

mod audited;
mod auth;
pub(crate) mod backup;
mod check;
mod cluster;
mod credentials;
mod downgrade;
mod election;
mod forward;
mod header;
mod health;
mod inline_stream;
mod keep_alive;
mod kv;
mod leaderless;
mod lease;
mod leases;
mod lock;
mod long_response;
mod maintenance;
mod membership;
mod memory_budget;
mod metadata;
mod migration;
mod others;
mod range;
mod read_txn;
mod session;
pub(crate) mod status;
mod timeouts;
mod watch;

pub use credentials::CommonName;
pub(crate) use memory_budget::{MemoryBudget, MemoryPermit};
pub(crate) use others::Others;

use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::time::{Duration, Instant};

use futures::FutureExt as _;
use prost::Message as _;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::kv_server::KvServer;
use tokio::sync::Semaphore;
use tonic::Status;
use tonic::body::Body;
use tonic::codec::CompressionEncoding;
use tonic::codegen::BoxFuture;
use tonic::service::Routes;
use tower::Service as _;

use crate::alarm::Space;
use crate::apply::{Identity, Reply, Shared};
use crate::auth::{Passwords, Tokens};
use crate::cluster::Members;
use crate::command::Command;
use crate::lease::Lessor;
use crate::metrics::{Code, Metrics};
use crate::propose::Proposer;
use crate::raft::ProposeError;
use crate::watch::Hub;
use crate::{quota, raft, read};

use self::credentials::Credentials;
use self::metadata::Learners;

/// A ReadIndex that takes longer counts as slow. This is etcd's retry interval.
const SLOW_READ_INDEX: Duration = Duration::from_millis(500);

/// A service that is called without a router, whose boxes and extensions would be a tenth of a small request's cost.
pub type Direct = Arc<
    dyn Fn(
            http::Request<Body>,
        ) -> futures::future::BoxFuture<'static, http::Response<axum::body::Body>>
        + Send
        + Sync,
>;

/// The configuration that the services need.
#[derive(Clone, Debug)]
pub struct Limits {
    /// `--max-request-bytes`.
    pub request_bytes_max: usize,
    /// `--max-txn-ops`.
    pub txn_ops_max: usize,
    /// Server-side request timeout: 5 s plus two election timeouts.
    pub request_timeout: Duration,
    /// `--watch-progress-notify-interval`.
    pub progress_interval: Duration,
    /// Minimum lease TTL in seconds: one and a half election timeouts, rounded up.
    pub lease_ttl_min: i64,
    /// `--quota-backend-bytes`, with the default in place of 0; `None` if disabled.
    pub quota_bytes: Option<u64>,
    /// `--max-learners`.
    pub learners_max: i64,
    /// `--strict-reconfig-check`.
    pub strict_reconfig_check: bool,
    /// `--election-timeout`.
    pub election_timeout: Duration,
}

impl Limits {
    /// The largest request with its framing.
    fn message_bytes_max(&self) -> usize {
        self.request_bytes_max + 512 * 1024
    }
}

/// A running member, as its services see it.
pub struct Member {
    /// The cluster and member IDs.
    pub identity: Identity,
    /// The configured limits.
    pub limits: Limits,
    /// The replicated state.
    pub state: Shared,
    /// The store's revision after the last applied batch.
    pub revision: Arc<AtomicI64>,
    /// The cluster's members, readable without the state lock.
    pub members: tokio::sync::watch::Receiver<Members>,
    /// The handle to Raft.
    pub raft: raft::Handle,
    /// The other members.
    pub others: Arc<dyn Others>,
    /// Whether the leader counts as lost.
    pub leaderless: tokio::sync::watch::Receiver<bool>,
    /// Proposes writes.
    pub proposer: Proposer,
    /// Distributes watch events.
    pub hub: Arc<Hub>,
    /// The lessor, which tracks lease deadlines.
    pub leases: Arc<Lessor>,
    /// Resolves auth tokens to users.
    pub tokens: Arc<Tokens>,
    /// Hashes and verifies passwords.
    pub passwords: Arc<Passwords>,
    /// How many passwords may be checked at once.
    pub hashing: Arc<Semaphore>,
    /// Memory budget for large responses.
    pub room: MemoryBudget,
    /// The quota accounting.
    pub space: Arc<Space>,
    /// Whether a physical compaction is in progress.
    pub compacting: tokio::sync::watch::Receiver<bool>,
    /// The member's metrics.
    pub metrics: Arc<Metrics>,
    /// The audit log, if there is one.
    pub audit: Option<Arc<crate::audit::Log>>,
    /// Where temporary files may be put (`<data-dir>/member`).
    pub directory: std::path::PathBuf,
}

/// The KV service of a member, for callers in its process: requests and responses are not encoded.
#[derive(Clone)]
pub struct LocalKv(pub(crate) Arc<Member>);

impl LocalKv {
    /// [`Self::txn`], compiled in this crate and so with its optimization level, rather than the caller's.
    #[inline(never)]
    #[must_use]
    pub fn into_txn(self, request: pb::TxnRequest) -> BoxFuture<pb::TxnResponse, Status> {
        Box::pin(async move { self.txn(request).await })
    }

    /// Runs a transaction, as a gRPC request without metadata does.
    ///
    /// # Errors
    /// As the gRPC method.
    pub async fn txn(&self, request: pb::TxnRequest) -> Result<pb::TxnResponse, Status> {
        let Metrics { grpc, network, .. } = &*self.0.metrics;
        let call = grpc
            .start("/etcdserverpb.KV/Txn")
            .expect("Txn is a known method");
        call.received();
        network
            .grpc_received_bytes
            .inc_by(request.encoded_len() as u64);
        let response = self.0.txn(Credentials::default(), request).await;
        call.handled(Code::of(&response));
        let (response, _) = response?;
        call.sent();
        network
            .grpc_sent_bytes
            .inc_by(response.encoded_len() as u64);
        Ok(response)
    }

    /// Whether the member's disk has no space for its next WAL segment.
    #[must_use]
    pub fn is_disk_full(&self) -> bool {
        self.0.raft.link().is_full()
    }

    /// Whether clients should use other members, because of a full disk or damaged data.
    #[must_use]
    pub fn is_unfit(&self) -> bool {
        let link = self.0.raft.link();
        let has_trouble = link.is_full() || link.damage.cause().is_some();
        link.damage.is_halted()
            || link.damage.wants_snapshot()
            || (has_trouble && link.has_healthy_quorum())
    }
}

/// A generated server with what all services have in common.
macro_rules! wrapped {
    ($member:ident, $server:path, $service:expr, $learners:expr) => {{
        use $server as Server;
        let server = Server::new($service)
            .accept_compressed(CompressionEncoding::Gzip)
            .send_compressed(CompressionEncoding::Gzip)
            .max_decoding_message_size($member.limits.message_bytes_max())
            .max_encoding_message_size(usize::MAX);
        tonic::service::interceptor::InterceptedService::new(
            audited::Audited(long_response::LongResponses(server), $member.clone()),
            metadata::Check::new($member.clone(), $learners),
        )
    }};
}

impl Member {
    /// The KV service alone, which is called more often than all others together.
    pub(crate) fn kv_service(self: &Arc<Self>) -> Direct {
        let service = wrapped!(self, KvServer, kv::Service(self.clone()), Learners::PerCall);
        Arc::new(move |request| {
            let called = service.clone().call(request);
            Box::pin(called.map(|Ok(response)| response.map(axum::body::Body::new)))
        })
    }

    /// All services of the client port.
    pub fn routes(self: &Arc<Self>) -> Routes {
        let mut routes = Routes::default();
        macro_rules! add {
            ($server:path, $service:expr, $learners:expr) => {{
                let service = wrapped!(self, $server, $service, $learners);
                routes = std::mem::take(&mut routes).add_service(service);
            }};
        }
        // A learner serves few RPCs; these two services check each call themselves.
        let (rejected, per_call) = (Learners::Rejected, Learners::PerCall);
        add!(KvServer, kv::Service(self.clone()), per_call);
        add!(
            proto::encoded::watch_server::WatchServer,
            watch::Service(self.clone()),
            rejected
        );
        add!(
            pb::lease_server::LeaseServer,
            lease::Service(self.clone()),
            rejected
        );
        add!(
            pb::cluster_server::ClusterServer,
            cluster::Service(self.clone()),
            rejected
        );
        add!(
            pb::maintenance_server::MaintenanceServer,
            maintenance::Service(self.clone()),
            per_call
        );
        add!(
            pb::auth_server::AuthServer,
            auth::Service(self.clone()),
            rejected
        );
        add!(
            proto::v3lockpb::lock_server::LockServer,
            lock::Service(self.clone()),
            rejected
        );
        add!(
            proto::v3electionpb::election_server::ElectionServer,
            election::Service(self.clone()),
            rejected
        );
        add!(
            proto::health::health_server::HealthServer,
            health::Service,
            rejected
        );
        routes
    }

    /// Fails on a learner, which serves only its status, snapshots and serializable reads.
    fn reject_on_learner(&self) -> Result<(), Status> {
        let members = self.members.borrow();
        let own = members.get(self.identity.member_id);
        match own.is_some_and(|member| member.is_learner) {
            true => Err(status::not_for_learners()),
            false => Ok(()),
        }
    }

    /// Proposes a client's command. Its quota is reserved until the outcome is known.
    async fn propose(&self, by: &Credentials, command: Command) -> Result<Reply, Status> {
        let Ok(_reserved) = self.space.reserve(quota::cost(&command)) else {
            return Err(status::no_space());
        };
        let caller = self.caller(by).await?;
        let began = Instant::now();
        match self.proposer.propose_by(&caller, command).await {
            Err(ProposeError::Timeout) => Err(self.timed_out(began)),
            outcome => Ok(outcome??),
        }
    }

    /// Waits until compacted history is removed.
    async fn compacted(&self) {
        // The sender is gone only when the member stops.
        let _ = self
            .compacting
            .clone()
            .wait_for(|compacting| !compacting)
            .await;
    }

    /// Waits until the state includes all previously acknowledged writes.
    pub(crate) async fn linearizable(&self) -> Result<(), Status> {
        if self.raft.link().reads_are_linearizable() {
            return Ok(());
        }
        let began = Instant::now();
        let outcome = read::linearizable(&self.raft, self.limits.request_timeout).await;
        let server = &self.metrics.server;
        if outcome.is_err() {
            server.read_indexes_failed.inc();
        }
        if began.elapsed() > SLOW_READ_INDEX {
            server.slow_read_indexes.inc();
        }
        Ok(outcome?)
    }
}

/// Panics on a reply of the wrong type, which is a bug in `apply` or `rpc`.
fn mismatched(reply: &Reply) -> ! {
    panic!("apply returned {reply:?} for a command of another kind");
}
