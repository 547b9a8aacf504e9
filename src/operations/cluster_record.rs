//! Reads and changes [the cluster's record](crate::state::cluster_record) in the store.

use std::path::Path;
use std::time::Duration;

use apiserver::storage::Route;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::{self as pb, compare, request_op};
use tonic::{Response, Status};

use crate::state::cluster_record::{ClusterRecord, KEY, LocalCopy};

/// Longer than an election.
const TIMEOUT: Duration = Duration::from_secs(8);

/// Why the record cannot be read or changed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to reach the cluster's record in the store: {}", .0.message())]
    Store(Status),
    #[error(
        "the store's key {KEY} is damaged: delete it with etcdctl, and the servers write it again"
    )]
    Damaged(#[from] serde_json::Error),
}

/// The record as a member has it.
pub(crate) struct Stored {
    pub(crate) record: ClusterRecord,
    /// The ID of that member.
    pub(crate) member: u64,
    /// The ID that the store's members share.
    pub(crate) store_id: u64,
    /// The revision that created the key. In a restored store, that is the last one before its first start.
    pub(crate) created: i64,
    /// The member's revision when it was read.
    pub(crate) read_at: i64,
    /// 0 if the key does not exist.
    revision: i64,
}

/// Reads the record from one member's own state, which needs no quorum.
pub(crate) async fn read(store: Route) -> Result<Stored, Error> {
    get(store, true).await
}

/// Reads the record once the member has every write that was acknowledged before the call.
pub(crate) async fn read_with_quorum(store: Route) -> Result<Stored, Error> {
    get(store, false).await
}

/// The record, or else a server's copy of it: a damaged record must not stop the backups.
pub(crate) async fn read_or_copy(store: Route, data_dir: &Path) -> ClusterRecord {
    match read(store).await {
        Ok(stored) => stored.record,
        Err(_) => LocalCopy::of_present_cluster(data_dir)
            .map(|it| it.record)
            .unwrap_or_default(),
    }
}

/// Edits the record, and returns the result. Nothing is written if the member's own copy needs no change.
pub(crate) async fn update(
    store: Route,
    edit: impl Fn(&mut ClusterRecord),
) -> Result<ClusterRecord, Error> {
    let mut stored = read(store.clone()).await?;
    loop {
        let mut edited = stored.record.clone();
        edit(&mut edited);
        if edited == stored.record || replace(store.clone(), stored.revision, &edited).await? {
            return Ok(edited);
        }
        stored = read_with_quorum(store.clone()).await?;
    }
}

/// A member's key among the record's servers.
pub(crate) fn member_key(id: u64) -> String {
    format!("{id:016x}")
}

async fn get(store: Route, serializable: bool) -> Result<Stored, Error> {
    let request = pb::RangeRequest {
        key: KEY.into(),
        serializable,
        ..Default::default()
    };
    let response = within(KvClient::new(store).range(request)).await?;
    let found = response.kvs.first();
    let header = response.header.unwrap_or_default();
    Ok(Stored {
        record: found
            .map(|it| serde_json::from_slice(&it.value))
            .transpose()?
            .unwrap_or_default(),
        member: header.member_id,
        store_id: header.cluster_id,
        read_at: header.revision,
        created: found.map_or(0, |it| it.create_revision),
        revision: found.map_or(0, |it| it.mod_revision),
    })
}

/// Returns whether the record still had `revision`.
async fn replace(store: Route, revision: i64, record: &ClusterRecord) -> Result<bool, Error> {
    let is_unchanged = pb::Compare {
        key: KEY.into(),
        target: compare::CompareTarget::Mod.into(),
        target_union: Some(compare::TargetUnion::ModRevision(revision)),
        ..Default::default()
    };
    let put = pb::PutRequest {
        key: KEY.into(),
        value: serde_json::to_vec(record)?.into(),
        ..Default::default()
    };
    let txn = pb::TxnRequest {
        compare: vec![is_unchanged],
        success: vec![pb::RequestOp {
            request: Some(request_op::Request::RequestPut(put)),
        }],
        failure: Vec::new(),
    };
    Ok(within(KvClient::new(store).txn(txn)).await?.succeeded)
}

async fn within<T>(request: impl Future<Output = tonic::Result<Response<T>>>) -> Result<T, Error> {
    let response = tokio::time::timeout(TIMEOUT, request).await;
    let response = response.unwrap_or_else(|_| Err(Status::deadline_exceeded("request timed out")));
    response.map(Response::into_inner).map_err(Error::Store)
}
