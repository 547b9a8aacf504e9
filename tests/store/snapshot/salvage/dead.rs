//! The directory of a dead member with known contents, and the check of what is salvaged from it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;
use harness::{DEADLINE, Options, Server, binary, wait_until};
use prost::Message as _;
use proto::etcdserverpb::compare::{CompareTarget, TargetUnion};
use proto::etcdserverpb::{self as pb, request_op::Request};
use proto::mvccpb::KeyValue;
use rand::rngs::StdRng;
use rand::{Rng as _, RngCore as _, SeedableRng as _};
use store::apply::{META_KEY, Meta};
use store::backend::{Backend as _, SledBackend};
use store::mvcc::{RangeQuery, Store};
use tempfile::TempDir;

use crate::snapshot::client::Client;
use crate::snapshot::migration::save;

pub(super) const INCOMPLETE: i32 = 10;
pub(super) const WAL: &str = "wal/0000000000000000.wal";

pub(super) struct Dead {
    directory: TempDir,
    pairs: Vec<KeyValue>,
    revision: i64,
}

pub(super) struct Salvaged {
    pub(super) directory: TempDir,
    pub(super) code: i32,
    pub(super) list: String,
    pub(super) summary: String,
}

/// An incompressible value, which can be found in the files.
pub(super) fn value(seed: u64) -> Vec<u8> {
    let mut value = vec![0; 3000];
    StdRng::seed_from_u64(seed).fill_bytes(&mut value);
    value
}

pub(super) fn put(key: &str, value: &[u8]) -> Request {
    let key = key.to_owned().into();
    Request::RequestPut(pb::PutRequest {
        key,
        value: value.to_vec().into(),
        ..Default::default()
    })
}

pub(super) fn delete(key: &str) -> Request {
    let key = key.to_owned().into();
    Request::RequestDeleteRange(pb::DeleteRangeRequest {
        key,
        prev_kv: true,
        ..Default::default()
    })
}

/// Runs `request`, if the condition on a key's value or modification revision holds.
pub(super) fn txn(condition: Option<(&str, TargetUnion)>, request: Request) -> pb::TxnRequest {
    let compare = condition.map(|(key, expected)| pb::Compare {
        key: key.to_owned().into(),
        target: match expected {
            TargetUnion::Value(_) => CompareTarget::Value.into(),
            _ => CompareTarget::Mod.into(),
        },
        target_union: Some(expected),
        ..Default::default()
    });
    pb::TxnRequest {
        compare: compare.into_iter().collect(),
        success: vec![pb::RequestOp {
            request: Some(request),
        }],
        failure: Vec::new(),
    }
}

pub(super) fn write_randomly(client: &mut Client, seed: u64, writes: usize) {
    let mut rng = StdRng::seed_from_u64(seed);
    for _ in 0..writes {
        let key = format!("random/{}", rng.random_range(0..150));
        let other = format!("random/{}", rng.random_range(0..150));
        let value = &value(rng.random())[..rng.random_range(0..3000)];
        let revision = client.put(&key, value);
        let unchanged = Some((key.as_str(), TargetUnion::ModRevision(revision)));
        match rng.random_range(0..20) {
            0 => client.compact(revision),
            1..3 => client.txn(txn(unchanged, delete(&other))),
            3..7 => client.txn(txn(unchanged, put(&other, value))),
            _ => {}
        }
    }
}

pub(super) fn start(directory: &Path, flags: &[&str]) -> Server {
    let mut options = Options::new(binary("etcd").unwrap()).flags(flags.iter().copied());
    options.dir = Some(directory.to_owned());
    Server::start_with(options.flags(["--bcrypt-cost=4"])).unwrap()
}

pub(super) fn etcdctl(server: &Server, arguments: &str) -> Output {
    let mut command = Command::new(binary("etcdctl").unwrap());
    command
        .args(["--endpoints", &server.endpoint()])
        .args(arguments.split(' '));
    harness::output(&mut command, DEADLINE).unwrap()
}

pub(super) fn etcdutl(arguments: &[&str], source: &Path, target: &Path) -> Output {
    let mut command = Command::new(binary("etcdutl").unwrap());
    command
        .arg("snapshot")
        .args(arguments)
        .arg(source)
        .arg("--data-dir")
        .arg(target);
    harness::output(&mut command, DEADLINE).unwrap()
}

impl Dead {
    /// What `early` writes is only in the checkpoint, like three leases and the user root. What `late` writes is in the
    /// WAL and, `with_checkpoints`, partly in later checkpoints. Authentication is enabled last.
    pub(super) fn new(
        with_checkpoints: bool,
        early: fn(&mut Client),
        late: fn(&mut Client),
    ) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let first = Server::start(binary("etcd").unwrap(), &["--bcrypt-cost=4"]).unwrap();
        let mut client = Client::connect(&first.client_url());
        client.exercise(45);
        early(&mut client);
        for command in [
            "user add root:secret",
            "role add root",
            "user grant-role root root",
        ] {
            assert!(etcdctl(&first, command).status.success());
        }
        let file = directory.path().join("backup.db");
        save(&first, &file);
        assert!(
            etcdutl(&["restore"], &file, &directory.path().join("data"))
                .status
                .success()
        );

