//! Protobuf encoding of the OpenAPI v2 document, which clients before 1.28 request. The field numbers are those of
//! gnostic's `openapi.v2`, whose messages are named in the comments.

use prost::encoding::{WireType, encode_key, encode_varint};
use serde_json::Value;

use crate::unstructured::{int, is_true, items, map, text};

/// How deep schemas are written; [`super::v2()`] makes none that are deeper.
const DEPTH: usize = 128;

/// The bytes of a document made by [`super::v2()`].
#[must_use]
pub fn encode(document: &Value) -> Vec<u8> {
    let info = Message::new()
        .text(1, &document["info"]["title"])
        .text(2, &document["info"]["version"]);
    let requirement = |of: &Value| named(1, map(of), |scopes| Message::new().texts(1, scopes));
    let document = Message::new()
        .text(1, &document["swagger"])
        .message(2, info)
        .message(8, named(2, map(&document["paths"]), path_item))
        .message(9, schemas(&document["definitions"], DEPTH))
        .messages(12, items(&document["security"]).iter().map(requirement))
        .message(13, named(1, map(&document["securityDefinitions"]), api_key));
    document.0
}

/// `SecurityDefinitionsItem`, with an `ApiKeySecurity`.
fn api_key(of: &Value) -> Message {
    let key = Message::new()
        .text(1, &of["type"])
        .text(2, &of["name"])
        .text(3, &of["in"])
        .text(4, &of["description"]);
    Message::new().message(2, key)
}

/// `PathItem`.
fn path_item(of: &Value) -> Message {
    Message::new()
        .messages(2, of.get("get").map(operation))
        .messages(3, of.get("put").map(operation))
        .messages(4, of.get("post").map(operation))
        .messages(5, of.get("delete").map(operation))
        .messages(8, of.get("patch").map(operation))
        .messages(9, items(&of["parameters"]).iter().map(parameter))
}

/// `Operation`.
fn operation(of: &Value) -> Message {
    Message::new()
        .texts(1, &of["tags"])
        .text(5, &of["operationId"])
        .texts(6, &of["produces"])
        .texts(7, &of["consumes"])
        .messages(8, items(&of["parameters"]).iter().map(parameter))
        .message(9, named(1, map(&of["responses"]), response))
        .extensions(13, of)
}

/// `ResponseValue`, with a `Response`.
fn response(of: &Value) -> Message {
    let item = |it: &Value| Message::new().message(1, schema(it, DEPTH));
    let response = Message::new()
        .text(1, &of["description"])
        .messages(2, of.get("schema").map(item));
    Message::new().message(1, response)
}

/// `ParametersItem`, with a `Parameter`: a `BodyParameter`, or a `NonBodyParameter` in the path or the query.
fn parameter(of: &Value) -> Message {
    let parameter = if of["in"] == "body" {
        let body = Message::new()
            .text(1, &of["description"])
            .text(2, &of["name"])
            .text(3, &of["in"])
            .flag(4, &of["required"])
            .messages(5, of.get("schema").map(|it| schema(it, DEPTH)));
        Message::new().message(1, body)
    } else {
        let (location, kind, unique) = if of["in"] == "path" {
            (4, 5, 19)
        } else {
            (3, 6, 20)
        };
        let located = Message::new()
            .flag(1, &of["required"])
            .text(2, &of["in"])
            .text(3, &of["description"])
            .text(4, &of["name"])
            .text(kind, &of["type"])
            .flag(unique, &of["uniqueItems"]);
        Message::new().message(2, Message::new().message(location, located))
    };
    Message::new().message(1, parameter)
}

/// `Definitions` or `Properties`.
fn schemas(of: &Value, depth: usize) -> Message {
    named(1, map(of), |it| schema(it, depth))
}

