//! Digests. They are part of the wire format, so they depend on neither release nor architecture.
//!
//! The hash of its key puts each object into one of 256 shards. A shard's digest is the sum of the hashes of its
//! objects, so a change updates it in constant time, and an empty shard has the digest 0.

use std::hash::Hasher as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderMap;
use siphasher::sip::SipHasher13;

pub(crate) const SHARDS: usize = 256;
/// The request header with a node's position: the digests as little-endian numbers, in base64.
pub(crate) const HEADER: &str = "pintle-feed-position";

/// A request has a malformed position.
#[derive(Debug, thiserror::Error)]
#[error("the header {HEADER} must be the base64 of {SHARDS} digests of 8 bytes")]
pub struct InvalidPosition;

/// The digest of each shard. The default is the position of a node without objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Position(Box<[u64; SHARDS]>);

impl Default for Position {
    fn default() -> Self {
        Self(Box::new([0; SHARDS]))
    }
}

impl Position {
    pub(crate) fn of_request(headers: &HeaderMap) -> Result<Self, InvalidPosition> {
        let Some(header) = headers.get(HEADER) else {
            return Ok(Self::default());
        };
        let bytes = STANDARD.decode(header).map_err(|_| InvalidPosition)?;
        let (numbers, []) = bytes.as_chunks::<8>() else {
            return Err(InvalidPosition);
        };
        let digests: Vec<u64> = numbers.iter().copied().map(u64::from_le_bytes).collect();
        digests.try_into().map(Self).map_err(|_| InvalidPosition)
    }

    pub(crate) fn to_header(&self) -> String {
        STANDARD.encode(self.0.map(u64::to_le_bytes).as_flattened())
    }

    /// The digest of all objects.
    pub(crate) fn total(&self) -> u64 {
        self.0.iter().copied().fold(0, u64::wrapping_add)
    }

    pub(crate) fn get(&self, shard: u8) -> u64 {
        self.0[usize::from(shard)]
    }

    pub(crate) fn set(&mut self, shard: u8, digest: u64) {
        self.0[usize::from(shard)] = digest;
    }

    /// Accounts for the change of an object, where `None` means that it does not exist.
    pub(crate) fn update(&mut self, key: &str, old: Option<&str>, new: Option<&str>) {
        let shard = shard_of(key);
        let without_old = self.get(shard).wrapping_sub(hash(key, old));
        self.set(shard, without_old.wrapping_add(hash(key, new)));
    }
}

pub(crate) fn shard_of(key: &str) -> u8 {
    SipHasher13::new().hash(key.as_bytes()).to_le_bytes()[0]
}

fn hash(key: &str, json: Option<&str>) -> u64 {
    let Some(json) = json else {
        return 0;
    };
    let mut hasher = SipHasher13::new();
    hasher.write(key.as_bytes());
    hasher.write(json.as_bytes());
    hasher.finish()
}