        let flags = with_checkpoints.then_some("--snapshot-count=25");
        let server = start(directory.path(), flags.as_slice());
        let mut client = Client::connect(&server.client_url());
        late(&mut client);
        wait_until(|| !with_checkpoints || server.log().contains("saved snapshot"));
        let contents = client.contents();
        assert!(etcdctl(&server, "auth enable").status.success());
        Self {
            directory,
            pairs: contents.pairs,
            revision: contents.revision,
        }
    }

    pub(super) fn data(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.data().join("member").join(name)
    }

    /// Inverts four bytes wherever a file has the beginning of `bytes`.
    pub(super) fn damage(&self, name: &str, bytes: &[u8]) {
        let content = written(&self.file(name));
        let wanted = &bytes[..8];
        let places = (0..content.len()).filter(|at| content[*at..].starts_with(wanted));
        let inverted: Vec<u8> = wanted[..4].iter().map(|byte| !byte).collect();
        let file = File::options().write(true).open(self.file(name)).unwrap();
        let places: Vec<usize> = places.collect();
        assert!(!places.is_empty(), "{name} lacks {wanted:?}");
        for at in places {
            file.write_all_at(&inverted, at as u64).unwrap();
        }
    }

    /// Salvages the directory, and checks that the report covers every difference.
    pub(super) fn salvage(&self, flags: &[&str]) -> Salvaged {
        let directory = tempfile::tempdir().unwrap();
        let target = directory.path().join("data");
        let before = files(&self.data());
        let output = etcdutl(&[&["salvage"], flags].concat(), &self.data(), &target);
        assert_eq!(files(&self.data()), before, "the source has changed");
        let salvaged = Salvaged {
            directory,
            code: output.status.code().unwrap(),
            list: String::from_utf8(output.stdout).unwrap(),
            summary: String::from_utf8(output.stderr).unwrap(),
        };
        match salvaged.code {
            0 | INCOMPLETE => self.check(&salvaged, &target),
            code => assert!(code == 1 && !target.exists(), "{}", salvaged.summary),
        }
        salvaged
    }

    fn check(
        &self,
        Salvaged {
            code,
            list,
            summary,
            ..
        }: &Salvaged,
        target: &Path,
    ) {
        let backend = Arc::new(SledBackend::open(&target.join("member/sled")).unwrap());
        let meta = Meta::decode(backend.get(META_KEY).unwrap().unwrap()).unwrap();
        let store = Store::open(backend, Default::default()).unwrap();
        let all = RangeQuery {
            key: "\0".into(),
            range_end: "\0".into(),
            ..Default::default()
        };
        let pairs = store.range(&all).unwrap().kvs;
        let auth = meta.auth.unwrap();
        assert!(
            auth.is_enabled || summary.contains("Authentication is OFF"),
            "{summary}"
        );
        if !summary.contains("Changes to users") {
            assert_eq!(
                (meta.leases.len(), auth.users.len(), auth.roles.len()),
                (3, 1, 1)
            );
        }
        if *code == 0 {
            assert!(pairs == self.pairs && list.is_empty(), "{summary}");
            assert_eq!(store.revision(), self.revision);
        } else if !list.contains("the end of the WAL") {
            assert!(store.compact_revision() > self.revision + 1, "{summary}");
        }
        let names =
            |label, key: &Bytes| list.contains(&format!("{label}\t\"{}\"\n", key.escape_ascii()));
        let mut missing: BTreeMap<_, _> = self
            .pairs
            .iter()
            .map(|pair| (&pair.key, (&pair.value, pair.lease)))
            .collect();
        for KeyValue {
            key, value, lease, ..
        } in &pairs
        {
            let is_current = missing.remove(key) == Some((value, *lease));
            assert!(
                is_current || names("maybe-stale", key),
                "{key:?} is stale:\n{list}"
            );
            assert!(*lease == 0 || meta.leases.iter().any(|granted| granted.id == *lease));
        }
        for key in missing.keys() {
            assert!(
                names("lost", key) || list.contains("cannot be known"),
                "{key:?} is lost:\n{list}"
            );
        }
        drop(store);
        store::backend::await_closed(&target.join("member/sled"), DEADLINE).unwrap();
    }
}

/// A file without the blank sectors at its end.
pub(super) fn written(path: &Path) -> Vec<u8> {
    let mut bytes = fs::read(path).unwrap();
    let last = bytes.chunks(512).rposition(|sector| sector != [0; 512]);
    bytes.truncate(last.map_or(0, |last| (last + 1) * 512));
    bytes
}

/// When each file and directory was last changed.
pub(super) fn files(path: &Path) -> BTreeMap<PathBuf, SystemTime> {
    let mut found = BTreeMap::from([(
        path.to_owned(),
        path.metadata().unwrap().modified().unwrap(),
    )]);
    for entry in fs::read_dir(path).into_iter().flatten() {
        found.extend(files(&entry.unwrap().path()));
    }
    found
}
