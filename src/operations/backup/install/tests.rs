use std::fs::{self, File};
use std::path::Path;
use std::time::SystemTime;

use jiff::Timestamp;
use store::snapshot::{Description, Digest, Import};

use super::{Installer, bump};
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::lifecycle::{Lifecycle, State};
use crate::state::data_dir::replacement::{PARTIAL, READY, resume};
use crate::state::data_dir::{MEMBER, membership};

fn new_cluster(data_dir: &Path) -> ClusterFiles {
    pki::ensure(
        &data_dir.join("pki"),
        &pki::Names::default(),
        SystemTime::now(),
    )
    .unwrap();
    fs::create_dir_all(data_dir.join(MEMBER)).unwrap();
    fs::write(data_dir.join(MEMBER).join("old"), "").unwrap();
    fs::write(data_dir.join(membership::NAME), "{}").unwrap();
    ClusterFiles::read(data_dir).unwrap()
}

fn empty_database(dir: &Path) -> Import {
    let path = dir.join("empty.db");
    let file = File::create(&path).unwrap();
    store::snapshot::export(&Description::default(), file, |_| anyhow::Ok(())).unwrap();
    Import::open(&path, Digest::Ignored).unwrap()
}

#[test]
fn a_committed_restore_is_finished_wherever_it_was_interrupted() {
    let source = tempfile::tempdir().unwrap();
    let (files, database) = (new_cluster(source.path()), empty_database(source.path()));
    for obstacle in ["", "pki/ca.crt.new", "store", "pki/etcd/ca.key.new"] {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = dir.path();
        let old = new_cluster(data_dir);
        let mut installer = Installer::begin(data_dir).unwrap();
        let replaced = installer
            .commit(&database, files.clone(), &|_: &[u8]| false)
            .unwrap();
        drop(installer);
        match obstacle {
            "" => {}
            // Between the two renames.
            "store" => {
                fs::create_dir_all(replaced.join("store")).unwrap();
                fs::rename(data_dir.join(MEMBER), replaced.join(MEMBER)).unwrap();
            }
            // While the old files are copied, and while the new ones are written.
            _ => {
                let base = if obstacle.contains("etcd") {
                    data_dir
                } else {
                    &replaced
                };
                fs::create_dir_all(base.join(obstacle)).unwrap();
                resume(data_dir).unwrap_err();
                fs::remove_dir(base.join(obstacle)).unwrap();
            }
        }
        let state = || Lifecycle::read(data_dir).unwrap().state();
        assert_eq!(state(), State::Restoring);
        resume(data_dir).unwrap();
        assert_eq!(state(), State::Server);
        assert!(ClusterFiles::read(data_dir).unwrap() == files, "{obstacle}");
        assert!(ClusterFiles::read(&replaced).unwrap() == old, "{obstacle}");
        assert!(data_dir.join(MEMBER).join("wal").exists());
        assert!(replaced.join(MEMBER).join("old").exists());
        assert!(replaced.join(membership::NAME).exists());
        for gone in [membership::NAME, READY, PARTIAL] {
            assert!(!data_dir.join(gone).exists(), "{gone}");
        }
    }
}

#[test]
fn an_uncommitted_restore_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path();
    let old = new_cluster(data_dir);
    fs::create_dir_all(data_dir.join(PARTIAL).join(MEMBER)).unwrap();
    resume(data_dir).unwrap();
    assert!(!data_dir.join(PARTIAL).exists() && data_dir.join(MEMBER).join("old").exists());

    let swap = |name| {
        old.get(if name == "ca.key" { "sa.key" } else { name })
            .unwrap()
    };
    let files = old
        .iter()
        .map(|(name, _)| (name.to_owned(), swap(name).to_owned()));
    let installer = Installer::begin(&data_dir.join("new/data")).unwrap();
    let error = installer.install(&empty_database(data_dir), files.collect(), &|_: &[u8]| {
        false
    });
    let error = error.unwrap_err().to_string();
    assert!(
        error.ends_with("used: ca.key: private key does not match the certificate"),
        "{error}"
    );
    assert!(!data_dir.join("new").exists());
}

#[test]
fn a_later_restore_starts_at_a_later_revision() {
    let restored = |revision: i64, second| {
        revision + i64::try_from(bump(revision, Timestamp::from_second(second).unwrap())).unwrap()
    };
    let first = restored(500, 1_800_000_000);
    assert!(restored(20, 1_800_000_060) > first + 1_000_000);
    // A machine whose clock is not set.
    assert!(restored(first, 0) > first + 1_000_000);
}
