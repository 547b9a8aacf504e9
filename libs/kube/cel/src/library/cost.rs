//! The cost models of functions, and the actual cost of a call. `estimate` has the static counterpart of each.

use crate::value::{Library, Value};

/// The cost of reading one character or byte.
pub(crate) const PER_BYTE: f64 = 0.1;
/// The assumed number of states for each character of a regular expression.
pub(crate) const PER_PATTERN_BYTE: f64 = 0.25;

/// How a function is charged.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Cost {
    Unit,
    /// A unit, for a function that returns an operand or a part of one.
    Passthrough,
    IndexList,
    IndexMap,
    Equal,
    /// By the shorter operand.
    Comparison,
    InList,
    ConcatText,
    ConcatLists,
    /// By the second operand.
    Affix,
    Contains,
    Matches,
    Find,
    /// One pass over the first operand.
    Scan,
    /// The same, with a result that is no larger.
    Transform,
    /// Two passes.
    ScanTwice,
    Encode,
    Decode,
    Quote,
    Replace,
    Split,
    Join,
    /// By everything in the first operand.
    Traversal,
    /// By the product of two lists' sizes, so many times.
    Sets(u8),
    Slice,
    Range,
    Reverse,
    Flatten,
    Distinct,
    /// By the square of the last operand's size.
    Sort {
        text_keys: bool,
    },
    Subnet {
        of_cidr: bool,
        parses: bool,
    },
    Validate,
    Selector,
    Authorization,
}

impl Cost {
    /// A call and the creation of a list.
    pub(crate) const NEW_LIST: u64 = 11;
    /// Allows two checks in one expression.
    pub(crate) const CHECK: u64 = 350_000;

    /// The model for a call whose overload is chosen at run time.
    pub(super) fn when_dynamic(self) -> Self {
        match self {
            Self::Traversal | Self::Authorization => self,
            Self::Subnet { of_cidr, .. } => Self::Subnet {
                of_cidr,
                parses: false,
            },
            _ => Self::Unit,
        }
    }

