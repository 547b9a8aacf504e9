//! The Maintenance gRPC service: Alarm, Status, Defragment, Hash, HashKV, Snapshot, MoveLeader and Downgrade.

use std::sync::Arc;
use std::time::{Duration, Instant};

use proto::etcdserverpb as pb;
use proto::etcdserverpb::alarm_request::AlarmAction;
use tonic::{Request, Response, Status};

use super::{Member, backup, mismatched, status};
use crate::apply::{Reply, Shared};
use crate::command::{Alarm, Command};
use crate::mvcc::{Begun, HashKv, Planned};
use crate::{mvcc, version};

/// The poll interval while waiting for a leadership transfer.
const LEADER_POLL: Duration = Duration::from_millis(5);
/// The poll interval while a hash waits for a running checkpoint.
const CHECKPOINT_POLL: Duration = Duration::from_millis(20);

/// The reported size of an empty database, since clients read 0 as unknown.
const DB_BYTES_MIN: u64 = 16 * 1024;

pub(super) struct Service(pub(super) Arc<Member>);

#[tonic::async_trait]
impl pb::maintenance_server::Maintenance for Service {
    async fn alarm(
        &self,
        request: Request<pb::AlarmRequest>,
    ) -> Result<Response<pb::AlarmResponse>, Status> {
        let by = self.0.credentials(&request);
        let request = request.into_inner();
        let action = AlarmAction::try_from(request.action);
        match action {
            Ok(AlarmAction::Get) => drop(self.0.require_user(&by).await?),
            _ => self.0.require_root(&by).await?,
        }
        self.0.reject_on_learner()?;
        let mut response = match action {
            Ok(AlarmAction::Activate | AlarmAction::Deactivate) => {
                let command = Command::Alarm(Alarm {
                    request,
                    automatic: false,
                });
                match self.0.propose(&by, command).await? {
                    Reply::Alarm(response) => response,
                    other => mismatched(&other),
                }
            }
            Ok(AlarmAction::Get) => {
                self.0.linearizable().await?;
                self.0.state.read().alarms.get(&request)
            }
            // etcd 3.7 crashes with a nil dereference here.
            Err(_) => return Err(status::unknown_alarm_action()),
        };
        response.header = self.0.header_now();
        Ok(Response::new(response))
    }

    async fn status(
        &self,
        request: Request<pb::StatusRequest>,
    ) -> Result<Response<pb::StatusResponse>, Status> {
        self.0.require_user(&self.0.credentials(&request)).await?;
        let member = &self.0;
        let link = member.raft.link();
        let state = member.state.read();
        let own = state.members.get(member.identity.member_id);
        let mut errors: Vec<String> = state.alarms.iter().map(|(a, _)| describe(&a)).collect();
        errors.extend(link.damage.cause());
        if link.leader() == 0 {
            errors.insert(0, status::no_leader().message().to_owned());
        }
        Ok(Response::new(pb::StatusResponse {
            header: member.header(state.store.revision()),
            version: version::SERVER.into(),
            db_size: member.db_size(&state) as i64,
            leader: link.leader(),
            raft_index: link.committed_index(),
            raft_term: link.term(),
            raft_applied_index: link.applied_index(),
            errors,
            db_size_in_use: member.db_size_in_use(&state) as i64,
            is_learner: own.is_some_and(|m| m.is_learner),
            storage_version: state.versions.cluster.to_string(),
            db_size_quota: member.limits.quota_bytes.map_or(0, |bytes| bytes as i64),
            downgrade_info: Some(pb::DowngradeInfo {
                enabled: state.versions.target.is_some(),
                target_version: state
                    .versions
                    .target
                    .map_or_else(String::new, |t| t.to_string()),
            }),
        }))
    }

    async fn defragment(
        &self,
        request: Request<pb::DefragmentRequest>,
    ) -> Result<Response<pb::DefragmentResponse>, Status> {
        self.0.require_root(&self.0.credentials(&request)).await?;
        self.0.reject_on_learner()?;
        let member = self.0.clone();
        // The work goes on if the client leaves, and so do its metrics.
        let defragmenting = tokio::spawn(async move {
            let disk = &member.metrics.disk;
            let _timer = disk.backend_defrag.start_timer();
            disk.defrag_inflight.set(1);
            let result = member.raft.defragment().await;
            disk.defrag_inflight.set(0);
            result.map_err(|error| Status::internal(error.to_string()))
        });
        defragmenting
            .await
            .map_err(|error| Status::internal(error.to_string()))??;
        Ok(Response::new(pb::DefragmentResponse { header: None }))
    }

    async fn hash(
        &self,
        request: Request<pb::HashRequest>,
    ) -> Result<Response<pb::HashResponse>, Status> {
        self.0.require_root(&self.0.credentials(&request)).await?;
        self.0.reject_on_learner()?;
        let hash = self.0.hash_kv(0).await?;
        Ok(Response::new(pb::HashResponse {
            header: self.0.header_now(),
            hash: hash.hash,
        }))
    }

