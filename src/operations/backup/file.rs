//! The snapshot file: a gzip-compressed tar archive, written and read as a stream.
//!
//! ```text
//! manifest.json   the format version, the origin, and the size and SHA-256 of every other entry; always first
//! pki/…           the cluster's files
//! store.db        the store's snapshot, in etcd's format
//! ```
//!
//! The manifest itself is covered by the gzip checksum.

#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeMap;
use std::io::{self, Read, Seek, Write};

use anyhow::{Context, anyhow, bail, ensure};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::name::{Kind, Name};
use crate::state::data_dir::cluster_files::ClusterFiles;

/// The format version that this release writes.
pub(super) const FORMAT: u64 = 1;
const MANIFEST: &str = "manifest.json";
const STORE: &str = "store.db";
/// The size limit of each entry that is held in memory, which is all but the store.
const TEXT_BYTES_MAX: u64 = 1 << 20;
const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
/// Follows the first page header of a bbolt database.
const BOLT_MAGIC: [u8; 4] = 0xED0C_DAED_u32.to_le_bytes();
const FOREIGN: &str = "it is not a Pintle snapshot";
const DAMAGED: &str = "it is damaged or truncated";

/// The description of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Manifest {
    pub(crate) format: u64,
    pub(crate) created: Timestamp,
    pub(crate) kind: Kind,
    /// See [`super::name::cluster_id`].
    pub(crate) cluster: String,
    /// The host name of the server.
    pub(crate) server: String,
    /// The version of Pintle.
    pub(super) version: String,
    pub(crate) store: Position,
    #[serde(flatten)]
    pub(crate) standing: Standing,
    pub(crate) files: BTreeMap<String, Checksum>,
}

/// How current a snapshot is. Those of releases up to 0.1.2 do not say.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Standing {
    /// The store's revision.
    pub(crate) revision: Option<i64>,
    /// The cluster's epoch.
    pub(crate) epoch: Option<u64>,
    /// Whether a quorum confirmed that it has every write from before it was begun.
    pub(crate) confirmed: Option<bool>,
    /// A digest of the cluster's keys.
    pub(crate) keys: Option<String>,
}

/// Where in the history of which store a snapshot was taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Position {
    pub(super) cluster_id: String,
    pub(crate) member_id: String,
    pub(super) raft_index: u64,
}

/// The size and digest of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checksum {
    size: u64,
    sha256: String,
}

impl Manifest {
    /// The standard name of the snapshot.
    pub(crate) fn name(&self) -> Name {
        Name {
            created: self.created,
            kind: self.kind,
            cluster: self.cluster.clone(),
            member: self.store.member_id.clone(),
        }
    }
}

/// Writes a snapshot, and fills in the checksums of its manifest.
pub(crate) fn write(
    out: impl Write,
    manifest: &mut Manifest,
    files: &ClusterFiles,
    mut store: impl Read + Seek,
) -> io::Result<()> {
    let stored = copy(&mut store, &mut io::sink())?;
    store.rewind()?;
    let store_bytes = stored.size;
    manifest.files = BTreeMap::from([(STORE.to_owned(), stored)]);
    for (name, text) in files.iter() {
        let checksum = copy(&mut text.as_bytes(), &mut io::sink())?;
        manifest.files.insert(format!("pki/{name}"), checksum);
    }
    let mut archive = tar::Builder::new(GzEncoder::new(out, Compression::fast()));
    let mut append = |name: &str, size: u64, content: &mut dyn Read| {
        let mut header = tar::Header::new_gnu();
        header.set_size(size);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(u64::try_from(manifest.created.as_second()).unwrap_or(0));
        archive.append_data(&mut header, name, content)
    };
    let json = serde_json::to_vec_pretty(&*manifest)?;
    append(MANIFEST, json.len() as u64, &mut json.as_slice())?;
    for (name, text) in files.iter() {
        let size = text.len() as u64;
        append(&format!("pki/{name}"), size, &mut text.as_bytes())?;
    }
    append(STORE, store_bytes, &mut store)?;
    archive.into_inner()?.finish()?.flush()
}

/// Reads only the manifest.
pub(crate) fn manifest(input: impl Read) -> anyhow::Result<Manifest> {
    first_entry(&mut open(input)?.entries()?.raw(true))
}

