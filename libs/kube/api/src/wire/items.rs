//! Counts the items of all lists of a document without decoding it. An empty item is two or three bytes on the wire,
//! but about a kilobyte as a canonical tree with its defaults.
//!
//! Malformed input is counted up to the fault, which the decoder then reports.

use serde_json::Value;

use super::protobuf::{Input, Wire};
use super::{DecodeError, MAX_NESTING};
use crate::schema::{Schema, Shape, TypeId};

/// The number of list items in JSON text, or half the number of its nested maps if that is higher. A map with entries takes
/// half as much memory as an item.
#[must_use]
pub fn in_json(text: &[u8]) -> usize {
    let (mut count, mut are_lists, mut previous) = (0, Vec::new(), 0);
    let (mut bytes, mut maps) = (text.iter().copied(), 0);
    while let Some(byte) = bytes.find(|byte| !byte.is_ascii_whitespace()) {
        let is_next = previous == b',' && are_lists.last() == Some(&true);
        count += usize::from(is_next || (previous == b'[' && byte != b']'));
        maps += usize::from(previous == b'{' && byte != b'}');
        match byte {
            b'[' | b'{' => are_lists.push(byte == b'['),
            b']' | b'}' => _ = are_lists.pop(),
            b'"' => {
                while bytes.find(|byte| matches!(byte, b'"' | b'\\')) == Some(b'\\') {
                    bytes.next();
                }
            }
            _ => {}
        }
        previous = byte;
    }
    count.max(maps / 2)
}

/// The number of list items in a tree.
#[must_use]
pub fn in_tree(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.len() + items.iter().map(in_tree).sum::<usize>(),
        Value::Object(map) => map.values().map(in_tree).sum(),
        _ => 0,
    }
}

/// The number of list items in a protobuf message of a type. A packed list of numbers counts as one.
#[must_use]
pub fn in_protobuf(schema: &Schema, id: TypeId, bytes: &[u8]) -> usize {
    let mut counter = Counter { schema, count: 0 };
    // The decoder stops at the same fault.
    _ = counter.message(id, &[], Input(bytes), 0);
    counter.count
}

struct Counter<'s> {
    schema: &'s Schema,
    count: usize,
}

impl Counter<'_> {
    /// `within` has the numbers of the inlined messages of the type that `input` is in.
    fn message(
        &mut self,
        id: TypeId,
        within: &[u32],
        mut input: Input<'_>,
        depth: usize,
    ) -> Result<(), DecodeError> {
        let of = self.schema.get(id);
        while let Some((number, wire)) = input.tag()? {
            let shape = of.number(within, number).map(|field| &field.slot.shape);
            self.count += usize::from(matches!(shape, Some(Shape::List(_))));
            if wire != Wire::Bytes {
                input.skip(wire)?;
                continue;
            }
            let inner = Input(input.bytes()?);
            if let Some(shape) = shape {
                self.value(shape, inner, depth + 1)?;
                continue;
            }
            let within = [within, &[number]].concat();
            if of.fields.iter().any(|it| it.within.starts_with(&within)) {
                self.message(id, &within, inner, depth)?;
            }
        }
        Ok(())
    }

    fn value(
        &mut self,
        shape: &Shape,
        mut input: Input<'_>,
        depth: usize,
    ) -> Result<(), DecodeError> {
        match shape {
            Shape::Object(id) if depth <= MAX_NESTING => self.message(*id, &[], input, depth),
            Shape::List(list) => self.value(&list.item.shape, input, depth),
            // A map's entry has its value as field 2; raw JSON is field 1 of its message.
            Shape::Map(_) | Shape::Raw | Shape::Fields | Shape::Any => {
                while let Some(tag) = input.tag()? {
                    match (shape, tag) {
                        (Shape::Map(of), (2, Wire::Bytes)) => {
                            self.value(&of.value.shape, Input(input.bytes()?), depth)?
                        }
                        (Shape::Map(_), (_, wire)) => input.skip(wire)?,
                        (_, (1, Wire::Bytes)) => self.count += in_json(input.bytes()?),
                        (_, (_, wire)) => input.skip(wire)?,
                    }
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::schema::{Gvk, builtin};
    use crate::wire::{normalize, protobuf};

    #[test]
    fn all_encodings_have_the_same_count() {
        let id = builtin().kind(&Gvk::new("", "v1", "Pod")).unwrap();
        let items = json!([{"key": "a", "path": "a"}, {"key": "b", "path": "b"}]);
        let mut pod = json!({
            "metadata": {"labels": {"a": "[1, 2]", "b": "\\"}, "managedFields": [{"fieldsV1": {"f:a": [1]}}]},
            "spec": {
                "containers": [{"name": "a", "args": ["\",[", ""]}, {}],
                "volumes": [{"name": "inlined", "configMap": {"items": items}}],
                "securityContext": {"supplementalGroups": [1, 2]},
            },
        });
        normalize(builtin(), id, &mut pod).unwrap();
        assert_eq!(in_tree(&pod), 11);
        assert_eq!(in_json(format!("{pod:#}").as_bytes()), 11);
        let message = protobuf::write(builtin(), id, &pod).unwrap();
        assert_eq!(in_protobuf(builtin(), id, &message), 11);
        assert_eq!(in_json(b"[[ ], {}, 1"), 3);
        assert_eq!(in_json(r#"{"a":{},"b":"#.repeat(10).as_bytes()), 5);
    }
}
