//! A watch event shared by all its watchers. Each encoding of it is computed once, on first use.

use std::sync::OnceLock;

use prost::Message as _;
use proto::encoded;
use proto::mvccpb::event::EventType;
use proto::mvccpb::{Event, KeyValue};

use crate::mvcc;
use crate::state::Shared;

/// A watch event with its cached encodings.
#[derive(Debug)]
pub(super) struct Change {
    /// It has the previous pair only where its transaction had to read that.
    event: Event,
    /// Its approximate size in bytes.
    size: usize,
    plain: OnceLock<encoded::Event>,
    with_previous: OnceLock<encoded::Event>,
}

impl Change {
    pub(super) fn new(event: Event) -> Self {
        Self {
            size: event.encoded_len(),
            event,
            plain: OnceLock::new(),
            with_previous: OnceLock::new(),
        }
    }

    pub(super) fn event(&self) -> &Event {
        &self.event
    }

    pub(super) fn size(&self) -> usize {
        self.size
    }

    /// Returns the encoded event, with the previous pair if requested. As in etcd, a compacted one is omitted.
    ///
    /// # Errors
    /// That pair could not be read.
    pub(super) fn encoded(
        &self,
        wants_previous: bool,
        state: &Shared,
    ) -> Result<encoded::Event, mvcc::Error> {
        let Some(kv) = self.event.kv.as_ref().filter(|_| wants_previous) else {
            return Ok(self.form(&self.plain, None));
        };
        if let Some(encoded) = self.with_previous.get() {
            return Ok(encoded.clone());
        }
        let is_new = self.event.r#type() == EventType::Put && kv.create_revision == kv.mod_revision;
        let previous = match self.event.prev_kv.clone() {
            None if is_new => return Ok(self.form(&self.plain, None)),
            None => state.read().store.previous(&kv.key, kv.mod_revision)?,
            known => known,
        };
        Ok(self.form(&self.with_previous, previous))
    }

    fn form(&self, form: &OnceLock<encoded::Event>, prev_kv: Option<KeyValue>) -> encoded::Event {
        let encode = || {
            encoded::Event::new(&Event {
                r#type: self.event.r#type,
                kv: self.event.kv.clone(),
                prev_kv,
            })
        };
        form.get_or_init(encode).clone()
    }
}