/// Reads and verifies a whole snapshot. The store's snapshot is copied to `store`, and is valid only on success.
pub(crate) fn read(
    input: impl Read,
    store: &mut dyn Write,
) -> anyhow::Result<(Manifest, ClusterFiles)> {
    let mut archive = open(input)?;
    // Otherwise the library would read an extended header whole, whatever its size. A snapshot has none.
    let mut entries = archive.entries()?.raw(true);
    let manifest = first_entry(&mut entries)?;
    let (mut missing, mut files) = (manifest.files.clone(), Vec::new());
    for entry in entries {
        let entry = entry.map_err(damaged)?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let Some(expected) = missing.remove(&name) else {
            bail!("{DAMAGED}: it has an entry that the manifest does not list");
        };
        let found = match name.strip_prefix("pki/") {
            Some(name) => {
                let mut text = Vec::new();
                let found = copy(&mut entry.take(TEXT_BYTES_MAX), &mut text);
                files.push((name.to_owned(), String::from_utf8_lossy(&text).into_owned()));
                found
            }
            None if name == STORE => copy(&mut entry.take(expected.size.saturating_add(1)), store),
            None => bail!("its entry {name:?} is unknown to this version of Pintle"),
        };
        let is_intact = found.map_err(damaged)? == expected;
        ensure!(is_intact, "{DAMAGED}: {name} has the wrong checksum");
    }
    if let Some(name) = missing.keys().next() {
        bail!("{DAMAGED}: {name} is missing");
    }
    let has_store = manifest.files.contains_key(STORE);
    ensure!(has_store, "{DAMAGED}: {STORE} is missing");
    // The gzip checksum is verified at the end of the stream.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(damaged)?;
    let files: ClusterFiles = files.into_iter().collect();
    files.check()?;
    Ok((manifest, files))
}

fn open<R: Read>(mut input: R) -> anyhow::Result<tar::Archive<impl Read + use<R>>> {
    let mut head = Vec::new();
    input.by_ref().take(20).read_to_end(&mut head)?;
    ensure!(!head.is_empty(), "it is empty");
    ensure!(
        head.get(16..) != Some(&BOLT_MAGIC[..]),
        "it is an etcd snapshot, which lacks the cluster's CAs and keys: use `pintle import` with the cluster's PKI \
         directory"
    );
    ensure!(head.starts_with(GZIP_MAGIC), FOREIGN);
    let whole = io::Cursor::new(head).chain(input);
    Ok(tar::Archive::new(GzDecoder::new(whole)))
}

fn first_entry(entries: &mut tar::Entries<'_, impl Read>) -> anyhow::Result<Manifest> {
    let entry = entries.next().context(FOREIGN)?;
    let entry = entry.map_err(|error| match error.kind() {
        // The decoder succeeded, but its output is no tar archive.
        io::ErrorKind::Other => anyhow!(FOREIGN),
        _ => damaged(error),
    })?;
    ensure!(*entry.path_bytes() == *MANIFEST.as_bytes(), FOREIGN);
    let mut json = Vec::new();
    let read = entry.take(TEXT_BYTES_MAX).read_to_end(&mut json);
    read.map_err(damaged)?;
    let invalid = |_| anyhow!("{DAMAGED}: its manifest is invalid");
    let value: serde_json::Value = serde_json::from_slice(&json).map_err(invalid)?;
    let format = value["format"].as_u64().context(FOREIGN)?;
    ensure!(
        format <= FORMAT,
        "it has format version {format}, and this version of Pintle reads up to {FORMAT}: use a newer one"
    );
    serde_json::from_value(value).map_err(invalid)
}

/// Distinguishes errors of the content from those of the operating system, such as a full disk.
fn damaged(error: io::Error) -> anyhow::Error {
    match error.raw_os_error() {
        Some(_) => error.into(),
        None => anyhow!(DAMAGED),
    }
}

fn copy(from: &mut dyn Read, to: &mut dyn Write) -> io::Result<Checksum> {
    let (mut digest, mut size) = (Sha256::new(), 0);
    let mut buffer = vec![0; 256 << 10];
    loop {
        let count = from.read(&mut buffer)?;
        if count == 0 {
            let sha256 = format!("{:x}", digest.finalize());
            return Ok(Checksum { size, sha256 });
        }
        digest.update(&buffer[..count]);
        to.write_all(&buffer[..count])?;
        size += count as u64;
    }
}
