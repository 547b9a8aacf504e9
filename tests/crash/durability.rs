//! Nothing is relied on before it is durable.
//!
//! A simulated power cut rarely hits the moment that matters. The order of system calls shows it every time.

mod trace;

use std::fs;
use std::path::{Path, PathBuf};

use harness::{DEADLINE, wait_until};
use proto::etcdserverpb::StatusRequest;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};

use self::trace::{Call, Unsynced, calls, strace};
use crate::client::Client;
use crate::wrapped::Wrapped;

/// The entry at which the only checkpoint is taken.
const CHECKPOINT_AT: u64 = 60;
/// sled assumes that what it wrote one segment ago is durable.
const SEGMENT_BYTES: u64 = 512 << 10;
const NOTHING: [&str; 0] = [];

/// Writes up to the checkpoint: large keys for sled's segments and blob files, large values for extents.
async fn fill(endpoint: &str) {
    let mut client = Client::connect(&format!("http://{endpoint}"))
        .await
        .unwrap();
    let mut random = StdRng::seed_from_u64(1);
    let mut noise = |len| (0..len).map(|_| random.random()).collect::<Vec<u8>>();
    client.put(noise(200_000), noise(10), 0).await.unwrap();
    loop {
        let status = client.maintenance.status(StatusRequest {}).await.unwrap();
        if status.into_inner().raft_applied_index >= CHECKPOINT_AT {
            return;
        }
        client.put(noise(20_000), noise(5_000), 0).await.unwrap();
    }
}

fn last_write(calls: &[Call], within: &Path) -> Option<usize> {
    let is_write = |call: &Call| matches!(call, Call::Write(path, _) if path.starts_with(within));
    calls.iter().rposition(is_write)
}

/// Runs a tool to its end, and checks that all it has made in `root`, an empty directory, is durable.
fn check_tool(root: &Path, name: &str, arguments: &[&str]) {
    let trace = root.with_extension("trace");
    let mut command = strace(&trace);
    command.arg(harness::binary(name).unwrap()).args(arguments);
    // strace has the same pipes, so this waits for it too.
    let output = harness::output(&mut command, DEADLINE).unwrap();
    assert!(output.status.success(), "{output:?}");
    let (calls, mut unsynced) = (calls(&trace), Unsynced::below(root));
    assert!(last_write(&calls, root).is_some());
    calls.iter().for_each(|call| unsynced.apply(call));
    assert_eq!(unsynced.within(root), NOTHING, "{name} {arguments:?}");
}

fn new_dir(parent: &Path, name: &str) -> PathBuf {
    fs::create_dir(parent.join(name)).unwrap();
    parent.join(name).canonicalize().unwrap()
}

#[tokio::test]
async fn checkpoints_backups_and_restores_are_durable_before_they_count() {
    let dir = tempfile::tempdir().unwrap();
    let (root, trace) = (new_dir(dir.path(), "server"), dir.path().join("trace"));
    let (data, wal) = (root.join("var/lib/data"), root.join("other/disk/wal"));
    let flags = [
        format!("--wal-dir={}", wal.display()),
        format!("--archive-dir={}", root.join("old/archive").display()),
        format!("--snapshot-count={CHECKPOINT_AT}"),
        "--listen-peer-urls=https://127.0.0.1:0".into(),
        "--peer-auto-tls".into(),
    ];
    let server = Wrapped::start(&mut strace(&trace), &data, &dir.path().join("log"), &flags);
    fill(&server.endpoint).await;
    server.await_line("saved snapshot");

    // With no client writing, the last write to the log is the one that names the checkpoint.
    let sled = data.join("member/sled");
    let is_named = |calls: &[Call]| last_write(calls, &wal) > last_write(calls, &sled);
    wait_until(|| is_named(&calls(&trace)));
    let calls = calls(&trace);
    for part in ["db", "blobs", "conf", "extents"] {
        assert!(last_write(&calls, &sled.join(part)).is_some(), "{part}");
    }
    assert!(last_write(&calls, &data.join("fixtures")).is_some());
    let (db, mut unsynced) = (sled.join("db"), Unsynced::below(&root));
    for call in &calls[..last_write(&calls, &wal).unwrap()] {
        unsynced.apply(call);
        assert!(unsynced.bytes(&db) <= SEGMENT_BYTES, "{call:?}");
    }
    assert_eq!(unsynced.within(&root), NOTHING);

    let backups = new_dir(dir.path(), "backups");
    let backup = backups.join("backup.db").display().to_string();
    let save = ["--endpoints", &server.endpoint, "snapshot", "save", &backup];
    check_tool(&backups, "etcdctl", &save);
    drop(server);

    for (name, source) in [
        ("of-backup", backup),
        ("of-member", data.display().to_string()),
    ] {
        let root = new_dir(dir.path(), name);
        let data = format!("--data-dir={}", root.join("a/b/data").display());
        let wal = format!("--wal-dir={}", root.join("c/d/wal").display());
        let restore = [
            "snapshot",
            "restore",
            &source,
            "--skip-hash-check",
            &data,
            &wal,
        ];
        check_tool(&root, "etcdutl", &restore);
    }
}