    async fn hash_kv(
        &self,
        request: Request<pb::HashKvRequest>,
    ) -> Result<Response<pb::HashKvResponse>, Status> {
        self.0.require_root(&self.0.credentials(&request)).await?;
        self.0.reject_on_learner()?;
        let hash = self.0.hash_kv(request.into_inner().revision).await?;
        Ok(Response::new(pb::HashKvResponse {
            header: self.0.header_now(),
            hash: hash.hash,
            compact_revision: hash.compact_revision,
            hash_revision: hash.hash_revision,
        }))
    }

    type SnapshotStream = backup::Responses;

    async fn snapshot(
        &self,
        request: Request<pb::SnapshotRequest>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        self.0.require_root(&self.0.credentials(&request)).await?;
        Ok(Response::new(backup::stream(self.0.clone())))
    }

    async fn move_leader(
        &self,
        request: Request<pb::MoveLeaderRequest>,
    ) -> Result<Response<pb::MoveLeaderResponse>, Status> {
        self.0.require_root(&self.0.credentials(&request)).await?;
        self.0.reject_on_learner()?;
        self.0.move_leader(request.into_inner().target_id).await?;
        Ok(Response::new(pb::MoveLeaderResponse { header: None }))
    }

    async fn downgrade(
        &self,
        request: Request<pb::DowngradeRequest>,
    ) -> Result<Response<pb::DowngradeResponse>, Status> {
        self.0.require_root(&self.0.credentials(&request)).await?;
        self.0.reject_on_learner()?;
        let response = self.0.downgrade(&request.into_inner()).await?;
        Ok(Response::new(response))
    }
}

impl Member {
    /// Transfers leadership to another voter, and waits until it is the leader.
    async fn move_leader(&self, target: u64) -> Result<(), Status> {
        let link = self.raft.link();
        if !link.is_leader() {
            return Err(status::not_leader());
        }
        let member = self.members.borrow().get(target).cloned();
        if member.is_none_or(|member| member.is_learner) {
            return Err(status::bad_leader_transferee());
        }
        let (from, began) = (link.leader(), Instant::now());
        if target != from {
            self.raft.transfer_leader(target);
        }
        while link.leader() != target {
            if began.elapsed() > self.limits.request_timeout {
                return Err(status::leader_transfer_timeout());
            }
            tokio::time::sleep(LEADER_POLL).await;
        }
        tracing::info!(
            "local-member-id" = %format_args!("{from:x}"),
            "current-leader-member-id" = %format_args!("{from:x}"),
            "transferee-member-id" = %format_args!("{target:x}"),
            took = ?began.elapsed(),
            "leadership transfer finished"
        );
        Ok(())
    }

    /// Bytes that the data occupies on disk, never less than what is in use.
    pub(crate) fn db_size(&self, state: &crate::apply::State) -> u64 {
        let bytes = state.store.bytes_on_disk();
        bytes.max(self.db_size_in_use(state))
    }

    /// Bytes of keys and values, history included.
    pub(crate) fn db_size_in_use(&self, state: &crate::apply::State) -> u64 {
        state.store.live_bytes().max(DB_BYTES_MIN)
    }

    /// Computes this member's KV hash, as etcd does.
    ///
    /// # Errors
    /// A compacted or future revision, or an unreadable value.
    pub async fn hash_kv(&self, revision: i64) -> Result<HashKv, Status> {
        let (state, metrics) = (self.state.clone(), self.metrics.clone());
        // This reads every value, so it must not run on a runtime thread.
        let hashing = tokio::task::spawn_blocking(move || {
            let timers = &metrics.mvcc;
            let _timer = match revision {
                0 => timers.hash_duration.start_timer(),
                _ => timers.hash_rev_duration.start_timer(),
            };
            Ok(hash(&state, revision)?)
        });
        hashing
            .await
            .map_err(|error| Status::internal(error.to_string()))?
    }
}

/// Hashes the keys without holding the state lock throughout. Blocks on the disk and on a running checkpoint.
fn hash(state: &Shared, revision: i64) -> Result<HashKv, mvcc::Error> {
    loop {
        let planned = state.read().store.plan_hash(revision)?;
        let mut plan = match planned {
            Planned::Known(hash) => return Ok(hash),
            Planned::New(plan) => plan,
        };
        while !plan.step(&state.read().store) {}
        loop {
            let begun = plan.begin(&mut state.write().store);
            match begun {
                Begun::Job(job) => return job.run(),
                Begun::Busy(kept) => plan = kept,
                Begun::Stale => break,
            }
            std::thread::sleep(CHECKPOINT_POLL);
        }
    }
}

/// An alarm as etcd's status names it: protobuf's text form, which leaves out what is zero.
fn describe(alarm: &pb::AlarmMember) -> String {
    let mut text = String::new();
    if alarm.member_id != 0 {
        text += &format!("memberID:{} ", alarm.member_id);
    }
    match pb::AlarmType::try_from(alarm.alarm) {
        Ok(pb::AlarmType::None) => {}
        Ok(kind) => text += &format!("alarm:{} ", kind.as_str_name()),
        Err(_) => text += &format!("alarm:{} ", alarm.alarm),
    }
    text
}
