//! Encrypted snapshots: a whole snapshot file inside an [age](https://age-encryption.org/v1) file.
//!
//! The server has no private key, but lists and prunes its snapshots. So the age header has one more stanza, which
//! other programs skip: its arguments are the recipients, and its body is the manifest without the checksums.

#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::{BTreeMap, HashSet};
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, Write};
use std::path::{Path, PathBuf};

use age::{DecryptError, Decryptor, EncryptError, Encryptor, IdentityFile, x25519};
use age_core::format::{FileKey, Stanza};

use super::file::Manifest;

const MAGIC: &[u8] = b"age-encryption.org/";
const STANZA: &str = "pintle-snapshot";
const HEADER_BYTES_MAX: u64 = 1 << 20;

/// Why a snapshot cannot be encrypted or decrypted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("expected an age public key, age1..., as `age-keygen` prints it")]
    Recipient,
    #[error("it is encrypted: pass the file with its private key as --identity")]
    NoIdentity,
    #[error("failed to read the age identity file {}", path.display())]
    Identity { path: PathBuf, source: io::Error },
    #[error("it is not encrypted to any key in {}", .0.display())]
    WrongIdentity(PathBuf),
    #[error("it was encrypted by another program, so only a restore can read it")]
    NoManifest,
    #[error("it is damaged or truncated")]
    Damaged,
    #[error(transparent)]
    Io(#[from] io::Error),
}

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

fn parse_recipient(text: &str) -> Result<String, Error> {
    Ok(recipient(text)?.to_string())
}

fn recipient(text: &str) -> Result<x25519::Recipient, Error> {
    text.parse().map_err(|_| Error::Recipient)
}

/// Encrypts what `content` writes. Without recipients it is written as it is.
pub(crate) fn write(
    mut out: impl Write,
    header: &Header,
    content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    if header.recipients.is_empty() {
        return content(&mut out);
    }
    let keys = header.recipients.iter().map(|key| recipient(key));
    let keys: Vec<_> = keys.collect::<Result<_, _>>().map_err(io::Error::other)?;
    let keys = keys.iter().map(|key| key as &dyn age::Recipient);
    let encryptor = Encryptor::with_recipients(keys.chain([header as _]));
    let mut stream = encryptor.map_err(io::Error::other)?.wrap_output(out)?;
    content(&mut stream)?;
    stream.finish()?.flush()
}

/// Reads the header of a snapshot, if it is encrypted, and rewinds it.
pub(super) fn header(mut input: impl Read + Seek) -> Result<Option<Header>, Error> {
    let Some(stanzas) = stanzas(&mut input)? else {
        return Ok(None);
    };
    let ours = stanzas.into_iter().find(|stanza| stanza.tag == STANZA);
    let Stanza { args, body, .. } = ours.ok_or(Error::NoManifest)?;
    Ok(Some(Header {
        recipients: args,
        manifest: serde_json::from_slice(&body).map_err(|_| Error::Damaged)?,
    }))
}

/// Decrypts a snapshot as it is read, if it is encrypted.
pub(crate) fn read<'a>(
    mut input: impl Read + Seek + 'a,
    identity: Option<&Path>,
) -> Result<Box<dyn Read + 'a>, Error> {
    if stanzas(&mut input)?.is_none() {
        return Ok(Box::new(input));
    }
    let path = identity.ok_or(Error::NoIdentity)?;
    let keys = || {
        let file = IdentityFile::from_buffer(BufReader::new(File::open(path)?))?;
        file.into_identities().map_err(io::Error::other)
    };
    let keys = keys().map_err(|source| Error::Identity {
        path: path.to_owned(),
        source,
    })?;
    let decryptor = Decryptor::new_buffered(BufReader::new(input)).map_err(damaged)?;
    match decryptor.decrypt(keys.iter().map(|key| key.as_ref() as &dyn age::Identity)) {
        Ok(stream) => Ok(Box::new(stream)),
        Err(DecryptError::NoMatchingKeys) => Err(Error::WrongIdentity(path.to_owned())),
        Err(error) => Err(damaged(error)),
    }
}

/// The stanzas of an age file, or none of any other. The input is rewound.
fn stanzas(input: &mut (impl Read + Seek)) -> Result<Option<Vec<Stanza>>, Error> {
    let mut head = Vec::new();
    (input.by_ref().take(MAGIC.len() as u64)).read_to_end(&mut head)?;
    input.rewind()?;
    if head != MAGIC {
        return Ok(None);
    }
    let limited = BufReader::new(input.by_ref().take(HEADER_BYTES_MAX));
    let decryptor = Decryptor::new_buffered(limited).map_err(damaged)?;
    let collector = Collector::default();
    // It has no key, so this fails after it has seen every stanza.
    let _ = decryptor.decrypt([&collector as _].into_iter());
    input.rewind()?;
    Ok(Some(collector.0.into_inner()))
}

fn damaged(error: DecryptError) -> Error {
    match error {
        DecryptError::Io(error) if error.raw_os_error().is_some() => Error::Io(error),
        _ => Error::Damaged,
    }
}

impl age::Recipient for Header {
    fn wrap_file_key(&self, _: &FileKey) -> Result<(Vec<Stanza>, HashSet<String>), EncryptError> {
        let public = Manifest {
            files: BTreeMap::new(),
            ..self.manifest.clone()
        };
        let stanza = Stanza {
            tag: STANZA.to_owned(),
            args: self.recipients.clone(),
            body: serde_json::to_vec(&public).map_err(io::Error::from)?,
        };
        Ok((vec![stanza], HashSet::new()))
    }
}

/// An identity that only copies the stanzas it is offered, which the crate exposes in no other way.
#[derive(Default)]
struct Collector(RefCell<Vec<Stanza>>);

impl age::Identity for Collector {
    fn unwrap_stanza(&self, stanza: &Stanza) -> Option<Result<FileKey, DecryptError>> {
        self.0.borrow_mut().push(Stanza {
            tag: stanza.tag.clone(),
            args: stanza.args.clone(),
            body: stanza.body.clone(),
        });
        None
    }
}
