//! Decodes a series of similar stored objects, such as the pods of a ReplicaSet, each from the one before.

use serde_json::Value;

use super::Version;
use crate::schema::builtin;
use crate::wire::{MAX_NESTING, envelope, nesting, protobuf};

/// A decoded object whose stored bytes are exactly its encoding: they have all defaults, and no unknown fields.
pub struct Series<'a> {
    stored: envelope::Envelope<'a>,
    version: Version,
    object: Value,
}

impl<'a> Series<'a> {
    /// Starts with what [`super::from_protobuf`] has made of `stored`.
    ///
    /// # Errors
    /// Returns the object if its encoding differs from `stored`.
    pub fn start(stored: &'a [u8], object: Value) -> Result<Self, Value> {
        if let Ok(parts) = envelope::split(stored)
            && let Ok(version) = Version::of(parts.api_version, parts.kind)
            && envelope::write(builtin(), version.id, &object).is_ok_and(|bytes| bytes == stored)
        {
            return Ok(Self {
                stored: parts,
                version,
                object,
            });
        }
        Err(object)
    }

    /// Goes on to another stored object. Returns `None` if that has to be decoded by itself.
    #[must_use]
    pub fn advance(mut self, stored: &'a [u8]) -> Option<Self> {
        let old = std::mem::replace(&mut self.stored, envelope::split(stored).ok()?);
        let message = self.stored.raw;
        if envelope::join(old.api_version, old.kind, message) != stored {
            return None;
        }
        protobuf::reread(
            builtin(),
            self.version.id,
            old.raw,
            message,
            &mut self.object,
        )?;
        if nesting::exceeds(&self.object, MAX_NESTING)
            || self.version.set_defaults(&mut self.object)
        {
            return None;
        }
        Some(self)
    }

    /// The current object. The caller may set its resource version, and must change nothing else.
    pub fn object(&mut self) -> &mut Value {
        &mut self.object
    }
}

#[cfg(test)]
mod tests;
