//! Go's etcd, started by mistake on Pintle's data directory.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use harness::{Options, Server, peers};
use tempfile::TempDir;

use super::{checkpointed, has_its_data, serves};
use crate::client::Client;
use crate::start::{failed_start_of, failed_start_on, flags};

/// Checks that a restore from `source` gives the data of [`checkpointed`].
pub(super) async fn restores(source: &Path) {
    let dir = TempDir::with_prefix("pintle-days-").unwrap();
    let restored = restore(source, &dir.path().join("data"));
    assert!(restored.status.success(), "{restored:?}");
    let mut options = Options::new(harness::binary("etcd").unwrap());
    options.dir = Some(dir.path().to_path_buf());
    has_its_data(&Server::start_with(options).unwrap()).await;
}

fn restore(source: &Path, target: &Path) -> Output {
    let (source, target) = (source.to_str().unwrap(), target.to_str().unwrap());
    etcdutl(&[
        "snapshot",
        "restore",
        source,
        "--skip-hash-check",
        "--data-dir",
        target,
    ])
}

fn etcdutl(arguments: &[&str]) -> Output {
    let mut command = Command::new(harness::binary("etcdutl").unwrap());
    harness::output(command.args(arguments), Duration::from_secs(60)).unwrap()
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn the_empty_database_of_a_failed_start_is_ignored() {
        let mut server = checkpointed(Options::new(harness::binary("etcd").unwrap())).await;
        let data = server.data_dir();
        let database = data.join("member/snap/db");
        for etcd in [peers::etcd(), peers::etcd_of_api_2()] {
            let failed = failed_start_of(Command::new(etcd.unwrap()).args(flags(&data)));
            assert!(database.exists(), "{failed:#?}");
            let defrag = etcdutl(&["defrag", "--data-dir", data.to_str().unwrap()]);
            assert!(defrag.status.success(), "{defrag:?}");
            restores(&data).await;
            restores(&database).await;
            server.restart().unwrap();
            has_its_data(&server).await;
            server.stop().unwrap();
            fs::remove_file(&database).unwrap();
        }
    }

    /// With the WAL elsewhere etcd finds no member, and starts a new one.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn data_that_etcd_wrote_beside_ours_are_refused_until_they_are_moved() {
        let dir = TempDir::with_prefix("pintle-days-").unwrap();
        let wal = format!("--wal-dir={}", dir.path().join("wal").display());
        let mut options = Options::new(harness::binary("etcd").unwrap()).flags([wal]);
        options.dir = Some(dir.path().to_path_buf());
        let mut server = checkpointed(options).await;
        let mut options = Options::new(peers::etcd().unwrap());
        options.dir = Some(dir.path().to_path_buf());
        let mut etcd = Server::start_with(options).unwrap();
        serves(
            &mut Client::connect(&etcd.client_url()).await.unwrap(),
            "theirs",
        )
        .await;
        etcd.stop().unwrap();
        let data = server.data_dir();
        for theirs in ["wal", "snap"] {
            let restore = restore(&data, &dir.path().join("restored"));
            let restore = String::from_utf8(restore.stderr).unwrap();
            for error in [failed_start_on(&data).error(), restore] {
                assert!(error.contains("holds the data of another etcd"), "{error}");
                assert!(error.contains("move its `member/snap`"), "{error}");
            }
            fs::remove_dir_all(data.join("member").join(theirs)).unwrap();
        }
        let defrag = etcdutl(&["defrag", "--data-dir", data.to_str().unwrap()]);
        assert!(defrag.status.success(), "{defrag:?}");
        server.restart().unwrap();
        has_its_data(&server).await;
    }
}