    /// The part of the cost that the operands determine.
    pub(crate) fn of_operands(self, operands: &[Value<'_>]) -> u64 {
        let size = |index: usize| size(&operands[index]);
        let scan = |index: usize| scaled(size(index), PER_BYTE);
        let search = |text: u64, pattern: u64| {
            scaled(text + 1, PER_BYTE).saturating_mul(scaled(pattern, PER_PATTERN_BYTE))
        };
        let new_list = |elements: u64, factor: f64| {
            Self::NEW_LIST.saturating_add((elements as f64 * factor) as u64)
        };
        match self {
            Self::Unit
            | Self::Passthrough
            | Self::IndexList
            | Self::IndexMap
            | Self::ConcatLists => 1,
            Self::Equal if operands[0].as_library().is_some() => 1,
            Self::Equal | Self::Comparison => {
                scaled(smaller_size(&operands[0], &operands[1]), PER_BYTE)
            }
            Self::InList => size(1),
            Self::ConcatText => scaled(size(0) + size(1), PER_BYTE),
            Self::Affix => scan(1),
            Self::Contains => scan(0).saturating_mul(scan(1)),
            Self::Matches | Self::Find => search(size(0), size(1)),
            Self::Scan | Self::Transform | Self::Encode | Self::Decode | Self::Quote => scan(0),
            Self::ScanTwice | Self::Replace | Self::Split => scaled(size(0), 2.0 * PER_BYTE),
            Self::Join | Self::Slice | Self::Range | Self::Reverse => 0,
            Self::Traversal => traversal(&operands[0]),
            Self::Sets(passes) => size(0)
                .saturating_mul(size(1))
                .saturating_mul(passes.into())
                .saturating_add(1),
            Self::Flatten => {
                let depth = operands
                    .get(1)
                    .and_then(Value::as_double)
                    .filter(|depth| *depth >= 0.0);
                let is_optional = matches!(operands[0], Value::Optional(_));
                new_list(if is_optional { 1 } else { size(0) }, depth.unwrap_or(1.0))
            }
            Self::Distinct | Self::Sort { .. } => {
                let keys = operands.len() - 1;
                let first = operands[keys]
                    .expect_list()
                    .ok()
                    .and_then(|keys| keys.iter().next());
                let is_text = matches!(first, Some(Ok(Value::String(_) | Value::Bytes(_))));
                new_list(
                    size(keys).saturating_mul(size(keys)),
                    if is_text { 2.0 + PER_BYTE } else { 2.0 },
                )
            }
            Self::Subnet { of_cidr, parses } => {
                scaled(2 * size(0), PER_BYTE)
                    + if of_cidr { scan(0) + 1 } else { 0 }
                    + if parses { scan(1) } else { 0 }
            }
            Self::Validate => match operands[0].as_library() {
                Some(Library::Format(format)) => search(size(1), format.regex_size),
                _ => 1,
            },
            Self::Selector => selector_cost(size(1)),
            Self::Authorization => Self::CHECK,
        }
    }

    /// The part of the cost that the result determines.
    pub(crate) fn of_result(self, result: &Value<'_>) -> u64 {
        match self {
            Self::Join => scaled(size(result), 2.0 * PER_BYTE),
            Self::Slice | Self::Range | Self::Reverse => Self::NEW_LIST + size(result),
            _ => 0,
        }
    }

    /// The work of comparisons that descend into elements, which the cost ignores.
    pub(crate) fn work(self, operands: &[Value<'_>]) -> u64 {
        let weight = |index: usize| operands[index].extent().weight;
        match self {
            Self::Equal | Self::Comparison => weight(0).min(weight(1)),
            Self::InList => weight(1),
            Self::Traversal | Self::Flatten => weight(0),
            Self::Distinct => weight(0).saturating_mul(size(&operands[0])),
            Self::Sets(_) => weight(0).saturating_mul(size(&operands[1])),
            // `size` counts the characters of a string, and with `dyn` operands `in` and `<` cost a unit.
            Self::Unit => match operands {
                [_, Value::List(_)] => weight(1) / 8,
                [Value::String(_) | Value::Bytes(_), ..] => weight(0) / 8,
                _ => 0,
            },
            _ => 0,
        }
    }
}

/// A size times a factor, rounded up.
pub(crate) fn scaled(size: u64, factor: f64) -> u64 {
    (size as f64 * factor).ceil() as u64
}

/// Parsing a selector, and a list with one requirement for every two characters.
pub(crate) fn selector_cost(length: u64) -> u64 {
    scaled(length, PER_BYTE)
        .saturating_add(scaled(scaled(length, 0.5), 50.0))
        .saturating_add(10)
}

fn size(value: &Value<'_>) -> u64 {
    match (value, value.as_library()) {
        (Value::Optional(Some(inner)), _) => size(inner),
        (_, Some(Library::Ip(address))) => {
            if address.is_ipv4() {
                4
            } else {
                16
            }
        }
        (_, Some(Library::Cidr(network))) => network.prefix_len().div_ceil(8).into(),
        _ => value.size().map_or(1, |size| size as u64),
    }
}

/// Does not count the characters of a string that is clearly the longer one.
fn smaller_size(left: &Value<'_>, right: &Value<'_>) -> u64 {
    match (left.as_str().map(str::len), right.as_str().map(str::len)) {
        (Some(long), Some(short)) if long / 4 >= short => size(right),
        (Some(short), Some(long)) if long / 4 >= short => size(left),
        _ => size(left).min(size(right)),
    }
}

fn traversal(value: &Value<'_>) -> u64 {
    let element =
        |element: crate::error::Result<Value<'_>>| element.map_or(1, |element| traversal(&element));
    match value {
        Value::String(text) => (text.len() as f64 * PER_BYTE) as u64,
        Value::Bytes(bytes) => (bytes.len() as f64 * PER_BYTE) as u64,
        Value::List(list) => list.iter().map(element).sum(),
        Value::Map(map) => map
            .iter()
            .map(|(key, value)| traversal(&key) + element(value))
            .sum(),
        _ => 1,
    }
}
