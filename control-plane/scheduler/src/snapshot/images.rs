//! An index of container images by the nodes that have them, for the ImageLocality plugin.

use std::collections::{BTreeSet, HashMap};

use crate::view::Node;

/// An image, under one of its names.
#[derive(Debug)]
pub struct Image {
    /// Its size in bytes, as the first node reported it.
    pub size: i64,
    /// The slots of the nodes that have it.
    pub slots: BTreeSet<usize>,
}

/// The images on all nodes, by name.
#[derive(Debug, Default)]
pub struct Images(HashMap<String, Image>);

impl Images {
    /// An image by its name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Image> {
        self.0.get(name)
    }

    pub(super) fn add(&mut self, slot: usize, node: &Node) {
        for (name, size) in &node.images {
            let image = self.0.entry(name.clone()).or_insert_with(|| Image {
                size: *size,
                slots: BTreeSet::new(),
            });
            image.slots.insert(slot);
        }
    }

    pub(super) fn remove(&mut self, slot: usize, node: &Node) {
        for (name, _) in &node.images {
            if let Some(image) = self.0.get_mut(name) {
                image.slots.remove(&slot);
                if image.slots.is_empty() {
                    self.0.remove(name);
                }
            }
        }
    }
}
