//! Parses the parts of a JSON document that an [`Outline`] shows, in one pass.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{DeserializeSeed, Error as _, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::{Item, Omitted, Outline};

/// A value, divided by an outline.
pub(crate) struct Split<'a> {
    /// Null if the value is hidden.
    pub(crate) shown: Value,
    pub(crate) omitted: Omitted<'a>,
}

/// Returns `None` if the text is no JSON or does not have the outline's shape, or if an object that the outline divides
/// has a repeated or escaped name.
pub(crate) fn split(json: &[u8], outline: Outline) -> Option<Split<'_>> {
    let mut parser = serde_json::Deserializer::from_str(std::str::from_utf8(json).ok()?);
    let split = Seed(outline).deserialize(&mut parser).ok()?;
    parser.end().ok()?;
    Some(split)
}

/// Reads a value of this outline.
struct Seed(Outline);

impl<'a> DeserializeSeed<'a> for Seed {
    type Value = Split<'a>;

    fn deserialize<D: Deserializer<'a>>(self, parser: D) -> Result<Split<'a>, D::Error> {
        match self.0 {
            Outline::Shown => Ok(Split {
                shown: Value::deserialize(parser)?,
                omitted: Omitted::Nothing,
            }),
            Outline::Hidden => Ok(Split {
                shown: Value::Null,
                omitted: Omitted::All(<&RawValue>::deserialize(parser)?.get()),
            }),
            Outline::Emptied => Ok(Split {
                shown: Map::new().into(),
                ..Self(Outline::Hidden).deserialize(parser)?
            }),
            Outline::Only(_) | Outline::Except(_) => parser.deserialize_map(Members(self.0)),
            Outline::Each(item) => parser.deserialize_seq(Items(*item)),
        }
    }
}

/// Reads an object of this outline.
struct Members(Outline);

impl<'a> Visitor<'a> for Members {
    type Value = Split<'a>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut input: A) -> Result<Split<'a>, A::Error> {
        let mut shown = Map::new();
        let mut members = BTreeMap::new();
        while let Some(name) = input.next_key::<&str>()? {
            let outline = self.0.member(name);
            let member = input.next_value_seed(Seed(outline))?;
            let mut is_repeated = false;
            if !matches!(outline, Outline::Hidden) {
                is_repeated |= shown.insert(name.to_owned(), member.shown).is_some();
            }
            if !member.omitted.is_nothing() {
                is_repeated |= members.insert(name, member.omitted).is_some();
            }
            if is_repeated {
                return Err(A::Error::custom("a name is repeated"));
            }
        }
        let omitted = if members.is_empty() {
            Omitted::Nothing
        } else {
            Omitted::Members(members)
        };
        Ok(Split {
            shown: shown.into(),
            omitted,
        })
    }
}

/// Reads a list whose items have this outline.
struct Items(Outline);

impl<'a> Visitor<'a> for Items {
    type Value = Split<'a>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut input: A) -> Result<Split<'a>, A::Error> {
        let mut shown = Vec::new();
        let mut items = Vec::new();
        while let Some(item) = input.next_element_seed(Seed(self.0))? {
            if item.omitted.text().is_none() {
                shown.push(item.shown);
            }
            items.push(Item {
                position: items.len(),
                omitted: item.omitted,
            });
        }
        let omitted = if items.iter().all(|it| it.omitted.is_nothing()) {
            Omitted::Nothing
        } else {
            Omitted::Items(items)
        };
        Ok(Split {
            shown: shown.into(),
            omitted,
        })
    }
}
