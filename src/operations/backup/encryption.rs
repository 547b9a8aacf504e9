//! Encrypted snapshots: a whole snapshot file inside an [age](https://age-encryption.org/v1) file.
//!
//! The server has no private key, but lists and prunes its snapshots. So the age header has one more stanza, which
//! other programs skip: its arguments are the recipients, and its body is the manifest without the checksums.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{self, Read, Seek, Write};

pub(crate) use snapshots::encryption::{Error, read};
use snapshots::encryption::{Note, parse_recipient};

use super::file::Manifest;

const STANZA: &str = "pintle-snapshot";

/// The flags that turn encryption on or off.
#[derive(clap::Args, Clone, Debug, Default)]
#[group(id = "snapshot_encryption")]
pub(crate) struct Encryption {
    /// Encrypt snapshots to this age public key; repeat it for several, each of which can decrypt
    #[arg(long = "snapshot-recipient", value_name = "KEY", value_parser = parse_recipient)]
    keys: Vec<String>,
    /// Do not encrypt snapshots, and upload them anyway: whoever can read the bucket gets the cluster's keys
    #[arg(long, conflicts_with = "keys")]
    no_snapshot_encryption: bool,
}

impl Encryption {
    /// The keys to encrypt to, if either flag is given.
    pub(crate) fn recipients(&self) -> Option<&[String]> {
        if self.no_snapshot_encryption {
            return Some(&[]);
        }
        (!self.keys.is_empty()).then_some(self.keys.as_slice())
    }
}

/// What an encrypted snapshot shows without a key. It is not authenticated until the snapshot is decrypted.
pub(crate) struct Header {
    pub(crate) recipients: Vec<String>,
    pub(crate) manifest: Manifest,
}

/// Encrypts what `content` writes. Without recipients it is written as it is.
pub(crate) fn write(
    out: impl Write,
    header: &Header,
    content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    let public = Manifest {
        files: BTreeMap::new(),
        ..header.manifest.clone()
    };
    let note = Note {
        recipients: header.recipients.clone(),
        body: serde_json::to_vec(&public)?,
    };
    snapshots::encryption::write(out, STANZA, &note, content)
}

/// Reads the header of a snapshot, if it is encrypted, and rewinds it.
pub(super) fn header(input: impl Read + Seek) -> Result<Option<Header>, Error> {
    let Some(Note { recipients, body }) = snapshots::encryption::note(input, STANZA)? else {
        return Ok(None);
    };
    Ok(Some(Header {
        recipients,
        manifest: serde_json::from_slice(&body).map_err(|_| Error::Damaged)?,
    }))
}
