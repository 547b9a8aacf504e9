//! Turns the tree of one message into that of a similar message, by decoding only the fields whose bytes differ.
//!
//! Invariant: before and after, the message is exactly what [`super::write`] makes of the tree.

use serde_json::{Map, Value};

use super::read::Reader;
use super::write::Writer;
use super::{Buffer, Input, Wire};
use crate::schema::{Field, Schema, Shape, TypeId};
use crate::wire::canon;

/// Changes `tree`, whose encoding is `old`, so that its encoding is `new`.
///
/// Returns `None` if the messages have different top-level fields, or if no tree is encoded as `new`. The tree is then
/// partly changed, and must be discarded.
pub(crate) fn reread(
    schema: &Schema,
    id: TypeId,
    old: &[u8],
    new: &[u8],
    tree: &mut Value,
) -> Option<()> {
    let mut rereader = Rereader {
        schema,
        encoded: Buffer::new(),
    };
    rereader.message(id, Input(old), Input(new), tree)
}

struct Rereader<'s> {
    schema: &'s Schema,
    /// The fields that were encoded again for comparison, the latest first.
    encoded: Buffer,
}

/// One occurrence of a field in a message.
#[derive(Clone, Copy)]
struct Record<'a> {
    number: u32,
    wire: Wire,
    tag: &'a [u8],
    /// All bytes after the tag.
    value: &'a [u8],
}

impl Rereader<'_> {
    fn message(
        &mut self,
        id: TypeId,
        mut old: Input<'_>,
        mut new: Input<'_>,
        tree: &mut Value,
    ) -> Option<()> {
        let of = self.schema.get(id);
        let members = tree.as_object_mut()?;
        let mut number = 0;
        let mut position = 0;
        while !old.0.is_empty() || !new.0.is_empty() {
            let before = Record::take(&mut old)?;
            let after = Record::take(&mut new).filter(|after| after.tag == before.tag)?;
            position = if after.number == number {
                position + 1
            } else {
                0
            };
            number = after.number;
            if before.value != after.value {
                let is_wanted = |field: &&Field| field.number == number && field.within.is_empty();
                let field = of.fields.iter().find(is_wanted)?;
                self.descend(field, position, before, after, members)
                    .or_else(|| self.replace(field, position, after, members))?;
            }
        }
        canon::fill(self.schema, of, members);
        Some(())
    }

    /// Rereads the message within a field. `position` counts the earlier occurrences of that field.
    fn descend(
        &mut self,
        field: &Field,
        position: usize,
        before: Record<'_>,
        after: Record<'_>,
        members: &mut Map<String, Value>,
    ) -> Option<()> {
        let member = members.get_mut(&*field.json)?;
        let (shape, tree) = match &field.slot.shape {
            Shape::List(list) => (&list.item.shape, member.get_mut(position)?),
            shape => (shape, &mut *member),
        };
        let Shape::Object(id) = shape else {
            return None;
        };
        self.message(*id, before.message()?, after.message()?, tree)?;
        (!canon::is_absent(self.schema, false, field, member)).then_some(())
    }

    /// Replaces a member, an item of a list, or a value of a map.
    fn replace(
        &mut self,
        field: &Field,
        position: usize,
        record: Record<'_>,
        members: &mut Map<String, Value>,
    ) -> Option<()> {
        let name = &*field.json;
        let mut decoded = self.decode(field, record)?;
        match &field.slot.shape {
            Shape::List(_) => {
                let item = decoded.get_mut(name)?.get_mut(0)?;
                *members.get_mut(name)?.get_mut(position)? = item.take();
            }
            Shape::Map(_) => {
                let entries = members.get_mut(name)?.as_object_mut()?;
                let (key, value) = entries.iter_mut().nth(position)?;
                *value = decoded.get_mut(name)?.get_mut(key)?.take();
            }
            _ if decoded.is_empty() => drop(members.remove(name)),
            _ => members.extend(decoded),
        }
        Some(())
    }

    /// Decodes a record as the only member of an object, provided that this is encoded as the same bytes.
    fn decode(&mut self, field: &Field, record: Record<'_>) -> Option<Map<String, Value>> {
        let schema = self.schema;
        let mut decoded = Map::new();
        let mut input = Input(record.value);
        let mut reader = Reader { schema, depth: 0 };
        reader
            .field(field, record.wire, &mut input, &mut decoded, false)
            .ok()?;

        let length_before = self.encoded.len();
        let mut writer = Writer {
            schema,
            out: &mut self.encoded,
            depth: 0,
        };
        writer.field(field, decoded.get(&*field.json)).ok()?;
        let value = self.encoded.since(length_before).strip_prefix(record.tag)?;
        (value == record.value).then_some(decoded)
    }
}

impl<'a> Record<'a> {
    fn take(input: &mut Input<'a>) -> Option<Self> {
        let from_tag = input.0;
        let (number, wire) = input.tag().ok()??;
        let from_value = input.0;
        input.skip(wire).ok()?;
        Some(Self {
            number,
            wire,
            tag: &from_tag[..from_tag.len() - from_value.len()],
            value: &from_value[..from_value.len() - input.0.len()],
        })
    }

    /// The message that it holds, unless that is empty or its length is written with needless bytes.
    fn message(self) -> Option<Input<'a>> {
        let message = Input(self.value).bytes().ok()?;
        let length_bytes = message.len().checked_ilog2()? as usize / 7 + 1;
        (length_bytes + message.len() == self.value.len()).then_some(Input(message))
    }
}
