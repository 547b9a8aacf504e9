//! Normalization of an already parsed object to its canonical form.

use serde_json::{Map, Value};

use super::leaf::{self, LeafError, Token};
use super::names::{self, Step};
use super::{DecodeError, MAX_NESTING, canon};
use crate::schema::{Schema, Shape, Slot, TypeId};

/// Makes a tree canonical, as if it were encoded as JSON and decoded by [`super::json::read`]. This drops unknown
/// fields, for example.
///
/// # Errors
///
/// If a value is not of its field's type, with Kubernetes' messages. The tree is damaged then.
pub fn normalize(schema: &Schema, id: TypeId, value: &mut Value) -> Result<(), DecodeError> {
    normalize_strictly(schema, id, value).map(drop)
}

/// As [`normalize`]. Returns `false` if [`super::json::read`] would have had something to report, such as an unknown
/// field.
///
/// # Errors
///
/// As [`normalize`].
pub fn normalize_strictly(
    schema: &Schema,
    id: TypeId,
    value: &mut Value,
) -> Result<bool, DecodeError> {
    let mut normalizer = Normalizer {
        schema,
        root: id,
        path: Vec::with_capacity(16),
        depth: 0,
        loose: false,
        is_strict: true,
    };
    normalizer.slot(&Shape::Object(id), value)?;
    if value.is_null() {
        *value = canon::zero_object(schema, id);
    }
    Ok(normalizer.is_strict)
}

/// Works in place: most trees are canonical already, and then nothing is moved.
struct Normalizer<'s> {
    schema: &'s Schema,
    root: TypeId,
    path: Vec<Step<'s, 's>>,
    depth: usize,
    /// Whether mistyped values are kept, as inside a custom resource.
    loose: bool,
    /// Whether a strict decoder would have accepted everything so far.
    is_strict: bool,
}

