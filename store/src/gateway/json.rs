//! Protobuf JSON encoding and decoding for the gateway.

use std::iter;

use bytes::{Buf as _, Bytes};
use prost::Message as _;
use prost::encoding::{DecodeContext, decode_key, decode_varint, skip_field};
use prost_reflect::{DeserializeOptions, DynamicMessage, MessageDescriptor, SerializeOptions};
use proto::txn_size;
use serde_json::value::RawValue;
use tonic::Status;

/// Larger messages are converted field by field, since a dynamic message takes forty times the memory of its encoding.
const WHOLE_BYTES_MAX: usize = 4 << 10;

type Pieces = Box<dyn Iterator<Item = Result<String, Status>> + Send>;

/// Converts a JSON object to a protobuf message, ignoring unknown fields.
///
/// # Errors
/// `InvalidArgument` if the object does not match the message type.
pub(super) fn decode(kind: MessageDescriptor, value: &RawValue) -> Result<Bytes, Status> {
    let text = value.get();
    if !text.starts_with('{') {
        let token = match text.as_bytes().first() {
            Some(b'[') => "[",
            _ => text,
        };
        return Err(Status::invalid_argument(format!(
            "proto: syntax error (line 1:1): unexpected token {token}"
        )));
    }
    // An operation is two objects.
    let objects = text.bytes().filter(|byte| *byte == b'{').count();
    if objects > txn_size::OPS_ALWAYS_ALLOWED + txn_size::ops_max(text.len()) {
        return Err(Status::invalid_argument(txn_size::TOO_MANY_OPS));
    }
    let options = DeserializeOptions::new().deny_unknown_fields(false);
    let mut reader = serde_json::Deserializer::from_str(text);
    let message = DynamicMessage::deserialize_with_options(kind, &mut reader, &options);
    let message = message.map_err(|why| Status::invalid_argument(format!("proto: {why}")))?;
    Ok(message.encode_to_vec().into())
}

/// Converts a protobuf message to a JSON object.
///
/// # Errors
/// `Internal` if the bytes are not a message of this type.
pub(super) fn encode(kind: MessageDescriptor, message: Bytes) -> Result<String, Status> {
    pieces(kind, message).collect()
}

/// As [`encode`], in pieces that are made when they are asked for.
pub(super) fn pieces(kind: MessageDescriptor, mut message: Bytes) -> Pieces {
    if message.len() <= WHOLE_BYTES_MAX {
        return Box::new(iter::once(whole(kind, message)));
    }
    let fields = iter::from_fn(move || {
        let field = (!message.is_empty()).then(|| next_field(&kind, &mut message))?;
        Some(field.unwrap_or_else(|why| {
            message.clear();
            Box::new(iter::once(Err(internal(why))))
        }))
    });
    enclosed("{".to_owned(), fields, "}")
}

/// Takes the values of one field, which the store encodes one after the other. It encodes none that has its default.
fn next_field(kind: &MessageDescriptor, rest: &mut Bytes) -> Result<Pieces, prost::DecodeError> {
    let (number, _) = decode_key(&mut &rest[..])?;
    let mut after = &rest[..];
    while decode_key(&mut &*after).is_ok_and(|next| next.0 == number) {
        let (_, wire_type) = decode_key(&mut after)?;
        skip_field(wire_type, number, &mut after, DecodeContext::default())?;
    }
    let mut values = rest.split_to(rest.len() - after.len());
    let field = kind.get_field(number).filter(|it| !it.is_map());
    let Some((inner, field)) = field.and_then(|it| Some((it.kind().as_message()?.clone(), it)))
    else {
        let object = whole(kind.clone(), values);
        return Ok(Box::new(iter::once(
            object.map(|it| it[1..it.len() - 1].to_owned()),
        )));
    };
    let messages = iter::from_fn(move || {
        decode_key(&mut values).ok()?;
        let length = decode_varint(&mut values).ok()?.try_into().ok()?;
        Some(pieces(inner.clone(), values.copy_to_bytes(length)))
    });
    let (open, close) = if field.is_list() {
        ("[", "]")
    } else {
        ("", "")
    };
    Ok(enclosed(
        format!("\"{}\":{open}", field.name()),
        messages,
        close,
    ))
}

/// The items with commas between them.
fn enclosed(
    open: String,
    items: impl Iterator<Item = Pieces> + Send + 'static,
    close: &str,
) -> Pieces {
    let items = items.enumerate().flat_map(|(index, item)| {
        let comma = (index > 0).then(|| Ok(",".to_owned()));
        comma.into_iter().chain(item)
    });
    Box::new(
        iter::once(Ok(open))
            .chain(items)
            .chain([Ok(close.to_owned())]),
    )
}

fn internal(why: impl std::fmt::Display) -> Status {
    Status::internal(format!("failed to marshal response: {why}"))
}

fn whole(kind: MessageDescriptor, message: Bytes) -> Result<String, Status> {
    let message = DynamicMessage::decode(kind, message).map_err(internal)?;
    let options = SerializeOptions::new()
        .use_proto_field_name(true)
        .stringify_64_bit_integers(true)
        .skip_default_fields(true);
    let mut out = Vec::new();
    let mut writer = serde_json::Serializer::new(&mut out);
    let written = message.serialize_with_options(&mut writer, &options);
    written.map_err(internal)?;
    String::from_utf8(out).map_err(internal)
}

#[test]
fn a_message_in_pieces_equals_the_whole() {
    use proto::etcdserverpb::{self as pb, response_op::Response};
    let pair = |number: i64| proto::mvccpb::KeyValue {
        key: format!("key-{number}").into_bytes().into(),
        value: vec![7; if number == 3 { 10_000 } else { 1 }].into(),
        version: number,
        ..Default::default()
    };
    let range = |count| pb::RangeResponse {
        header: Some(pb::ResponseHeader::default()),
        kvs: (0..count).map(pair).collect(),
        more: true,
        count,
    };
    let operation = |count| pb::ResponseOp {
        response: Some(Response::ResponseRange(range(count))),
    };
    let txn = pb::TxnResponse {
        responses: [0, 1000, 5].map(operation).into(),
        ..Default::default()
    };
    let calls = super::routes::Calls::new();
    let (kind, message) = (
        calls.find("/v3/kv/txn").unwrap().output(),
        Bytes::from(txn.encode_to_vec()),
    );
    assert_eq!(
        encode(kind.clone(), message.clone()).unwrap(),
        whole(kind.clone(), message.clone()).unwrap()
    );
    assert!(pieces(kind, message).all(|it| it.unwrap().len() < 20_000));
}
