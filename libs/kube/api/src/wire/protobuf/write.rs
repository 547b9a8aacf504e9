//! The schema-driven protobuf encoder, which writes the fields from last to first.

use serde_json::{Map, Value};

use super::buffer::Buffer;
use super::input::Wire;
use super::own_fields;
use crate::schema::{Field, Schema, Shape, Type, TypeId};
use crate::wire::{EncodeError, MAX_NESTING};

pub(super) struct Writer<'s, 'b> {
    pub(super) schema: &'s Schema,
    pub(super) out: &'b mut Buffer,
    pub(super) depth: usize,
}

/// How many fields of a type [`Members`] knows by position. No built-in type has more.
const INDEXED: usize = 64;

/// The members of an object by position. Most fields of a type are not written, and a bit says so at once.
struct Members<'v> {
    map: Option<&'v Map<String, Value>>,
    values: [Option<&'v Value>; INDEXED],
    written: u64,
}

impl<'v> Members<'v> {
    fn new(of: &Type, map: Option<&'v Map<String, Value>>) -> Self {
        let mut members = Self {
            map,
            values: [None; INDEXED],
            written: of.non_pointers,
        };
        for (key, value) in map.into_iter().flatten() {
            if let Some(position) = of.position(key).filter(|it| *it < INDEXED) {
                members.values[position] = Some(value);
                members.written |= 1 << position;
            }
        }
        members
    }

    fn get(&self, position: usize, field: &Field) -> Option<&'v Value> {
        match self.values.get(position) {
            Some(value) => *value,
            None => self.map?.get(&*field.json),
        }
    }

    /// Drops the last of `fields`, which start at the position `first`, as long as they are not written.
    fn trim<'f>(&self, fields: &'f [Field], first: usize) -> &'f [Field] {
        let end = first + fields.len();
        if end >= INDEXED {
            return fields;
        }
        let before_end = self.written & ((1 << end) - 1);
        let written_end = INDEXED - before_end.leading_zeros() as usize;
        &fields[..written_end.saturating_sub(first)]
    }
}

pub(super) fn root(
    schema: &Schema,
    id: TypeId,
    value: &Value,
    out: &mut Buffer,
) -> Result<(), EncodeError> {
    let mut writer = Writer {
        schema,
        out,
        depth: 0,
    };
    match value {
        Value::Object(map) => writer.object(id, Some(map)),
        other => Err(mismatch("object", other, "object")),
    }
}

pub(super) fn mismatch(field: &str, found: &Value, wanted: &'static str) -> EncodeError {
    EncodeError::Mismatch {
        field: field.into(),
        found: match found {
            Value::Null => "null",
            Value::Bool(_) => "bool",
            Value::Number(_) => "number",
            Value::String(_) => "string",
            Value::Array(_) => "array",
            Value::Object(_) => "object",
        },
        wanted,
    }
}

impl Writer<'_, '_> {
    /// Encodes an object's fields. Non-pointer fields are written even if absent.
    pub(super) fn object(
        &mut self,
        id: TypeId,
        map: Option<&Map<String, Value>>,
    ) -> Result<(), EncodeError> {
        if self.depth >= MAX_NESTING {
            return Err(EncodeError::Depth);
        }
        self.depth += 1;
        let of = self.schema.get(id);
        self.message(&of.fields, 0, 0, &Members::new(of, map))?;
        self.depth -= 1;
        Ok(())
    }

    /// The fields of a message that lies `level` messages deep within its type, and starts at position `first`.
    fn message(
        &mut self,
        fields: &[Field],
        first: usize,
        level: usize,
        members: &Members<'_>,
    ) -> Result<(), EncodeError> {
        let split = own_fields(fields, level);
        let (own, mut rest) = fields.split_at(split);
        let mut own = members.trim(own, first);
        while let Some(last) = own.last().or(rest.last()) {
            let inlined = rest.last().map(|field| field.within[level]);
            match inlined {
                Some(number) if own.last().is_none_or(|field| field.number < number) => {
                    let start = rest.partition_point(|field| field.within[level] < number);
                    let (before, group) = rest.split_at(start);
                    let end = self.out.len();
                    self.message(group, first + split + start, level + 1, members)?;
                    self.out.close(number, end);
                    rest = before;
                }
                _ => {
                    let before = own.len() - 1;
                    self.field(last, members.get(first + before, last))?;
                    own = members.trim(&own[..before], first);
                }
            }
        }
        Ok(())
    }

    pub(super) fn field(
        &mut self,
        field: &Field,
        value: Option<&Value>,
    ) -> Result<(), EncodeError> {
        let number = field.number;
        if number == 0 {
            return Ok(());
        }
        let value = value.filter(|value| !value.is_null());
        match (&field.slot.shape, value) {
            (Shape::List(list), Some(Value::Array(items))) => {
                for item in items.iter().rev() {
                    self.element(&field.json, number, &list.item.shape, Some(item))?;
                }
                Ok(())
            }
            (Shape::Map(of), Some(Value::Object(map))) => {
                for (key, value) in map.iter().rev() {
                    let end = self.out.len();
                    self.element(&field.json, 2, &of.value.shape, Some(value))?;
                    self.out.bytes(1, key.as_bytes());
                    self.out.close(number, end);
                }
                Ok(())
            }
            (Shape::List(_) | Shape::Map(_), None) => Ok(()),
            (_, None) if field.pointer => Ok(()),
            (shape, value) => self.element(&field.json, number, shape, value),
        }
    }

    /// Encodes one value, or Go's zero value if it is absent.
    pub(super) fn element(
        &mut self,
        field: &str,
        number: u32,
        shape: &Shape,
        value: Option<&Value>,
    ) -> Result<(), EncodeError> {
        let value = value.unwrap_or(&Value::Null);
        let invalid = |wanted| Err(mismatch(field, value, wanted));
        match (shape, value) {
            (Shape::Bool, Value::Null) => self.out.integer(number, 0),
            (Shape::Bool, Value::Bool(value)) => self.out.integer(number, i64::from(*value)),
            (Shape::Bool, _) => return invalid("bool"),
            (Shape::Int32 | Shape::Int64, value) => {
                let value = match value {
                    Value::Null => Some(0),
                    value => value.as_i64(),
                };
                match value {
                    Some(value) => self.out.integer(number, value),
                    None => return invalid("integer"),
                }
            }
            (Shape::Double, value) => {
                let value = match value {
                    Value::Null => Some(0.0),
                    value => value.as_f64(),
                };
                let Some(value) = value else {
                    return invalid("number");
                };
                self.out.put(&value.to_bits().to_le_bytes());
                self.out.tag(number, Wire::Fixed64);
            }
            (Shape::String, Value::Null) => self.out.bytes(number, b""),
            (Shape::String, Value::String(text)) => self.out.bytes(number, text.as_bytes()),
            (Shape::String, _) => return invalid("string"),
            (Shape::Bytes, value) => return self.base64(field, number, value),
            (shape, value) => {
                // All else is a message.
                let end = self.out.len();
                match (shape, value) {
                    (Shape::Object(id), Value::Object(map)) => self.object(*id, Some(map))?,
                    (Shape::Object(id), Value::Null) => self.object(*id, None)?,
                    (Shape::Object(_), _) => return invalid("object"),
                    (shape, value) => self.special(field, shape, value)?,
                }
                self.out.close(number, end);
            }
        }
        Ok(())
    }
}
