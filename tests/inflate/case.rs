//! A case: one or two fields of a kind, and what each is inflated with. Its text is enough to replay it.

use std::fmt;

use rand::Rng;
use rand::seq::IndexedRandom;

use crate::kinds::{Kind, Shape, Type};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fill {
    /// Different items or entries, valid where the samples know how.
    Distinct,
    /// Copies of one item.
    Equal,
    /// Different items with each of their booleans set.
    Flagged,
    /// Items without content.
    Empty,
    /// As many of those as a request can hold.
    Flood,
    /// Entries with malformed keys, as many as a request can hold.
    Malformed,
    /// Control characters.
    Control,
    Letters,
    Digits,
    /// Short labels between dots.
    Dotted,
    /// Short names between slashes.
    Slashed,
    /// The largest number of the type.
    Largest,
    Million,
}

const LISTS: [Fill; 5] = [
    Fill::Distinct,
    Fill::Equal,
    Fill::Flagged,
    Fill::Empty,
    Fill::Flood,
];
const MAPS: [Fill; 2] = [Fill::Distinct, Fill::Malformed];
const TEXTS: [Fill; 5] = [
    Fill::Letters,
    Fill::Digits,
    Fill::Dotted,
    Fill::Slashed,
    Fill::Control,
];
const COUNTS: [Fill; 2] = [Fill::Largest, Fill::Million];

#[derive(Clone)]
pub(crate) struct Inflation {
    pub(crate) path: String,
    pub(crate) fill: Fill,
}

#[derive(Clone)]
pub(crate) struct Case {
    pub(crate) kind: String,
    pub(crate) inflations: Vec<Inflation>,
}

impl Case {
    /// Each field alone: a list or a map with every fill, a string or a count with a random one.
    pub(crate) fn singles(kind: &Kind, random: &mut impl Rng) -> Vec<Self> {
        let mut cases = Vec::new();
        for (path, shape) in kind.fields() {
            let mut fills = match shape {
                Shape::List => LISTS.to_vec(),
                Shape::Text => vec![*TEXTS.choose(random).unwrap()],
                Shape::Count => vec![*COUNTS.choose(random).unwrap()],
                _ => MAPS.to_vec(),
            };
            let item = path.split('.').fold(kind.root(), Type::child).child("*");
            if item.booleans().next().is_none() {
                fills.retain(|fill| *fill != Fill::Flagged);
            }
            cases.extend(fills.into_iter().map(|fill| Self {
                kind: kind.id.clone(),
                inflations: vec![Inflation {
                    path: path.clone(),
                    fill,
                }],
            }));
        }
        cases
    }

    /// Two of `singles` together. Fields near the root are preferred, since they multiply the others.
    pub(crate) fn pair(singles: &[Self], random: &mut impl Rng) -> Option<Self> {
        let weight = |case: &Self| 0.5_f64.powi(case.path().split('.').count() as i32);
        let mut pair = singles.choose_weighted(random, weight).ok()?.clone();
        let others = Vec::from_iter(singles.iter().filter(|it| it.path() != pair.path()));
        let other = others.choose(random)?;
        pair.inflations.push(other.inflations[0].clone());
        Some(pair)
    }

    /// The path of the first field.
    pub(crate) fn path(&self) -> &str {
        &self.inflations[0].path
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (kind, inflations) = text.split_once(':')?;
        let inflations = inflations.split('+').map(|inflation| {
            let (path, name) = inflation.split_once('=')?;
            let mut fills = LISTS.into_iter().chain(MAPS).chain(TEXTS).chain(COUNTS);
            let fill = fills.find(|fill| format!("{fill:?}") == name)?;
            Some(Inflation {
                path: path.to_owned(),
                fill,
            })
        });
        Some(Self {
            kind: kind.to_owned(),
            inflations: inflations.collect::<Option<_>>()?,
        })
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self
            .inflations
            .iter()
            .map(|it| format!("{}={:?}", it.path, it.fill));
        write!(f, "{}:{}", self.kind, Vec::from_iter(parts).join("+"))
    }
}