/// `Schema`.
fn schema(of: &Value, depth: usize) -> Message {
    let Some(depth) = depth.checked_sub(1) else {
        return Message::new();
    };
    let nested = |it: &Value| Message::new().message(1, schema(it, depth));
    let additional = |it: &Value| match it {
        Value::Object(_) => nested(it),
        Value::Bool(allowed) => Message::new().varint(2, u64::from(*allowed)),
        _ => Message::new(),
    };
    let kind = of["type"].as_str();
    Message::new()
        .text(1, &of["$ref"])
        .text(2, &of["format"])
        .text(3, &of["title"])
        .text(4, &of["description"])
        .messages(5, of.get("default").map(any))
        .double(6, &of["multipleOf"])
        .double(7, &of["maximum"])
        .flag(8, &of["exclusiveMaximum"])
        .double(9, &of["minimum"])
        .flag(10, &of["exclusiveMinimum"])
        .integer(11, &of["maxLength"])
        .integer(12, &of["minLength"])
        .text(13, &of["pattern"])
        .integer(14, &of["maxItems"])
        .integer(15, &of["minItems"])
        .flag(16, &of["uniqueItems"])
        .integer(17, &of["maxProperties"])
        .integer(18, &of["minProperties"])
        .texts(19, &of["required"])
        .messages(20, items(&of["enum"]).iter().map(any))
        .messages(21, of.get("additionalProperties").map(additional))
        .messages(22, kind.map(|it| Message::new().bytes(1, it.as_bytes())))
        .messages(23, of.get("items").map(nested))
        .messages(25, of.get("properties").map(|it| schemas(it, depth)))
        .extensions(31, of)
}

/// `Any`: a value as YAML, of which JSON is a subset.
fn any(value: &Value) -> Message {
    Message::new().bytes(2, value.to_string().as_bytes())
}

/// A message that is only a map.
fn named<'a>(
    number: u32,
    entries: impl Iterator<Item = (&'a String, &'a Value)>,
    encode: impl Fn(&Value) -> Message,
) -> Message {
    Message::new().messages(number, entries.map(|(name, it)| entry(name, encode(it))))
}

/// One of gnostic's `Named…` messages.
fn entry(name: &str, value: Message) -> Message {
    Message::new().string(1, name).message(2, value)
}

/// An encoded message. As in proto3, a single scalar with its zero value is left out.
struct Message(Vec<u8>);

impl Message {
    fn new() -> Self {
        Self(Vec::new())
    }

    fn varint(mut self, number: u32, value: u64) -> Self {
        encode_key(number, WireType::Varint, &mut self.0);
        encode_varint(value, &mut self.0);
        self
    }

    fn bytes(mut self, number: u32, bytes: &[u8]) -> Self {
        encode_key(number, WireType::LengthDelimited, &mut self.0);
        encode_varint(bytes.len() as u64, &mut self.0);
        self.0.extend_from_slice(bytes);
        self
    }

    fn double(mut self, number: u32, value: &Value) -> Self {
        if let Some(value) = value.as_f64().filter(|it| *it != 0.0) {
            encode_key(number, WireType::SixtyFourBit, &mut self.0);
            self.0.extend(value.to_le_bytes());
        }
        self
    }

    fn integer(self, number: u32, value: &Value) -> Self {
        match int(value) {
            0 => self,
            value => self.varint(number, value.cast_unsigned()),
        }
    }

    fn flag(self, number: u32, value: &Value) -> Self {
        if is_true(value) {
            self.varint(number, 1)
        } else {
            self
        }
    }

    fn string(self, number: u32, value: &str) -> Self {
        match value {
            "" => self,
            value => self.bytes(number, value.as_bytes()),
        }
    }

    fn text(self, number: u32, value: &Value) -> Self {
        self.string(number, text(value))
    }

    fn texts(self, number: u32, list: &Value) -> Self {
        let texts = items(list).iter().filter_map(Value::as_str);
        texts.fold(self, |all, it| all.bytes(number, it.as_bytes()))
    }

    fn message(self, number: u32, message: Self) -> Self {
        self.bytes(number, &message.0)
    }

    /// A repeated or an optional message.
    fn messages(self, number: u32, messages: impl IntoIterator<Item = Self>) -> Self {
        let messages = messages.into_iter();
        messages.fold(self, |all, it| all.message(number, it))
    }

    /// The `x-` fields of an object.
    fn extensions(self, number: u32, of: &Value) -> Self {
        let own = map(of).filter(|(name, _)| name.starts_with("x-"));
        self.messages(number, own.map(|(name, value)| entry(name, any(value))))
    }
}
