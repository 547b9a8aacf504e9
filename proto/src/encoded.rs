//! Watch service with pre-encoded events, so that the server encodes each event once for all watchers. It is
//! wire-compatible with [`crate::etcdserverpb::watch_server`].

use bytes::{Buf, BufMut, Bytes};
use prost::encoding::{self, DecodeContext, WireType};
use prost::{DecodeError, Message};

use crate::{etcdserverpb, mvccpb};

tonic::include_proto!("etcdserverpb.Watch");

/// The number of the field `events`, the last one of a response.
const EVENTS: u32 = 11;

/// An event encoded as a field of a response: tag, length, message. Clones share the bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event(Bytes);

impl Event {
    /// Encodes `event` once, for any number of responses.
    pub fn new(event: &mvccpb::Event) -> Self {
        let mut field = Vec::with_capacity(encoding::message::encoded_len(EVENTS, event));
        encoding::message::encode(EVENTS, event, &mut field);
        Self(field.into())
    }

    /// Appends the encoding of `event` to those of other events.
    pub fn pack(event: &mvccpb::Event, packed: &mut Vec<u8>) {
        encoding::message::encode(EVENTS, event, packed);
    }

    /// Splits what [`Event::pack`] has written into events, which share its bytes.
    pub fn unpack(mut packed: Bytes) -> impl Iterator<Item = Self> {
        std::iter::from_fn(move || {
            let mut message = packed.get(encoding::key_len(EVENTS)..)?;
            let len = prost::decode_length_delimiter(&mut message).expect("it was encoded here");
            let end = packed.len() - message.len() + len;
            Some(Self(packed.split_to(end)))
        })
    }

    /// The number of bytes that it adds to a response.
    pub fn size(&self) -> usize {
        self.0.len()
    }

    /// Decodes the event again.
    pub fn decode(&self) -> mvccpb::Event {
        let message = self.0.slice(encoding::key_len(EVENTS)..);
        mvccpb::Event::decode_length_delimited(message).expect("it was encoded here")
    }
}

/// A response followed by pre-encoded events.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WatchResponse {
    /// The response's fields other than its events.
    pub head: etcdserverpb::WatchResponse,
    /// The encoded events, in revision order.
    pub events: Vec<Event>,
}

impl Message for WatchResponse {
    fn encode_raw(&self, buffer: &mut impl BufMut) {
        self.head.encode_raw(buffer);
        for event in &self.events {
            buffer.put_slice(&event.0);
        }
    }

    fn merge_field(
        &mut self,
        number: u32,
        wire_type: WireType,
        buffer: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        self.head.merge_field(number, wire_type, buffer, context)
    }

    fn encoded_len(&self) -> usize {
        self.head.encoded_len() + self.events.iter().map(Event::size).sum::<usize>()
    }

    fn clear(&mut self) {
        *self = Self::default();
    }
}
