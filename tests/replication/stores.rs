//! A cluster of Pintle or etcd, driven with `etcdctl` and `etcdutl`.

use std::path::{Path, PathBuf};

use harness::{Cluster, ClusterOptions, peers};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::lease_client::LeaseClient;
use proto::etcdserverpb::request_op::Request;
use serde_json::Value;

use crate::command::capture;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Kind {
    Pintle,
    Etcd,
    Etcd34,
    /// The release in this directory of `tests/support/peers`, which is built on demand.
    Built(&'static str),
}

impl Kind {
    /// The server, and the program that restores its snapshots.
    fn programs(self) -> [PathBuf; 2] {
        let found = match self {
            Self::Pintle => [harness::binary("etcd"), harness::binary("etcdutl")],
            Self::Etcd => [peers::etcd(), peers::etcdutl()],
            Self::Etcd34 => [peers::etcd_of_api_2(), peers::etcdctl_of_api_2()],
            Self::Built(module) => ["server", "etcdutl"].map(|it| {
                let package = format!("go.etcd.io/etcd/{it}/v3");
                Ok(harness::build::go_tool(
                    &format!("tests/support/peers/{module}"),
                    &package,
                ))
            }),
        };
        found.map(Result::unwrap)
    }
}

pub(crate) struct Store {
    pub(crate) kind: Kind,
    pub(crate) cluster: Cluster,
    /// The client URLs, separated by commas.
    pub(crate) urls: String,
    /// The flags of `etcdctl` for TLS and the login.
    pub(crate) credentials: String,
}

impl Store {
    /// Members that do not run yet.
    pub(crate) fn new(kind: Kind, size: usize, flags: &str) -> Self {
        let [server, _] = kind.programs();
        let mut options = ClusterOptions::new(server, 0).flags(["--bcrypt-cost=4"]);
        if size == 1 {
            options = options.flags(["--heartbeat-interval=20", "--election-timeout=100"]);
        }
        options.links = false;
        let mut cluster = Cluster::start(options.flags(flags.split_whitespace())).unwrap();
        let all: Vec<usize> = (0..size).map(|_| cluster.add().unwrap()).collect();
        cluster.bootstrap(&all);
        let urls: Vec<String> = all
            .iter()
            .map(|member| cluster.client_url(*member))
            .collect();
        Self {
            kind,
            cluster,
            urls: urls.join(","),
            credentials: String::new(),
        }
    }

    /// One running member with the key `a`.
    pub(crate) fn running(kind: Kind) -> Self {
        let mut store = Self::new(kind, 1, "");
        store.launch();
        store.ok("put a 1");
        store
    }

    pub(crate) fn launch(&mut self) {
        self.cluster
            .launch(&Vec::from_iter(0..self.cluster.len()))
            .unwrap();
    }

    /// Restores all members from a snapshot, and starts them.
    pub(crate) fn restore(&mut self, snapshot: &Path, flags: &str) {
        let [_, program] = self.kind.programs();
        let cluster = &self.cluster;
        let peers =
            (0..cluster.len()).map(|m| format!("{}={}", cluster.name(m), cluster.peer_url(m)));
        let peers = Vec::from_iter(peers).join(",");
        for member in 0..cluster.len() {
            let line = format!(
                "snapshot restore {} --data-dir={} --name={} --initial-advertise-peer-urls={} --initial-cluster={peers} {flags}",
                snapshot.display(),
                cluster.data_dir(member).display(),
                cluster.name(member),
                cluster.peer_url(member),
            );
            succeeded(capture(&program, &Vec::from_iter(line.split_whitespace())));
        }
        self.launch();
    }

    /// The flags with which `etcdctl` reaches it.
    pub(crate) fn flags(&self) -> String {
        format!(
            "--endpoints={} {} --dial-timeout=30s --command-timeout=30s",
            self.urls, self.credentials
        )
    }

    #[track_caller]
    pub(crate) fn ok(&self, line: &str) -> String {
        succeeded(etcdctl(&format!("{} {line}", self.flags())))
    }

    #[track_caller]
    pub(crate) fn refuses(&self, line: &str, text: &str) {
        failed(etcdctl(&format!("{} {line}", self.flags())), text);
    }

    pub(crate) fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.ok(&format!("{line} -w json"))).unwrap()
    }

    pub(crate) fn revision(&self) -> i64 {
        self.json("get a")["header"]["revision"].as_i64().unwrap()
    }

    /// The revision, all keys with their metadata, and the users.
    pub(crate) fn content(&self) -> (i64, Value, String) {
        (
            self.revision(),
            self.json("get ! --from-key")["kvs"].take(),
            self.ok("user list"),
        )
    }

    /// The remaining and the granted TTL of a lease.
    pub(crate) fn ttl(&self, id: i64) -> (i64, i64) {
        let lease = self.json(&format!("lease timetolive {id:x}"));
        (
            lease["ttl"].as_i64().unwrap(),
            lease["granted-ttl"].as_i64().unwrap(),
        )
    }

    pub(crate) fn grant(&self, id: i64, ttl: i64) {
        block_on(async {
            let mut client = LeaseClient::connect(self.cluster.client_url(0))
                .await
                .unwrap();
            client
                .lease_grant(pb::LeaseGrantRequest { id, ttl })
                .await
                .unwrap();
        });
    }

    pub(crate) fn txn(&self, requests: impl IntoIterator<Item = Request>) {
        block_on(async {
            let mut client = KvClient::connect(self.cluster.client_url(0)).await.unwrap();
            client.txn(transaction(requests)).await.unwrap();
        });
    }
}

pub(crate) fn put(key: &str, bytes: usize, lease: i64) -> Request {
    Request::RequestPut(pb::PutRequest {
        key: key.to_owned().into(),
        value: vec![b'v'; bytes].into(),
        lease,
        ..Default::default()
    })
}

pub(crate) fn transaction(requests: impl IntoIterator<Item = Request>) -> pb::TxnRequest {
    let ops = requests.into_iter().map(|request| pb::RequestOp {
        request: Some(request),
    });
    pb::TxnRequest {
        success: ops.collect(),
        ..Default::default()
    }
}

/// Runs our `etcdctl` with the words of `line`.
pub(crate) fn etcdctl(line: &str) -> (bool, String) {
    capture(
        &harness::binary("etcdctl").unwrap(),
        &Vec::from_iter(line.split_whitespace()),
    )
}

#[track_caller]
pub(crate) fn succeeded((success, output): (bool, String)) -> String {
    assert!(success, "{output}");
    output
}

#[track_caller]
pub(crate) fn failed((success, output): (bool, String), text: &str) {
    assert!(
        !success && output.contains(text),
        "expected a failure with {text:?}: {output}"
    );
}

pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.unwrap().block_on(work)
}
