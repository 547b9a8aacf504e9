//! A block of older events in the ring. Versions of one object, and replicas of one workload, are nearly equal, so a
//! block compresses to about a tenth.

use std::hash::BuildHasher as _;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Instant;

use bytes::{Buf as _, BufMut as _, Bytes};
use lz4_flex::block::{compress_into, decompress, get_maximum_output_size};
use parking_lot::Mutex;

use super::shared_frames::SharedFrames;
use super::{Event, EventKind, FieldValue};
use crate::cache::Entry;

pub(super) const BLOCK_EVENTS: usize = 32;
/// LZ4 looks back 64 KiB, so it would find no repetitions among larger objects.
const MAX_OBJECT_BYTES: usize = 30 << 10;

pub(super) type Events = Arc<[Arc<Event>]>;

#[derive(Debug)]
pub(super) struct Block {
    content: Content,
    /// A copy of the events, while a reader holds it. The frames that readers share are freed with it.
    open: Mutex<Weak<[Arc<Event>]>>,
}

#[derive(Debug)]
enum Content {
    Plain(Events),
    Compressed(Compressed),
}

#[derive(Debug)]
struct Compressed {
    /// For each event: its kind, revision and time, and where its previous object is.
    headers: Box<[(EventKind, i64, Instant, Previous)]>,
    objects: Box<[u8]>,
    /// Their uncompressed length.
    objects_len: usize,
    /// The sorted hashes of the objects' keys and selectable fields.
    field_hashes: Box<[u32]>,
    /// The number of selectable fields that all of them have.
    common_fields: usize,
}

/// Where a compressed block has an event's previous object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Previous {
    Absent,
    /// It follows the event's object.
    Written,
    /// It is the object of the block's event at this position.
    ObjectOf(u8),
}

impl Previous {
    fn of(event: &Event, earlier: &[Arc<Event>]) -> Self {
        let Some(before) = &event.before else {
            return Self::Absent;
        };
        let position = earlier.iter().position(|it| is_same(&it.object, before));
        position
            .and_then(|it| it.try_into().ok())
            .map_or(Self::Written, Self::ObjectOf)
    }
}

impl Block {
    /// Compresses the events if that frees memory. Objects that are current stay in memory anyway.
    pub(super) fn new(events: &[Arc<Event>], is_current: impl Fn(&Arc<Entry>) -> bool) -> Self {
        let is_suitable = |it: &Entry| it.bare.is_ok() && it.size() <= MAX_OBJECT_BYTES;
        let freed = |event: &Arc<Event>| match &event.before {
            Some(before) => before.size(),
            None if is_current(&event.object) => 0,
            None => event.object.size(),
        };
        let freed: usize = events.iter().map(freed).sum();
        let may_compress = freed > 0 && entries(events).all(is_suitable);
        let content = match may_compress.then(|| Compressed::new(events)) {
            Some(compressed) if compressed.objects.len() < freed => Content::Compressed(compressed),
            _ => Content::Plain(without_frames(events)),
        };
        Self {
            content,
            open: Mutex::new(Weak::<[Arc<Event>; 0]>::new()),
        }
    }

    pub(super) fn events(&self) -> Events {
        let mut open = self.open.lock();
        open.upgrade().unwrap_or_else(|| {
            let events = match &self.content {
                Content::Plain(events) => without_frames(events),
                Content::Compressed(compressed) => compressed.decompress(),
            };
            *open = Arc::downgrade(&events);
            events
        })
    }

    /// False only if no event [concerns](FieldValue::concerns) the value.
    pub(super) fn may_concern(&self, field: &FieldValue) -> bool {
        match &self.content {
            Content::Plain(events) => events.iter().any(|event| field.concerns(event)),
            Content::Compressed(it) => {
                let hash = field_hash(field.position, &field.value);
                let is_hashed =
                    field.position < it.common_fields || field.position == FieldValue::KEY;
                !is_hashed || it.field_hashes.binary_search(&hash).is_ok()
            }
        }
    }

    /// The memory that it holds, at most.
    pub(super) fn memory(&self) -> usize {
        match &self.content {
            Content::Plain(events) => events.iter().map(|event| event.memory()).sum(),
            Content::Compressed(it) => {
                it.objects.len() + size_of_val(&*it.headers) + size_of_val(&*it.field_hashes)
            }
        }
    }

    #[cfg(test)]
    pub(super) fn compressed_bytes(&self) -> usize {
        match &self.content {
            Content::Plain(_) => 0,
            Content::Compressed(compressed) => compressed.objects.len(),
        }
    }
}

