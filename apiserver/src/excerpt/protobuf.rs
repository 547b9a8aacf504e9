//! Completes the protobuf message of an excerpt with the omitted fields, which are copied from the former message.
//!
//! Both messages come from this server's encoder, which writes fields by ascending number and packs no list.

use api::schema::{Field, Shape, TypeId, builtin};
use api::wire;
use prost::encoding::{self, DecodeContext, WireType};
use serde_json::Value;

use super::{Item, Omitted, json};

/// Returns the message of the whole object, given that of its excerpt. Without the former message, omitted members are
/// encoded from their text, and omitted items are an error.
pub(crate) fn join(
    id: TypeId,
    shown: &Value,
    omitted: &Omitted<'_>,
    message: &[u8],
    former: Option<&[u8]>,
) -> Option<Vec<u8>> {
    let members = match omitted {
        Omitted::Nothing => return Some(message.to_vec()),
        Omitted::Members(members) => members,
        Omitted::All(_) | Omitted::Items(_) => return None,
    };
    let mut incomplete = Vec::with_capacity(members.len());
    for (name, omitted) in members {
        let field = builtin().get(id).field(name)?;
        if !field.within.is_empty() {
            return None;
        }
        incomplete.push((field, omitted));
    }
    incomplete.sort_unstable_by_key(|(field, _)| field.number);

    let mut out = Vec::with_capacity(message.len() + former.map_or(0, <[u8]>::len));
    let mut new_fields = Fields(message);
    let mut former_fields = former.map(Fields);
    for (field, omitted) in incomplete {
        out.extend_from_slice(new_fields.take_before(field.number)?);
        let member = Member {
            field,
            shown: &shown[&*field.json],
            encoded: new_fields.take(field.number)?,
            former: match &mut former_fields {
                Some(fields) => Some(fields.take(field.number)?),
                None => None,
            },
        };
        match (omitted, member.former) {
            (Omitted::All(_), Some(former)) => out.extend_from_slice(former),
            (Omitted::All(text), None) if !matches!(field.slot.shape, Shape::Fields) => {
                encode_member(id, field, text, &mut out)?;
            }
            (Omitted::Items(items), _) => member.join_list(items, &mut out)?,
            _ => member.join_value(&field.slot.shape, omitted, &mut out)?,
        }
    }
    out.extend_from_slice(new_fields.0);
    Some(out)
}

/// A member of an object, or one of its items. The bytes include the tags.
#[derive(Clone, Copy)]
struct Member<'a> {
    field: &'a Field,
    shown: &'a Value,
    encoded: &'a [u8],
    former: Option<&'a [u8]>,
}

impl Member<'_> {
    fn join_value(self, shape: &Shape, omitted: &Omitted<'_>, out: &mut Vec<u8>) -> Option<()> {
        let mut content = Vec::new();
        match shape {
            Shape::Object(id) => {
                let former = self.former.and_then(content_of);
                content = join(*id, self.shown, omitted, content_of(self.encoded)?, former)?;
            }
            Shape::Fields => {
                encoding::bytes::encode(1, &json::join(self.shown, omitted)?, &mut content)
            }
            _ => return None,
        }
        encoding::bytes::encode(self.field.number, &content, out);
        Some(())
    }

    fn join_list(self, items: &[Item<'_>], out: &mut Vec<u8>) -> Option<()> {
        let Shape::List(list) = &self.field.slot.shape else {
            return None;
        };
        let former_items: Vec<&[u8]> = Fields(self.former.unwrap_or_default()).each().collect();
        let mut shown_items = self
            .shown
            .as_array()?
            .iter()
            .zip(Fields(self.encoded).each());
        for item in items {
            let former = former_items.get(item.position).copied();
            if let Omitted::All(_) = item.omitted {
                out.extend_from_slice(former?);
                continue;
            }
            let (shown, encoded) = shown_items.next()?;
            let member = Member {
                shown,
                encoded,
                former,
                ..self
            };
            member.join_value(&list.item.shape, &item.omitted, out)?;
        }
        Some(())
    }
}

fn encode_member(id: TypeId, field: &Field, text: &str, out: &mut Vec<u8>) -> Option<()> {
    let object = Value::from_iter([(&*field.json, wire::json::parse(text.as_bytes()).ok()?)]);
    let message = wire::protobuf::write(builtin(), id, &object).ok()?;
    out.extend_from_slice(Fields(&message).take(field.number)?);
    Some(())
}

/// Strips the tag and the length from a field.
fn content_of(mut field: &[u8]) -> Option<&[u8]> {
    let (_, wire_type) = encoding::decode_key(&mut field).ok()?;
    let length = prost::decode_length_delimiter(&mut field).ok()?;
    (wire_type == WireType::LengthDelimited && length == field.len()).then_some(field)
}

/// The unread fields of a message.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    /// Skips to a field, and returns all its occurrences.
    fn take(&mut self, number: u32) -> Option<&'a [u8]> {
        self.take_before(number)?;
        self.take_before(number + 1)
    }

    fn take_before(&mut self, number: u32) -> Option<&'a [u8]> {
        let start = self.0;
        while !self.0.is_empty() && self.next_number()? < number {
            self.take_one()?;
        }
        Some(&start[..start.len() - self.0.len()])
    }

    fn each(mut self) -> impl Iterator<Item = &'a [u8]> {
        std::iter::from_fn(move || self.take_one())
    }

    fn next_number(&self) -> Option<u32> {
        let mut rest = self.0;
        encoding::decode_key(&mut rest)
            .ok()
            .map(|(number, _)| number)
    }

    fn take_one(&mut self) -> Option<&'a [u8]> {
        let mut rest = self.0;
        let (number, wire_type) = encoding::decode_key(&mut rest).ok()?;
        encoding::skip_field(wire_type, number, &mut rest, DecodeContext::default()).ok()?;
        let length = self.0.len() - rest.len();
        self.0.split_off(..length)
    }
}
