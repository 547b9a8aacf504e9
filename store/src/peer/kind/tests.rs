//! Tests of the message types against raft-rs's encoding.

use super::*;
use protobuf::{Message as _, ProtobufEnum as _};
use raft::eraftpb::{Entry, Message, MessageType};

#[test]
fn only_entries_and_their_responses_use_the_append_stream() {
    for kind in MessageType::values() {
        let mut message = Message::default();
        message.set_msg_type(*kind);
        message.set_to(2);
        message.set_entries(vec![Entry::default()].into());
        let bytes = message.write_to_bytes().unwrap();
        let is_of_entries = matches!(
            kind,
            MessageType::MsgAppend | MessageType::MsgAppendResponse | MessageType::MsgPropose
        );
        assert_eq!(Kind::of(&bytes) == Kind::Append, is_of_entries, "{kind:?}");
    }
    assert_eq!(Kind::of(&[]), Kind::Control);
}

#[test]
fn only_a_large_proposal_takes_the_bulk_stream() {
    let of = |msg_type| {
        let entry = Entry {
            data: vec![0; BULK_PROPOSAL_BYTES].into(),
            ..Default::default()
        };
        let mut message = Message::default();
        message.set_msg_type(msg_type);
        message.set_entries(vec![entry].into());
        Kind::of(&message.write_to_bytes().unwrap())
    };
    assert_eq!(of(MessageType::MsgPropose), Kind::Bulk);
    assert_eq!(of(MessageType::MsgAppend), Kind::Append);
}

#[test]
fn the_metadata_value_round_trips() {
    for kind in [Kind::Control, Kind::Append, Kind::Bulk] {
        assert_eq!(Kind::parse(Some(kind.as_str())), kind);
    }
    assert_eq!(Kind::parse(None), Kind::Control);
}
