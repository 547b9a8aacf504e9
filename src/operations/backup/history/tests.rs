use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use jiff::Timestamp;
use prost::Message;
use store::apply::Identity;
use store::archive::{Entry, Head};

use super::{ARCHIVE, Archive, merge, spans};
use crate::operations::backup::directory::Local;
use crate::operations::backup::file::tests::manifest;
use crate::operations::backup::name::store_id;

const CLUSTER: u64 = 7;

/// Writes an archive file. Entry N was applied at second N.
fn write(data_dir: &Path, runs: &[RangeInclusive<u64>]) {
    let identity = Some(Identity {
        cluster_id: CLUSTER,
        ..Identity::default()
    });
    let mut payloads = vec![
        Head {
            format: 1,
            identity,
        }
        .encode_to_vec(),
    ];
    for index in runs.iter().cloned().flatten() {
        let mut entry = Entry::default();
        (entry.index, entry.time) = (index, i64::try_from(index).unwrap() * 1000);
        payloads.push(entry.encode_to_vec());
    }
    let mut bytes = Vec::new();
    for payload in payloads {
        bytes.extend(u32::try_from(payload.len()).unwrap().to_le_bytes());
        bytes.extend(crc32c::crc32c(&payload).to_le_bytes());
        bytes.extend(payload);
    }
    fs::create_dir_all(data_dir.join(ARCHIVE)).unwrap();
    let name = format!("{:016x}-{:016x}.archive", runs[0].start(), 1);
    fs::write(data_dir.join(ARCHIVE).join(name), bytes).unwrap();
}

fn snapshot(index: u64, second: i64, cluster: u64) -> Local {
    let mut manifest = manifest();
    (manifest.store.raft_index, manifest.store.cluster_id) = (index, store_id(cluster));
    manifest.created = Timestamp::from_second(second).unwrap();
    Local {
        path: "unused".into(),
        manifest,
    }
}

#[test]
fn a_span_reaches_from_a_snapshot_of_the_same_history_to_the_next_gap() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path();
    write(data_dir, &[10..=19]);
    write(data_dir, &[20..=29, 40..=49]);
    write(data_dir, &[60..=69]);
    fs::write(
        data_dir
            .join(ARCHIVE)
            .join(format!("{:016x}-1.archive", 70)),
        "",
    )
    .unwrap();
    let snapshots = [
        snapshot(5, 5, CLUSTER),
        snapshot(12, 12, CLUSTER),
        snapshot(25, 25, CLUSTER),
        snapshot(35, 35, CLUSTER),
        snapshot(41, 41, CLUSTER + 1),
        snapshot(42, 1, CLUSTER),
        snapshot(65, 65, CLUSTER),
    ];
    let times = merge(&spans(data_dir, &snapshots).unwrap());
    let seconds: Vec<_> = times
        .iter()
        .map(|it| (it.from.as_second(), it.to.as_second()))
        .collect();
    assert_eq!(seconds, [(12, 29), (65, 69)]);

    let archive = Archive::of(data_dir);
    for (index, last) in [
        (12, None),
        (55, None),
        (60, Some(69)),
        (69, Some(69)),
        (70, None),
    ] {
        assert_eq!(archive.continues_from(index).unwrap(), last, "{index}");
    }
    let continues = |second| archive.continues_from_snapshot(&snapshot(65, second, CLUSTER));
    assert_eq!(continues(65).unwrap(), Some(69));
    assert_eq!(continues(64).unwrap(), None, "entry 65 was replayed later");
    let firsts = || Vec::from_iter(archive.files().unwrap().into_iter().map(|it| it.0));
    archive.prune(&snapshot(19, 19, CLUSTER), true).unwrap();
    assert_eq!(firsts(), [10, 20, 60]);
    archive.prune(&snapshot(25, 25, CLUSTER), false).unwrap();
    assert_eq!(firsts(), [20, 60]);
    let later = snapshot(99, Timestamp::now().as_second() + 60, CLUSTER);
    archive.prune(&later, true).unwrap();
    assert_eq!(firsts(), [60]);
    archive.prune(&later, false).unwrap();
    assert!(firsts().is_empty());
}
