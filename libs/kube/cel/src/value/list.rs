//! Lists, including those that `x-kubernetes-list-type` makes sets or maps.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use serde_json::Value as Json;

use super::map::Key;
use super::{Extent, Value, reserve_elements, view};
use crate::error::{Error, Result, fail};
use crate::schema::{Kind, ListType, Schema};

/// The values of the key fields of an element of a list of type `map`.
type EntryKey<'a> = Vec<Option<Key<'a>>>;

/// A list.
#[derive(Clone, Debug)]
pub struct List<'a>(Storage<'a>);

#[derive(Clone, Debug)]
enum Storage<'a> {
    /// With the schema of the array.
    View(&'a [Json], Option<&'a Schema>),
    Built(Arc<Built<'a>>),
}

#[derive(Clone, Debug)]
struct Built<'a> {
    elements: Vec<Value<'a>>,
    extent: Extent,
    /// Kept from the left operand of `+`, if that is a set or a map.
    list_type: Option<&'a ListType>,
}

impl<'a> List<'a> {
    pub(crate) fn new(elements: Vec<Value<'a>>) -> Self {
        Self::typed(elements, None)
    }

    pub(super) fn view(items: &'a [Json], schema: Option<&'a Schema>) -> Self {
        Self(Storage::View(items, schema))
    }

    pub(crate) fn len(&self) -> usize {
        match &self.0 {
            Storage::View(items, _) => items.len(),
            Storage::Built(built) => built.elements.len(),
        }
    }

    /// The element at an index below the length.
    pub(crate) fn at(&self, index: usize) -> Result<Value<'a>> {
        match &self.0 {
            Storage::View(items, schema) => {
                view::read(&items[index], schema.and_then(Schema::items))
            }
            Storage::Built(built) => Ok(built.elements[index].clone()),
        }
    }

    pub(crate) fn iter(
        &self,
    ) -> impl DoubleEndedIterator<Item = Result<Value<'a>>> + ExactSizeIterator {
        (0..self.len()).map(|index| self.at(index))
    }

    pub(crate) fn to_vec(&self) -> Result<Vec<Value<'a>>> {
        self.iter().collect()
    }

    pub(super) fn extent(&self) -> Extent {
        match &self.0 {
            Storage::View(items, _) => Extent::flat(items.len()),
            Storage::Built(built) => built.extent,
        }
    }

    /// Appends in place if nothing else refers to this list.
    pub(crate) fn push(&mut self, element: Value<'a>) -> Result<()> {
        if let Storage::View(..) = self.0 {
            *self = Self::new(self.to_vec()?);
        }
        if let Storage::Built(built) = &mut self.0 {
            let built = Arc::make_mut(built);
            built.extent = built.extent.containing(&element);
            built.elements.push(element);
        }
        Ok(())
    }

    /// `element in self`.
    pub(crate) fn contains(&self, element: &Value<'a>) -> Result<bool> {
        if !self.has_schema() {
            return Ok(self
                .iter()
                .flatten()
                .any(|item| element.equals(&item) == Ok(true)));
        }
        let mut outcome = Ok(false);
        for item in self.iter() {
            match item.and_then(|item| item.equals(element)) {
                Ok(true) => return Ok(true),
                other => outcome = outcome.and(other),
            }
        }
        outcome
    }

    /// `self + other`: a union for sets, and for maps a merge in which `other` replaces entries with equal keys.
    pub(crate) fn concat(&self, other: &Self) -> Result<Self> {
        let list_type = self.list_type();
        if list_type.is_none() && !self.has_schema() && (self.len() == 0 || other.len() == 0) {
            return Ok(if self.len() == 0 { other } else { self }.clone());
        }
        reserve_elements(self.len() + other.len())?;
        let mut elements = self.to_vec()?;
        let added = other.to_vec()?;
        match list_type {
            Some(ListType::Set) => {
                let mut seen = self.set()?;
                for element in added {
                    if seen.insert(set_key(&element)?) {
                        elements.push(element);
                    }
                }
            }
            Some(ListType::Map(fields)) => {
                let positions = self.positions(fields)?;
                for element in added {
                    match positions.get(&map_key(&element, fields)) {
                        Some(position) => elements[*position] = element,
                        None => elements.push(element),
                    }
                }
            }
            _ => elements.extend(added),
        }
        Ok(Self::typed(elements, list_type))
    }

    /// Equality, which ignores order if this list is a set or a map.
    pub(super) fn equals(&self, other: &Value<'a>) -> Result<bool> {
        let list_type = self.list_type();
        let strict = list_type.is_some() || self.has_schema();
        let other = match other {
            Value::List(other) if other.len() == self.len() => other,
            Value::List(_) => return Ok(false),
            _ => {
                return if strict {
                    Err(Error::NO_SUCH_OVERLOAD)
                } else {
                    Ok(false)
                };
            }
        };
        match list_type {
            Some(ListType::Set) => Ok(self.set()? == other.set()?),
            Some(ListType::Map(fields)) => {
                let positions = self.positions(fields)?;
                let mut matched = HashSet::new();
                for element in other.iter() {
                    let element = element?;
                    match positions.get(&map_key(&element, fields)) {
                        Some(position) if self.at(*position)?.equals(&element)? => {
                            matched.insert(*position)
                        }
                        _ => return Ok(false),
                    };
                }
                Ok(matched.len() == positions.len())
            }
            _ => {
                for (left, right) in self.iter().zip(other.iter()) {
                    let (left, right) = (left?, right?);
                    let equal = if strict {
                        left.equals(&right)?
                    } else {
                        left.equals_nullable(&right) != Ok(false)
                    };
                    if !equal {
                        return Ok(false);
                    }
                }
                Ok(true)
            }
        }
    }

    fn typed(elements: Vec<Value<'a>>, list_type: Option<&'a ListType>) -> Self {
        let extent = elements.iter().fold(Extent::flat(0), Extent::containing);
        Self(Storage::Built(Arc::new(Built {
            elements,
            extent,
            list_type,
        })))
    }

    /// Lists with a schema fail comparisons with other types, where other lists are just unequal.
    pub(crate) fn has_schema(&self) -> bool {
        matches!(self.0, Storage::View(_, Some(_)))
    }

    /// `None` for an ordinary list.
    fn list_type(&self) -> Option<&'a ListType> {
        match &self.0 {
            Storage::View(_, schema) => match (*schema)?.kind() {
                Kind::Array {
                    list_type: list_type @ (ListType::Set | ListType::Map(_)),
                    ..
                } => Some(list_type),
                _ => None,
            },
            Storage::Built(built) => built.list_type,
        }
    }

    fn set(&self) -> Result<HashSet<Option<Key<'a>>>> {
        self.iter().map(|element| set_key(&element?)).collect()
    }

    fn positions(&self, fields: &'a [String]) -> Result<HashMap<EntryKey<'a>, usize>> {
        self.iter()
            .enumerate()
            .map(|(position, element)| Ok((map_key(&element?, fields), position)))
            .collect()
    }
}

fn set_key<'a>(element: &Value<'a>) -> Result<Option<Key<'a>>> {
    match element {
        Value::List(_) | Value::Map(_) => {
            fail!("listSet operations are only supported on lists of scalar values")
        }
        _ => Ok(Key::of(element)),
    }
}

fn map_key<'a>(element: &Value<'a>, fields: &'a [String]) -> EntryKey<'a> {
    let field = |name: &'a String| match element {
        Value::Map(map) => Key::of(&map.field(name).ok()??),
        _ => None,
    };
    fields.iter().map(field).collect()
}
