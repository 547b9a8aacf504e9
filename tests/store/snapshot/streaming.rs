//! A backup is sent while it is made, and its reader delays nothing else.

use std::fs;

use harness::{Server, binary, wait_until};

use super::client::Client;
use super::migration::save;
use super::{etcd_restored_from, status_by_etcdutl};

/// Writes 24 MiB, which is more than all buffers on the way to a client hold. Returns the revision.
fn overwrite(client: &mut Client, round: u8) -> i64 {
    let put = |key| client.put(&format!("key/{key}"), &vec![round + key; 1 << 20]);
    (0..24).map(put).max().unwrap()
}

/// The files that the server has open although they are deleted.
fn deleted_files(server: &Server) -> usize {
    let descriptors = fs::read_dir(format!("/proc/{}/fd", server.pid().unwrap())).unwrap();
    let files = descriptors.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    files
        .filter(|file| file.to_string_lossy().ends_with(" (deleted)"))
        .count()
}

#[test]
fn a_paused_reader_gets_its_view_after_compactions_and_checkpoints() {
    let flags = ["--snapshot-count=30", "--snapshot-catchup-entries=1"];
    let server = Server::start(binary("etcd").unwrap(), &flags).unwrap();
    let connect = || Client::connect(&server.client_url());
    let mut client = connect();
    overwrite(&mut client, 0);
    overwrite(&mut client, 1);
    wait_until(|| server.log().contains("saved snapshot"));
    let expected = client.hash();
    let mut paused = connect().snapshot().peekable();
    let mut vanishing = connect().snapshot();
    assert!(paused.peek().is_some() && vanishing.next().is_some());
    assert_eq!(deleted_files(&server), 0, "a backup has no temporary file");

    let revision = overwrite(&mut client, 2);
    client.compact(revision);
    let checkpoints = || server.log().matches("saved snapshot").count();
    let before = checkpoints();
    let first_segment = server.data_dir().join("member/wal/0000000000000000.wal");
    wait_until(|| {
        for _ in 0..30 {
            client.put("small", b"write");
        }
        checkpoints() > before + 2 && !first_segment.exists()
    });

    let messages: Vec<_> = paused.collect();
    let (digest, database) = messages.split_last().unwrap();
    let mut remaining: usize = database.iter().map(|message| message.blob.len()).sum();
    let mut bytes = Vec::new();
    for message in database {
        remaining -= message.blob.len();
        assert_eq!(message.remaining_bytes, remaining as u64);
        bytes.extend_from_slice(&message.blob);
    }
    bytes.extend_from_slice(&digest.blob);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup.db");
    fs::write(&file, bytes).unwrap();
    let theirs = etcd_restored_from(&file, directory.path());
    assert_eq!(Client::connect(&theirs.client_url()).hash(), expected);

    drop(vanishing);
    wait_until(|| deleted_files(&server) == 0);
}

/// With one page to a leaf, a third of this backup would be padding.
#[test]
fn leaves_that_span_pages_save_space_and_etcd_can_change_them() {
    let server = Server::start(binary("etcd").unwrap(), &[]).unwrap();
    let mut ours = Client::connect(&server.client_url());
    for key in 0..200 {
        ours.put_pair(&format!("kept/{key}"), "replaced", &[7; 1400]);
    }
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup.db");
    save(&server, &file);
    assert!(fs::metadata(&file).unwrap().len() < 400 * 1400 * 115 / 100);

    let restored = etcd_restored_from(&file, directory.path());
    let mut theirs = Client::connect(&restored.client_url());
    for client in [&mut ours, &mut theirs] {
        let revision = client.put("later", b"write");
        client.compact(revision);
    }
    assert_eq!(theirs.contents(), ours.contents());
    save(&restored, &file);
    assert_eq!(status_by_etcdutl(&file)["totalKey"], 202);
}
