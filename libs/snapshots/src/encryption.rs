//! A whole snapshot inside an [age](https://age-encryption.org/v1) file.

use std::cell::RefCell;
use std::collections::HashSet;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, Write};
use std::path::{Path, PathBuf};

use age::{DecryptError, Decryptor, EncryptError, Encryptor, IdentityFile, x25519};
use age_core::format::{FileKey, Stanza};

const MAGIC: &[u8] = b"age-encryption.org/";
const HEADER_BYTES_MAX: u64 = 1 << 20;

/// Why a snapshot cannot be encrypted or decrypted.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe them")]
pub enum Error {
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

impl From<DecryptError> for Error {
    fn from(error: DecryptError) -> Self {
        match error {
            DecryptError::Io(error) if error.raw_os_error().is_some() => Self::Io(error),
            _ => Self::Damaged,
        }
    }
}

/// Checks a public key, and returns its usual spelling.
pub fn parse_recipient(text: &str) -> Result<String, Error> {
    Ok(recipient(text)?.to_string())
}

/// Returns the public key of an identity file, which it creates if it is missing.
pub fn ensure_identity(path: &Path) -> io::Result<String> {
    if !path.exists() {
        let secret = x25519::Identity::generate().to_string();
        osutil::fs::write_private(
            path,
            age::secrecy::ExposeSecret::expose_secret(&secret).as_bytes(),
        )?;
    }
    let identity: x25519::Identity = std::fs::read_to_string(path)?
        .parse()
        .map_err(io::Error::other)?;
    Ok(identity.to_public().to_string())
}

fn recipient(text: &str) -> Result<x25519::Recipient, Error> {
    text.parse().map_err(|_| Error::Recipient)
}

/// What an encrypted snapshot shows without a key, in a stanza that other programs skip. It is not authenticated.
pub struct Note {
    /// The keys that it is encrypted to.
    pub recipients: Vec<String>,
    /// Anything else.
    pub body: Vec<u8>,
}

/// Encrypts what `content` writes to the note's recipients. Without any, it is written as it is.
pub fn write(
    mut out: impl Write,
    tag: &str,
    note: &Note,
    content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    let recipients = &note.recipients;
    if recipients.is_empty() {
        return content(&mut out);
    }
    let note = Tagged(tag, note);
    let keys = recipients.iter().map(|key| recipient(key));
    let keys: Vec<_> = keys.collect::<Result<_, _>>().map_err(io::Error::other)?;
    let keys = keys.iter().map(|key| key as &dyn age::Recipient);
    let encryptor = Encryptor::with_recipients(keys.chain([&note as _]));
    let mut stream = encryptor.map_err(io::Error::other)?.wrap_output(out)?;
    content(&mut stream)?;
    stream.finish()?.flush()
}

/// Whether this is an age file. The input is rewound.
pub fn is_encrypted(input: &mut (impl Read + Seek)) -> io::Result<bool> {
    let mut head = Vec::new();
    (input.by_ref().take(MAGIC.len() as u64)).read_to_end(&mut head)?;
    input.rewind()?;
    Ok(head == MAGIC)
}

/// Decrypts a snapshot as it is read, if it is encrypted.
pub fn read<'a>(
    mut input: impl Read + Seek + 'a,
    identity: Option<&Path>,
) -> Result<Box<dyn Read + 'a>, Error> {
    if !is_encrypted(&mut input)? {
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
    let decryptor = Decryptor::new_buffered(BufReader::new(input))?;
    match decryptor.decrypt(keys.iter().map(|key| key.as_ref() as &dyn age::Identity)) {
        Ok(stream) => Ok(Box::new(stream)),
        Err(DecryptError::NoMatchingKeys) => Err(Error::WrongIdentity(path.to_owned())),
        Err(error) => Err(error.into()),
    }
}

/// Reads the note of a snapshot, if it is encrypted, and rewinds it.
pub fn note(mut input: impl Read + Seek, tag: &str) -> Result<Option<Note>, Error> {
    if !is_encrypted(&mut input)? {
        return Ok(None);
    }
    let limited = BufReader::new(input.by_ref().take(HEADER_BYTES_MAX));
    let decryptor = Decryptor::new_buffered(limited)?;
    let collector = Collector::default();
    // It has no key, so this fails after it has seen every stanza.
    let _ = decryptor.decrypt([&collector as _].into_iter());
    input.rewind()?;
    let ours = collector
        .0
        .into_inner()
        .into_iter()
        .find(|it| it.tag == tag);
    let Stanza { args, body, .. } = ours.ok_or(Error::NoManifest)?;
    Ok(Some(Note {
        recipients: args,
        body,
    }))
}

struct Tagged<'a>(&'a str, &'a Note);

impl age::Recipient for Tagged<'_> {
    fn wrap_file_key(&self, _: &FileKey) -> Result<(Vec<Stanza>, HashSet<String>), EncryptError> {
        let stanza = Stanza {
            tag: self.0.to_owned(),
            args: self.1.recipients.clone(),
            body: self.1.body.clone(),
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
