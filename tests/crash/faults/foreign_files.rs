//! Foreign entries in the data directory: ignored with one warning, or refused with cause and remedy, and never removed.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::{Path, PathBuf};

use harness::Options;
use rustix::fs::{CWD, Mode, mkfifoat};

use super::other_etcd::restores;
use super::{checkpointed, has_its_data};
use crate::start::failed_start_on;

const TEXT: &str = "not the store's";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn foreign_entries_are_ignored_with_one_warning_each() {
    let mut server = checkpointed(Options::new(harness::binary("etcd").unwrap())).await;
    let data = server.data_dir();
    let mut files = Vec::from(
        [
            "member/removed-notes",
            "member/sled-1",
            "member/wal/0000000000000000.wal~",
            "member/wal/copy-of-0000000000000000.wal",
            "member/sled/db.bak",
            "member/sled/report.generating",
        ]
        .map(PathBuf::from),
    );
    let mut others = Vec::new();
    for dir in [
        "",
        "member",
        "member/wal",
        "member/sled",
        "member/sled/blobs",
        "member/sled-0000000000000001",
        "member/incoming",
        "member/removed-sled",
    ] {
        let [file, directory, fifo] =
            [".DS_Store", "lost+found", "fifo"].map(|name| Path::new(dir).join(name));
        fs::create_dir_all(data.join(&directory)).unwrap();
        mkfifoat(CWD, data.join(&fifo), Mode::RWXU).unwrap();
        files.push(file);
        others.extend([directory, fifo]);
    }
    for file in &files {
        fs::write(data.join(file), TEXT).unwrap();
    }

    server.restart().unwrap();
    has_its_data(&server).await;
    server.stop().unwrap();
    let log = server.log();
    let warnings = log.matches("found invalid file").count();
    assert_eq!(warnings, files.len() + others.len(), "{log}");
    for path in files.iter().chain(&others) {
        let field = format!("\"filename\":\"{}\"", path.display());
        assert_eq!(log.matches(&field).count(), 1, "{path:?}: {log}");
        assert!(data.join(path).exists(), "{path:?} was removed");
    }
    for file in &files {
        assert_eq!(fs::read_to_string(data.join(file)).unwrap(), TEXT);
    }
    restores(&data).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_that_is_in_the_way_stops_the_start_and_changes_nothing() {
    type Make = fn(&Path);
    let file: Make = |path| fs::write(path, TEXT).unwrap();
    let empty: Make = |path| fs::write(path, "").unwrap();
    let directory: Make = |path| fs::create_dir(path).unwrap();
    let link: Make = |path| symlink("nowhere", path).unwrap();
    let cases: &[(&[u8], Make)] = &[
        (b"incoming", file),
        (b"removed-sled", file),
        (b"sled-0000000000000001", file),
        (b"sled-0000000000000001", link),
        (b"wal-dir", file),
        (b"wal-dir", directory),
        (b"wal/0000000000000002.wal", file),
        (b"wal/0000000000000002.wal", empty),
        (b"wal/0000000000000002.wal", directory),
        (b"wal/00000000000000ff.wal", file),
        (b"sled/snap.bak", file),
        (b"sled/snap.0000000000000001", file),
        (b"sled/snap.00000000FFFFFFFF", file),
        (b"sled/blobs/1", file),
        (b"sled/blobs/20240101000000", file),
        (b"sled/blobs/20240101000000", directory),
        (b"sled/blobs/caf\xe9", file),
    ];
    let mut server = checkpointed(Options::new(harness::binary("etcd").unwrap())).await;
    // From its second opening on, the checkpoint has a page table.
    server.restart().unwrap();
    server.stop().unwrap();
    let data = server.data_dir();
    for (name, make) in cases {
        let path = data.join("member").join(OsStr::from_bytes(name));
        make(&path);
        let before = stamps(&data);
        let error = failed_start_on(&data).error();
        assert!(
            error.contains(&*path.to_string_lossy()),
            "{path:?}: {error}"
        );
        assert!(error.contains("move "), "{path:?}: {error}");
        assert_eq!(stamps(&data), before, "{path:?}");
        fs::remove_file(&path)
            .or_else(|_| fs::remove_dir(&path))
            .unwrap();
    }
    server.restart().unwrap();
    has_its_data(&server).await;
}

/// Every entry below `dir` with the time of its last change.
fn stamps(dir: &Path) -> Vec<(PathBuf, i64, i64)> {
    let mut all = Vec::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let found = fs::symlink_metadata(&path).unwrap();
        if found.is_dir() {
            all.extend(stamps(&path));
        }
        all.push((path, found.ctime(), found.ctime_nsec()));
    }
    all.sort();
    all
}
