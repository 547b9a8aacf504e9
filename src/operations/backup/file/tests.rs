use std::io::{Cursor, Read as _, Write as _};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

use super::{FORMAT, Manifest, Position, read, write};
use crate::operations::backup::name::Kind;
use crate::state::data_dir::cluster_files::ClusterFiles;

const DATABASE: &[u8] = b"the database";

pub(in crate::operations::backup) fn manifest() -> Manifest {
    Manifest {
        format: FORMAT,
        created: "2026-01-02T15:04:05Z".parse().unwrap(),
        kind: Kind::Manual,
        cluster: "c".into(),
        server: "host".into(),
        version: "1".into(),
        store: Position {
            cluster_id: "1".into(),
            member_id: "2".into(),
            raft_index: 3,
        },
        standing: Default::default(),
        files: Default::default(),
    }
}

fn files(extra: &[&str]) -> ClusterFiles {
    let names =
        "ca.crt ca.key etcd/ca.crt etcd/ca.key front-proxy-ca.crt front-proxy-ca.key sa.key";
    let names = names.split(' ').chain(extra.iter().copied());
    names
        .map(|name| (name.to_owned(), format!("<{name}>")))
        .collect()
}

fn snapshot(mut manifest: Manifest, extra: &[&str]) -> Vec<u8> {
    let mut bytes = Vec::new();
    write(
        &mut bytes,
        &mut manifest,
        &files(extra),
        Cursor::new(DATABASE),
    )
    .unwrap();
    bytes
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn error(bytes: &[u8]) -> String {
    format!("{:#}", read(bytes, &mut Vec::new()).err().unwrap())
}

#[test]
fn every_truncation_and_every_change_of_the_content_is_detected() {
    let bytes = snapshot(manifest(), &[]);
    let (mut database, expected) = (Vec::new(), super::manifest(&bytes[..]).unwrap());
    assert!(read(&bytes[..], &mut database).unwrap() == (expected.clone(), files(&[])));
    assert_eq!(database, DATABASE);
    for length in 2..bytes.len() {
        assert!(error(&bytes[..length]).contains("truncated"), "{length}");
    }
    for at in 0..bytes.len() {
        let (mut changed, mut database) = (bytes.clone(), Vec::new());
        changed[at] ^= 4;
        // The gzip header has fields without meaning.
        if let Ok(found) = read(&changed[..], &mut database) {
            assert!(
                found == (expected.clone(), files(&[])) && database == DATABASE,
                "{at}"
            );
        }
    }
}

#[test]
fn each_unusable_file_has_its_message() {
    let mut tar = Vec::new();
    GzDecoder::new(&snapshot(manifest(), &[])[..])
        .read_to_end(&mut tar)
        .unwrap();
    let at = tar
        .windows(DATABASE.len())
        .position(|it| it == DATABASE)
        .unwrap();
    let without_store = gzip(&tar[..at - 512]);
    tar[at] ^= 1;
    let newer = Manifest {
        format: FORMAT + 1,
        ..manifest()
    };
    for (bytes, expected) in [
        (Vec::new(), "it is empty"),
        (b"some text".to_vec(), "not a Pintle snapshot"),
        (gzip(&[b'x'; 2000]), "not a Pintle snapshot"),
        (
            [&[0; 16][..], &[0xed, 0xda, 0x0c, 0xed, 2]].concat(),
            "an etcd snapshot",
        ),
        (gzip(&tar), "store.db has the wrong checksum"),
        (without_store, "store.db is missing"),
        (snapshot(newer, &[]), "format version 2"),
        (snapshot(manifest(), &["other"]), "\"other\" is unknown"),
    ] {
        assert!(error(&bytes).contains(expected), "{}", error(&bytes));
    }
}
