//! Snapshot files. The first byte of an input selects how much the target adds, so that checksums stop no mutation:
//!
//! ```text
//! 0   the file as it is
//! 1   a tar archive; the target corrects the checksums of its headers and compresses it
//! 2   a manifest, then the name and the content of each entry, separated by NUL; the target builds the archive, and
//!     replaces `$FILES` in the manifest with the entries' checksums
//! ```

// With a path attribute, rustfmt would look for the modules' tests in the wrong directory.
#[rustfmt::skip]
#[path = "../../../src/operations/backup/file.rs"]
mod file;

use snapshots::name;

use std::io::{self, Cursor};

use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::Target;
use crate::archive::{BLOCK, gzip, pad, set_checksum};

pub(crate) const TARGET: Target = Target { seeds, run };

const MANIFEST: &str = r#"{"format":1,"created":"2026-01-02T03:04:05Z","kind":"manual","cluster":"0123456789ab","server":"a","version":"0.1.0","store":{"clusterId":"1","memberId":"2","raftIndex":3},"files":$FILES}"#;
const ENTRIES: &str = "pki/ca.crt pki/ca.key pki/etcd/ca.crt pki/etcd/ca.key pki/front-proxy-ca.crt \
    pki/front-proxy-ca.key pki/sa.key pki/addons store.db";

fn seeds() -> Vec<Vec<u8>> {
    // Most entries are empty, so that the archive stays below the size limit of an input.
    let entries = ENTRIES.split(' ').map(|name| format!("\0{name}\0"));
    let parts = (MANIFEST.to_owned() + &entries.collect::<String>() + "data").into_bytes();
    let archive = archive_of(&parts);
    let whole = gzip(&archive);
    file::read(&*whole, &mut io::sink()).expect("the seed is a valid snapshot");
    let seeds = [whole, archive, parts].into_iter().zip(0..);
    seeds
        .map(|(bytes, form)| [vec![form], bytes].concat())
        .collect()
}

fn run(input: &[u8]) {
    let Some((form, bytes)) = input.split_first() else {
        return;
    };
    let whole = match form % 3 {
        0 => bytes.to_vec(),
        1 => gzip(&with_checksums(bytes)),
        _ => gzip(&archive_of(bytes)),
    };
    let listed = file::manifest(&*whole).ok();
    if let Some(manifest) = &listed {
        name::Name::parse(&manifest.name().to_string());
    }
    let mut store = Vec::new();
    let Ok((mut manifest, files)) = file::read(&*whole, &mut store) else {
        return;
    };
    assert_eq!(listed.as_ref(), Some(&manifest));
    let (mut written, mut store_again) = (Vec::new(), Vec::new());
    file::write(&mut written, &mut manifest, &files, Cursor::new(&store))
        .expect("an accepted snapshot can be written");
    let again = file::read(&*written, &mut store_again).expect("a written snapshot can be read");
    assert!(
        again == (manifest, files) && store_again == store,
        "a snapshot changes when written"
    );
}

fn with_checksums(archive: &[u8]) -> Vec<u8> {
    let mut archive = archive.to_vec();
    let blocks = archive.as_chunks_mut::<BLOCK>().0.iter_mut();
    blocks
        .filter(|block| block[257..].starts_with(b"ustar"))
        .for_each(set_checksum);
    archive
}

fn archive_of(parts: &[u8]) -> Vec<u8> {
    let mut parts = parts.split(|byte| *byte == 0);
    let manifest = String::from_utf8_lossy(parts.next().unwrap_or_default());
    let entries = Vec::from_iter(std::iter::from_fn(|| parts.next().zip(parts.next())));
    let files = entries.iter().map(|(name, content)| {
        let sha256 = format!("{:x}", Sha256::digest(content));
        let checksum = json!({"size": content.len(), "sha256": sha256});
        (String::from_utf8_lossy(name), checksum)
    });
    let manifest = manifest.replacen(
        "$FILES",
        &serde_json::Value::from_iter(files).to_string(),
        1,
    );
    let mut archive = Vec::new();
    for (name, content) in [(&b"manifest.json"[..], manifest.as_bytes())]
        .into_iter()
        .chain(entries)
    {
        let mut header = crate::archive::header(name, content.len());
        set_checksum(&mut header);
        archive.extend([&header[..], content].concat());
        pad(&mut archive);
    }
    archive
}