impl Compressed {
    fn new(events: &[Arc<Event>]) -> Self {
        /// Buffers of this size would get fresh pages each time. Only the reflector's task compresses.
        static BUFFERS: Mutex<(Vec<u8>, Vec<u8>)> = Mutex::new((Vec::new(), Vec::new()));
        let (buffer, output) = &mut *BUFFERS.lock();
        buffer.clear();
        let mut headers = Vec::with_capacity(events.len());
        for (position, event) in events.iter().enumerate() {
            let previous = Previous::of(event, &events[..position]);
            headers.push((event.kind, event.revision, event.at, previous));
            write_entry(&event.object, buffer);
            if previous == Previous::Written
                && let Some(before) = &event.before
            {
                write_entry(before, buffer);
            }
        }
        let fields = entries(events).flat_map(|entry| entry.fields.iter().enumerate());
        let mut hashes: Vec<u32> = fields.map(|(at, value)| field_hash(at, value)).collect();
        hashes.extend(
            events
                .iter()
                .map(|it| field_hash(FieldValue::KEY, &it.object.key)),
        );
        hashes.sort_unstable();
        hashes.dedup();
        output.resize(get_maximum_output_size(buffer.len()).max(output.len()), 0);
        let length = compress_into(buffer, output).expect("the output is large enough");
        Self {
            headers: headers.into(),
            objects: output[..length].into(),
            objects_len: buffer.len(),
            field_hashes: hashes.as_slice().into(),
            common_fields: entries(events).map(|it| it.fields.len()).min().unwrap_or(0),
        }
    }

    fn decompress(&self) -> Events {
        let buffer = decompress(&self.objects, self.objects_len);
        let buffer = buffer.expect("this process has compressed it");
        let mut rest = &buffer[..];
        let mut events: Vec<Arc<Event>> = Vec::with_capacity(self.headers.len());
        for &(kind, revision, at, previous) in &self.headers {
            let object = read_entry(&mut rest);
            let before = match previous {
                Previous::Absent => None,
                Previous::Written => Some(read_entry(&mut rest)),
                Previous::ObjectOf(position) => Some(events[usize::from(position)].object.clone()),
            };
            events.push(Arc::new(Event {
                kind,
                revision,
                at,
                fingerprints: OnceLock::new(),
                managed_fields: OnceLock::new(),
                frames: SharedFrames::default(),
                object,
                before,
            }));
        }
        events.into()
    }
}

/// Copies events. The copies share their objects with them.
fn without_frames(events: &[Arc<Event>]) -> Events {
    let copy = |event: &Arc<Event>| event.with_objects(event.object.clone(), event.before.clone());
    events.iter().map(copy).map(Arc::new).collect()
}

/// Each event's object, followed by its previous one.
fn entries(events: &[Arc<Event>]) -> impl Iterator<Item = &Entry> {
    let entries = events
        .iter()
        .flat_map(|it| [Some(&it.object), it.before.as_ref()]);
    entries.flatten().map(|entry| &**entry)
}

/// The entries of a packed object are copies, so their addresses differ.
fn is_same(one: &Entry, other: &Entry) -> bool {
    one.revision == other.revision
        && one.key == other.key
        && one.version == other.version
        && one.fields == other.fields
        && one.bare == other.bare
}

fn field_hash(position: usize, value: &str) -> u32 {
    foldhash::fast::FixedState::default().hash_one((position, value)) as u32
}

fn write_entry(entry: &Entry, out: &mut Vec<u8>) {
    out.put_i64_le(entry.revision);
    out.put_u32_le(entry.labels.len() as u32);
    out.put_u32_le(entry.fields.len() as u32);
    let labels = entry.labels.iter().flat_map(|(key, value)| [key, value]);
    let texts = [&entry.key, &entry.version].into_iter();
    let texts = texts.chain(labels).chain(&entry.fields);
    for bytes in texts.map(|it| it.as_bytes()).chain(entry.bare.as_deref()) {
        out.put_u32_le(bytes.len() as u32);
        out.put_slice(bytes);
    }
}

fn read_entry(rest: &mut &[u8]) -> Arc<Entry> {
    fn bytes<'a>(rest: &mut &'a [u8]) -> &'a [u8] {
        let length = rest.get_u32_le() as usize;
        rest.split_off(..length).expect("it was written whole")
    }
    let revision = rest.get_i64_le();
    let (labels, fields) = (rest.get_u32_le(), rest.get_u32_le());
    let mut text = || -> Box<str> { String::from_utf8_lossy(bytes(rest)).into() };
    Arc::new(Entry {
        revision,
        key: text(),
        version: text(),
        labels: (0..labels).map(|_| (text(), text())).collect(),
        fields: (0..fields).map(|_| text()).collect(),
        bare: Ok(Bytes::copy_from_slice(bytes(rest))),
    })
}
