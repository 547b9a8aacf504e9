//! SHA-256 content digests: parsing, and hashing content while it is read in order to verify it.
//!
//! Hashing is the largest cost of a pull. `ring` has assembly also for the processors on which `sha2` has none.

#[cfg(test)]
mod tests;

use std::fmt;
use std::io::{self, Read};

use ring::digest::{Context, SHA256, digest};
use serde::{Deserialize, Serialize};

/// Always `sha256:` and 64 lower-case hex digits, so it is safe as a file name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Digest(Box<str>);

const PREFIX: &str = "sha256:";

impl Digest {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let hex = text.strip_prefix(PREFIX)?;
        is_hex(hex).then(|| Self(text.into()))
    }

    /// The digest of these bytes.
    pub(crate) fn of(bytes: &[u8]) -> Self {
        Self::from_hash(digest(&SHA256, bytes).as_ref())
    }

    fn from_hash(hash: &[u8]) -> Self {
        Self(format!("{PREFIX}{}", data_encoding::HEXLOWER.encode(hash)).into())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// Without the name of the algorithm.
    pub(crate) fn hex(&self) -> &str {
        &self.0[PREFIX.len()..]
    }
}

/// Whether this is the hexadecimal part of a digest.
pub(crate) fn is_hex(text: &str) -> bool {
    text.len() == 64
        && text
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl From<Digest> for String {
    fn from(digest: Digest) -> Self {
        digest.0.into()
    }
}

impl TryFrom<String> for Digest {
    type Error = String;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(&text).ok_or_else(|| format!("invalid sha256 digest {text:?}"))
    }
}

/// A reader that counts and hashes its bytes.
pub(crate) struct Hashing<R> {
    inner: R,
    hash: Context,
    read: u64,
}

impl<R: Read> Hashing<R> {
    pub(crate) fn new(inner: R) -> Self {
        Self {
            inner,
            hash: Context::new(&SHA256),
            read: 0,
        }
    }

    /// Reads to the end, and returns the digest, the size and the inner reader.
    pub(crate) fn finish(self) -> io::Result<(Digest, u64, R)> {
        self.finish_within(u64::MAX)
    }

    /// As [`Hashing::finish`], but fails if more than `limit` bytes are left.
    pub(crate) fn finish_within(mut self, limit: u64) -> io::Result<(Digest, u64, R)> {
        let (mut buffer, start) = (vec![0; 64 << 10], self.read);
        while self.read(&mut buffer)? > 0 {
            if self.read - start > limit {
                let error = "too much data after the end of the archive";
                return Err(io::Error::new(io::ErrorKind::InvalidData, error));
            }
        }
        let digest = Digest::from_hash(self.hash.finish().as_ref());
        Ok((digest, self.read, self.inner))
    }
}

impl<R: Read> Read for Hashing<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let n = self.inner.read(buffer)?;
        self.hash.update(&buffer[..n]);
        self.read += n as u64;
        Ok(n)
    }
}
