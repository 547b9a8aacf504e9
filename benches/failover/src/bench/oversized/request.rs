//! The oversized requests, and the keys that they work on.

use anyhow::{Context as _, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::compare::{CompareResult, CompareTarget};
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::lease_client::LeaseClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::watch_client::WatchClient;
use proto::etcdserverpb::watch_request::RequestUnion;
use rand::RngCore as _;
use tonic::transport::Channel;

/// The range of the keys, and the lease of them all.
const START: &str = "key/";
const END: &str = "key0";
const LEASE: i64 = 1;
/// Keys that one transaction writes, and such transactions in flight.
const BATCH_KEYS: usize = 100;
const BATCHES_IN_FLIGHT: usize = 8;
/// How often a transaction reads all keys.
const SCANS: usize = 4;

/// The size of the store.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(super) struct Data {
    /// Number of keys
    #[arg(long, default_value_t = 200_000)]
    keys: usize,
    /// Bytes in each value
    #[arg(long, default_value_t = 256)]
    value_size: usize,
}

/// A request over all keys. Those that delete them come last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Kind {
    Range,
    SortedRange,
    ReadTxn,
    NestedReadTxn,
    Compare,
    WritingTxn,
    LeaseKeys,
    Hash,
    WatchHistory,
    Delete,
    DeletePrevKv,
    Revoke,
    Compact,
}

impl Data {
    /// Writes the keys, unless they exist.
    pub(super) async fn fill(self, member: &Channel) -> anyhow::Result<()> {
        let count = pb::RangeRequest {
            count_only: true,
            ..all()
        };
        if KvClient::new(member.clone())
            .range(count)
            .await?
            .get_ref()
            .count
            > 0
        {
            return Ok(());
        }
        let mut lease = LeaseClient::new(member.clone());
        let leases = lease.lease_leases(pb::LeaseLeasesRequest {}).await?;
        if leases.get_ref().leases.is_empty() {
            lease
                .lease_grant(pb::LeaseGrantRequest {
                    id: LEASE,
                    ttl: 86_400,
                })
                .await?;
        }
        let write = async |first: usize| {
            let puts = (first..self.keys.min(first + BATCH_KEYS)).map(|number| self.put(number));
            KvClient::new(member.clone()).txn(txn(puts)).await.map(drop)
        };
        let batches = stream::iter((0..self.keys).step_by(BATCH_KEYS)).map(write);
        Ok(batches
            .buffer_unordered(BATCHES_IN_FLIGHT)
            .try_collect()
            .await?)
    }

    fn put(self, number: usize) -> Request {
        let mut value = vec![0; self.value_size];
        rand::rng().fill_bytes(&mut value);
        Request::RequestPut(pb::PutRequest {
            key: format!("{START}{number:08}").into(),
            value: value.into(),
            lease: LEASE,
            ..Default::default()
        })
    }
}

impl Kind {
    /// Sends the request to a store at `revision`, and waits for its whole response.
    pub(super) async fn send(
        self,
        member: Channel,
        data: Data,
        revision: i64,
    ) -> anyhow::Result<()> {
        let mut kv = KvClient::new(member.clone()).max_decoding_message_size(usize::MAX);
        let mut lease = LeaseClient::new(member.clone()).max_decoding_message_size(usize::MAX);
        let scans = vec![Request::RequestRange(sorted()); SCANS];
        match self {
            Self::Range => drop(kv.range(all()).await?),
            Self::SortedRange => drop(kv.range(sorted()).await?),
            Self::ReadTxn => drop(kv.txn(txn(scans)).await?),
            Self::NestedReadTxn => drop(kv.txn(txn([Request::RequestTxn(txn(scans))])).await?),
            Self::Compare => drop(kv.txn(compares()).await?),
            Self::WritingTxn => drop(kv.txn(txn([scans, vec![data.put(0)]].concat())).await?),
            Self::LeaseKeys => {
                lease
                    .lease_time_to_live(pb::LeaseTimeToLiveRequest {
                        id: LEASE,
                        keys: true,
                    })
                    .await?;
            }
            Self::Hash => {
                MaintenanceClient::new(member)
                    .hash_kv(pb::HashKvRequest::default())
                    .await?;
            }
            Self::WatchHistory => watch_history(member, data.keys).await?,
            Self::Delete | Self::DeletePrevKv => {
                let request = pb::DeleteRangeRequest {
                    key: START.into(),
                    range_end: END.into(),
                    prev_kv: self == Self::DeletePrevKv,
                };
                kv.delete_range(request).await?;
            }
            Self::Revoke => {
                lease
                    .lease_revoke(pb::LeaseRevokeRequest { id: LEASE })
                    .await?;
            }
            Self::Compact => {
                kv.compact(pb::CompactionRequest {
                    revision,
                    physical: true,
                })
                .await?;
            }
        }
        Ok(())
    }
}

async fn watch_history(member: Channel, events: usize) -> anyhow::Result<()> {
    let create = pb::WatchCreateRequest {
        key: START.into(),
        range_end: END.into(),
        start_revision: 1,
        ..Default::default()
    };
    let request = pb::WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    let mut client = WatchClient::new(member).max_decoding_message_size(usize::MAX);
    let mut responses = client.watch(stream::iter([request])).await?.into_inner();
    let mut seen = 0;
    while seen < events {
        let response = responses.message().await?.context("the watch has ended")?;
        ensure!(!response.canceled, "the watch was canceled");
        seen += response.events.len();
    }
    Ok(())
}

fn all() -> pb::RangeRequest {
    pb::RangeRequest {
        key: START.into(),
        range_end: END.into(),
        ..Default::default()
    }
}

fn sorted() -> pb::RangeRequest {
    pb::RangeRequest {
        limit: 1,
        sort_order: SortOrder::Ascend.into(),
        sort_target: SortTarget::Value.into(),
        ..all()
    }
}

/// Checks that no value is empty.
fn compares() -> pb::TxnRequest {
    let compare = pb::Compare {
        key: START.into(),
        range_end: END.into(),
        target: CompareTarget::Value.into(),
        result: CompareResult::NotEqual.into(),
        target_union: None,
    };
    pb::TxnRequest {
        compare: vec![compare; SCANS],
        ..Default::default()
    }
}

fn txn(requests: impl IntoIterator<Item = Request>) -> pb::TxnRequest {
    let ops = requests.into_iter().map(|request| pb::RequestOp {
        request: Some(request),
    });
    pb::TxnRequest {
        success: ops.collect(),
        ..Default::default()
    }
}
