//! The image metadata table (`images.json`): images, their names and their layer directories.
//!
//! This one file is the source of truth: a layer directory that it does not list is incomplete. An image that was
//! removed while containers use it stays in the table, without names, until those containers are removed.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::digest::{Digest, is_hex};
use super::reference::{Reference, Version, is_digest};

/// The minimum length of an ID prefix. Tools print 12 or 13 digits, and a shorter prefix could be an image name.
const MIN_ID_PREFIX: usize = 12;

/// The contents of `images.json`: all images and layers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Table {
    /// By diff ID.
    pub(crate) layers: BTreeMap<Digest, LayerRecord>,
    /// By the digest of their configuration.
    pub(crate) images: BTreeMap<Digest, ImageRecord>,
}

/// A layer on disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LayerRecord {
    /// The name of its directory.
    pub(crate) number: u64,
    pub(crate) bytes: u64,
    pub(crate) inodes: u64,
}

/// An image on disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ImageRecord {
    /// Fully qualified references: tags and digests.
    pub(crate) names: BTreeSet<String>,
    /// Lowest first.
    pub(crate) layers: Vec<Digest>,
    /// The download size in bytes.
    pub(crate) size: u64,
    /// Removed, but kept while containers use it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) removed: bool,
    /// Came from an archive, so no registry may have it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) imported: bool,
    /// Those of its tags that an archive gave it. A pull may have added others.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) imported_tags: BTreeSet<String>,
}

impl ImageRecord {
    /// Whether garbage collection has to keep the image.
    pub(crate) fn is_pinned(&self) -> bool {
        // Release 565fbf1 did not record imports. Every pulled image has a digest among its names.
        self.imported || (self.has_tag() && !self.names.iter().any(|name| is_digest(name)))
    }

    fn has_tag(&self) -> bool {
        self.names.iter().any(|name| !is_digest(name))
    }
}

impl Table {
    /// Adds an image, or names to an existing one. A name moves over from any other image, and an imported image that
    /// loses its last tag that way is no longer pinned.
    pub(crate) fn add(&mut self, id: &Digest, image: ImageRecord) {
        for (other, record) in &mut self.images {
            if other != id {
                let had_tag = record.has_tag();
                record.names.retain(|name| !image.names.contains(name));
                record
                    .imported_tags
                    .retain(|tag| !image.names.contains(tag));
                record.imported &= record.has_tag() || !had_tag;
            }
        }
        match self.images.get_mut(id) {
            Some(record) => {
                record.names.extend(image.names);
                record.removed = false;
                record.imported |= image.imported;
                record.imported_tags.extend(image.imported_tags);
            }
            None => drop(self.images.insert(id.clone(), image)),
        }
    }

    /// Removes all names of an image, and returns whether it existed.
    pub(crate) fn remove(&mut self, id: &Digest) -> bool {
        let Some(record) = self.images.get_mut(id).filter(|record| !record.removed) else {
            return false;
        };
        record.names.clear();
        record.removed = true;
        record.imported = false;
        record.imported_tags.clear();
        true
    }

    /// Drops removed images that are unused, and layers that no image references.
    pub(crate) fn sweep(&mut self, used: impl Fn(&Digest) -> bool) {
        self.images.retain(|id, record| !record.removed || used(id));
        let needed: BTreeSet<&Digest> = self.images.values().flat_map(|i| &i.layers).collect();
        self.layers.retain(|digest, _| needed.contains(digest));
    }

    /// Finds an image by reference, ID or ID prefix. Removed images have only an ID.
    pub(crate) fn resolve(&self, text: &str) -> Option<&Digest> {
        if let Some(digest) = Digest::parse(text) {
            return self.images.get_key_value(&digest).map(|(id, _)| id);
        }
        if let Ok(reference) = Reference::parse(text)
            && let Some(id) = self.named(&reference)
        {
            return Some(id);
        }
        let hex = text.strip_prefix("sha256:").unwrap_or(text);
        if hex.len() < MIN_ID_PREFIX || !is_hex(&format!("{hex:0<64}")) {
            return None;
        }
        let mut found = self.images.keys().filter(|id| id.hex().starts_with(hex));
        found.next().filter(|_| found.next().is_none())
    }

    /// The image that has this tag from an archive.
    pub(crate) fn imported_as(&self, tag: &str) -> Option<&Digest> {
        let mut images = self.images.iter();
        let (id, _) = images.find(|(_, image)| image.imported_tags.contains(tag))?;
        Some(id)
    }

    fn named(&self, reference: &Reference) -> Option<&Digest> {
        let name = reference.to_string();
        let by_name = self.images.iter().find(|(_, i)| i.names.contains(&name));
        match &reference.version {
            Version::Tag(_) => by_name.map(|(id, _)| id),
            // Some clients pass the image ID as the manifest digest.
            Version::Digest(digest) => by_name
                .or_else(|| self.images.get_key_value(digest))
                .map(|(id, _)| id),
        }
    }
}
