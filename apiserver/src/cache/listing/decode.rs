//! Decodes stored values into the objects of the cache.

use std::sync::atomic::Ordering;

use api::versions::stored::Series;

use crate::cache::object::{PackInput, Packer};
use crate::cache::shape::ShapesGuard;
use crate::cache::{Cache, Entry, Object, set_revision};
use crate::storage::{Stored, encoding, keys};

/// The resources whose objects mostly resemble their neighbours in key order.
const SIMILAR_RESOURCES: [&str; 2] = ["pods", keys::NODES];

/// Decodes values in key order, and returns each with its resource prefix. Each is packed at once, so that a large
/// store is never in memory uncompressed.
pub(super) fn decode_page(cache: &Cache, values: &[Stored]) -> Vec<(String, Object)> {
    let shapes = cache.shapes.hold();
    let mut packer = Packer::default();
    let mut objects = Vec::with_capacity(values.len());
    let mut previous = Previous::default();
    for stored in values {
        let decoded = decode_similar(cache, &shapes, stored, &mut previous);
        match decoded.or_else(|| decode_one(cache, &shapes, stored)) {
            Some((resource_prefix, Object::Recent(recent))) => {
                objects.push((resource_prefix, packer.pack(&recent)));
            }
            other => objects.extend(other),
        }
    }
    objects
}

/// The object that was decoded last.
#[derive(Default)]
struct Previous<'a> {
    resource_prefix: &'a str,
    series: Option<Series<'a>>,
}

/// As [`decode_one`], but decodes only what differs from the previous object. Returns `None` for other resources than
/// [`SIMILAR_RESOURCES`], and for a value that cannot be decoded.
fn decode_similar<'a>(
    cache: &Cache,
    shapes: &ShapesGuard<'_>,
    stored: &'a Stored,
    previous: &mut Previous<'a>,
) -> Option<(String, Object)> {
    let (resource_prefix, rest) = cache.split_key(&stored.key)?;
    if !cache.has_short_paths || !SIMILAR_RESOURCES.contains(&resource_prefix) {
        return None;
    }
    let series = previous
        .series
        .take_if(|_| previous.resource_prefix == resource_prefix);
    let decode_whole = || encoding::decode_stored(resource_prefix, stored).ok();
    let mut series = match series.and_then(|series| series.advance(&stored.value)) {
        Some(series) => Ok(series),
        None => Series::start(&stored.value, decode_whole()?),
    };
    let (tree, encoded) = match &mut series {
        Ok(series) => (series.object(), Some(&stored.value)),
        Err(tree) => (tree, None),
    };
    set_revision(tree, stored.revision);
    let entry = Entry {
        revision: stored.revision,
        ..Entry::of_tree(rest, tree, &shapes.of(resource_prefix, Some(tree)))
    };
    let object = Object::new(entry, PackInput::new(resource_prefix, tree, encoded));
    debug_assert_eq!(
        decode_one(cache, shapes, stored).and_then(|(_, whole)| whole.identity().cloned()),
        object.identity().cloned(),
        "an object is decoded differently after its neighbour"
    );
    *previous = Previous {
        resource_prefix,
        series: series.ok(),
    };
    Some((resource_prefix.to_owned(), object))
}

/// Decodes a stored value, and returns it with its resource prefix.
pub(in crate::cache) fn decode_one(
    cache: &Cache,
    shapes: &ShapesGuard<'_>,
    stored: &Stored,
) -> Option<(String, Object)> {
    let (resource_prefix, rest) = cache.split_key(&stored.key)?;
    let object = encoding::decode_stored(resource_prefix, stored);
    if let Err(error) = &object {
        tracing::warn!(%error, "failed to decode stored object");
        if error.is_undecryptable() {
            cache.has_corrupt.store(true, Ordering::SeqCst);
        }
    }
    let shape = shapes.of(resource_prefix, object.as_ref().ok());
    let object = match object {
        Ok(tree) if shape.shapes.is_some() => {
            let object = Object::shaped(rest, stored.revision, tree, &shape);
            return Some((resource_prefix.to_owned(), object));
        }
        other => other,
    };
    let input = object
        .as_ref()
        .ok()
        .and_then(|it| PackInput::new(resource_prefix, it, None));
    let entry = Entry::new(rest, stored.revision, object, &shape);
    Some((resource_prefix.to_owned(), Object::new(entry, input)))
}
