//! A cluster and the values that it has acknowledged.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use harness::{Cluster, ClusterOptions, wait_until};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::kv_client::KvClient;
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use tonic::transport::Channel;

use super::files::Files;
use crate::client;

pub(super) const KEYS: usize = 60;
/// The member whose files are damaged.
pub(super) const VICTIM: usize = 0;

pub(super) struct Run {
    pub(super) cluster: Cluster,
    pub(super) random: StdRng,
    values: BTreeMap<Bytes, Bytes>,
}

pub(super) fn key(number: usize) -> Bytes {
    format!("key{number:02}").into()
}

impl Run {
    pub(super) fn start(size: usize, seed: u64, flags: &[&str]) -> Self {
        let all = ["--snapshot-count=15", "--snapshot-catchup-entries=5"]
            .iter()
            .chain(flags);
        let mut options =
            ClusterOptions::new(harness::binary("etcd").unwrap(), size).flags(all.copied());
        options.links = false;
        Self {
            cluster: Cluster::start(options).unwrap(),
            random: StdRng::seed_from_u64(seed),
            values: BTreeMap::new(),
        }
    }

    pub(super) fn kv(&self, member: usize) -> KvClient<Channel> {
        let endpoint = Channel::from_shared(self.cluster.client_url(member)).unwrap();
        KvClient::new(endpoint.timeout(Duration::from_secs(2)).connect_lazy())
    }

    /// Writes all keys, and restarts the victim so that it has no value in memory. If `misses_them`, it gets them as a
    /// Raft snapshot, and so has no complete WAL.
    pub(super) async fn fill(&mut self, misses_them: bool) {
        if misses_them {
            self.cluster.stop(VICTIM).unwrap();
        }
        self.put(0..KEYS).await;
        if !misses_them {
            wait_until(|| self.has_logged("saved snapshot") || self.has_logged("applied snapshot"));
            self.cluster.stop(VICTIM).unwrap();
        }
        self.cluster.launch(&[VICTIM]).unwrap();
    }

    /// Overwrites keys through the last member. Every member has to compare the previous values for that.
    pub(super) async fn put(&mut self, numbers: impl Iterator<Item = usize>) {
        let mut kv = self.kv(self.cluster.len() - 1);
        for number in numbers {
            let mut value = vec![0; if number % 2 == 0 { 5_000 } else { 100 }];
            self.random.fill(&mut value[..]);
            let request = pb::PutRequest {
                key: key(number),
                value: value.into(),
                ..Default::default()
            };
            let previous = self.values.insert(key(number), request.value.clone());
            let is_unchanged = previous.map(|value| pb::Compare {
                key: key(number),
                target: pb::compare::CompareTarget::Value.into(),
                target_union: Some(pb::compare::TargetUnion::Value(value)),
                ..Default::default()
            });
            let txn = pb::TxnRequest {
                compare: Vec::from_iter(is_unchanged),
                success: vec![pb::RequestOp {
                    request: Some(pb::request_op::Request::RequestPut(request)),
                }],
                failure: Vec::new(),
            };
            client::eventually("a write", async || kv.txn(txn.clone()).await.ok()).await;
        }
    }

    /// Whether a member serves all keys. It may fail, but not be wrong.
    pub(super) async fn serves(&self, member: usize) -> bool {
        let all = pb::RangeRequest {
            key: "k".into(),
            range_end: "l".into(),
            ..Default::default()
        };
        let Ok(reply) = self.kv(member).range(all).await else {
            return false;
        };
        let pairs = reply
            .into_inner()
            .kvs
            .into_iter()
            .map(|kv| (kv.key, kv.value));
        assert!(
            pairs.eq(self.values.clone()),
            "member {member} serves wrong data"
        );
        true
    }

    /// Waits until the victim is healthy and serves all keys, or has ended. Returns whether it runs.
    pub(super) async fn settle(&mut self) -> bool {
        client::eventually("the damaged member to serve or to end", async || {
            if !self.cluster.is_running(VICTIM) {
                return Some(false);
            }
            (self.serves(VICTIM).await && self.get("/health").0 == 200).then_some(true)
        })
        .await
    }

    pub(super) async fn lead_by(&self, member: usize) {
        client::eventually("the member to lead", async || {
            let leader = client::leader(&self.cluster, &[0, 1, 2]).await;
            drop(client::move_leader(&self.cluster, leader, member).await);
            (leader == member).then_some(())
        })
        .await;
    }

    pub(super) fn files(&self) -> Files {
        Files::read(&self.cluster.data_dir(VICTIM))
    }

    /// Damages the value of key 0 in the victim's files with this ending.
    pub(super) fn flip(&self, ending: &str) {
        assert!(
            self.files().flip(ending, &self.values[&key(0)]),
            "no {ending} file has the value"
        );
    }

    pub(super) fn has_logged(&self, text: &str) -> bool {
        self.cluster.log(VICTIM).contains(text)
    }

    /// The victim's HTTP response; status 0 if there is none.
    pub(super) fn get(&self, path: &str) -> (u16, String) {
        harness::get(&self.cluster.endpoint(VICTIM), path).unwrap_or_default()
    }
}