impl Normalizer<'_> {
    fn slot(&mut self, shape: &Shape, value: &mut Value) -> Result<(), DecodeError> {
        match (shape, &mut *value) {
            (_, Value::Null)
            | (Shape::Raw | Shape::Fields | Shape::Any, _)
            | (Shape::String, Value::String(_))
            | (Shape::Bool, Value::Bool(_)) => {}
            (Shape::Int64, Value::Number(number)) if number.is_i64() => {}
            (Shape::Int32, Value::Number(number))
                if number.as_i64().is_some_and(|it| i32::try_from(it).is_ok()) => {}
            (Shape::SchemaOrList(_) | Shape::SchemaOrBool(_) | Shape::SchemaOrStrings(_), _) => {
                self.schema_or(shape, value)?;
            }
            (Shape::Object(id), Value::Object(map)) => self.object(*id, map)?,
            (Shape::List(list), Value::Array(items)) => self.items(&list.item, items)?,
            (Shape::Strings, Value::Array(items)) => self.items(&Slot::of(Shape::String), items)?,
            (Shape::Map(of), Value::Object(map)) => self.items(&of.value, map.values_mut())?,
            (Shape::Bytes, Value::Array(items)) => {
                self.items(&Slot::of(Shape::Int64), items)?;
                *value = leaf::from_numbers(value).map_err(|number| {
                    self.path.push(Step::Index(0));
                    self.misplaced(&format!("number {number}"))
                })?;
            }
            (Shape::Object(id), _) if self.keeps(*id) => {}
            _ if self.loose && !matches!(shape, Shape::Object(_)) => {}
            _ => *value = self.leaf(shape, value)?,
        }
        Ok(())
    }

    /// Whether a non-object is kept where this type is expected.
    fn keeps(&self, id: TypeId) -> bool {
        self.loose && self.schema.get(id).loose
    }

    fn nested<T>(
        &mut self,
        run: impl FnOnce(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<T, DecodeError> {
        if self.depth >= MAX_NESTING {
            return Err(DecodeError::Value("exceeded max depth".into()));
        }
        self.depth += 1;
        let result = run(self);
        self.depth -= 1;
        result
    }

    fn object(&mut self, id: TypeId, map: &mut Map<String, Value>) -> Result<(), DecodeError> {
        self.nested(|normalizer| {
            let schema = normalizer.schema;
            let of = schema.get(id);
            let around = std::mem::replace(&mut normalizer.loose, of.loose);
            let (mut removed, mut missing) = (Vec::new(), of.never_omitted().len());
            for (key, value) in map.iter_mut() {
                let Some(field) = of.field(key) else {
                    if !of.preserve {
                        normalizer.is_strict = false;
                        removed.push(key.clone());
                    }
                    continue;
                };
                normalizer.path.push(Step::Field(of, field));
                normalizer.slot(&field.slot.shape, value)?;
                normalizer.path.pop();
                missing = missing.saturating_sub(usize::from(!field.omit));
                match canon::is_absent(schema, of.loose, field, value) {
                    true if field.omit || of.loose => removed.push(key.clone()),
                    true => *value = canon::unset(schema, field),
                    false => {}
                }
            }
            for key in removed {
                map.remove(&key);
            }
            if missing > 0 {
                canon::fill(schema, of, map);
            }
            normalizer.loose = around;
            Ok(())
        })
    }

    /// The items of a list, or the values of a map.
    fn items<'v>(
        &mut self,
        slot: &Slot,
        items: impl IntoIterator<Item = &'v mut Value>,
    ) -> Result<(), DecodeError> {
        self.nested(|normalizer| {
            // No message says which one it is.
            normalizer.path.push(Step::Index(0));
            for value in items {
                normalizer.slot(&slot.shape, value)?;
                if value.is_null() && !slot.nullable && !normalizer.loose {
                    *value = canon::zero(normalizer.schema, &slot.shape);
                }
            }
            normalizer.path.pop();
            Ok(())
        })
    }

    fn schema_or(&mut self, shape: &Shape, value: &mut Value) -> Result<(), DecodeError> {
        match (shape, value) {
            (
                Shape::SchemaOrBool(id) | Shape::SchemaOrList(id) | Shape::SchemaOrStrings(id),
                Value::Object(map),
            ) => self.object(*id, map),
            (Shape::SchemaOrList(id), Value::Array(items)) => {
                self.items(&Slot::of(Shape::Object(*id)), items)
            }
            (Shape::SchemaOrStrings(_), Value::Array(items)) => {
                self.items(&Slot::of(Shape::String), items)
            }
            (Shape::SchemaOrBool(_), Value::Bool(_)) => Ok(()),
            (Shape::SchemaOrBool(_), _) => {
                Err(DecodeError::Value("boolean or JSON schema expected".into()))
            }
            (_, value) => {
                *value = Value::Null;
                Ok(())
            }
        }
    }

    fn leaf(&mut self, shape: &Shape, value: &Value) -> Result<Value, DecodeError> {
        let literal;
        let token = match value {
            Value::Null => Token::Null,
            Value::Bool(value) => Token::Bool(*value),
            Value::Number(number) => {
                literal = number.to_string();
                Token::Number(&literal)
            }
            Value::String(text) => {
                // JSON escapes these, and a quantity is read with its escapes.
                self.is_strict &= !text.bytes().any(|byte| byte < b' ');
                Token::Text(text, text.as_bytes())
            }
            Value::Array(_) => Token::Array,
            Value::Object(_) => Token::Object,
        };
        if let Shape::Object(_) | Shape::List(_) | Shape::Strings | Shape::Map(_) = shape {
            return Err(self.misplaced(token.word()));
        }
        leaf::read(shape, &token).map_err(|error| match error {
            LeafError::Type(found) => self.misplaced(&found),
            LeafError::Inner(found, expected) => {
                DecodeError::Value(names::mismatch(&self.path, &found, expected))
            }
            LeafError::Late(text) | LeafError::Now(text) => DecodeError::Value(text),
        })
    }

    fn misplaced(&self, found: &str) -> DecodeError {
        let expected = names::type_at(self.schema, self.root, &self.path);
        DecodeError::Value(names::mismatch(&self.path, found, &expected))
    }
}
