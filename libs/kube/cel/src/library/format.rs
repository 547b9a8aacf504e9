//! `format`, as in version 2 of cel-go's string library: numbers are written for the locale en-US.

use gocompat::quote::quote;

use super::conversions;
use crate::error::{Error, Result, error, fail};
use crate::formats::float;
use crate::formats::time::atoi;
use crate::types::{DURATION, TIMESTAMP};
use crate::value::{Value, reserve_bytes};

const DEFAULT_PRECISION: usize = 6;
const UNEXPECTED_END: &str = "unexpected end of string";

/// A conversion such as `%.2f`.
#[derive(Clone, Copy)]
pub(crate) struct Clause {
    verb: u8,
    precision: usize,
}

pub(crate) enum Piece<'t> {
    Text(&'t str),
    /// With the index of its argument.
    Clause(Clause, usize),
}

/// The pieces of a format string. Iteration must stop at the first error.
pub(crate) struct Template<'t> {
    rest: &'t str,
    arguments: usize,
    used: usize,
}

impl<'t> Template<'t> {
    pub(crate) fn new(text: &'t str, arguments: usize) -> Self {
        Self {
            rest: text,
            arguments,
            used: 0,
        }
    }

    fn clause(&mut self, text: &'t str) -> Result<Clause> {
        let (precision, text) = match text.strip_prefix('.') {
            None => (DEFAULT_PRECISION, text),
            Some(text) => {
                let end = text.find(|c: char| !c.is_ascii_digit());
                let end = end.ok_or_else(|| {
                    error!(
                        "error while parsing precision: could not find end of precision specifier"
                    )
                })?;
                let precision = atoi(&text[..end])
                    .map_err(|error| error!("error while parsing precision: error while converting precision to integer: {error}"))?;
                (precision as usize, &text[end..])
            }
        };
        let verb = text.as_bytes()[0];
        if !b"sdfebxXo".contains(&verb) {
            return fail!("unrecognized formatting clause \"{}\"", char::from(verb));
        }
        self.rest = &text[1..];
        Ok(Clause { verb, precision })
    }

    fn exhausted(&self) -> Option<Error> {
        (self.used >= self.arguments).then(|| error!("index {} out of range", self.used))
    }
}

impl<'t> Iterator for Template<'t> {
    type Item = Result<Piece<'t>>;

    fn next(&mut self) -> Option<Self::Item> {
        let text;
        (text, self.rest) = match self.rest.as_bytes() {
            [] => return None,
            [b'%'] => return Some(Err(Error::new(UNEXPECTED_END))),
            [b'%', b'%', ..] => ("%", &self.rest[2..]),
            [b'%', ..] => {
                if let Some(error) = self.exhausted() {
                    return Some(Err(error));
                }
                self.used += 1;
                let clause = self
                    .clause(&self.rest[1..])
                    .map_err(|error| error!("could not parse formatting clause: {error}"));
                return Some(clause.map(|clause| Piece::Clause(clause, self.used - 1)));
            }
            _ => self
                .rest
                .split_at(self.rest.find('%').unwrap_or(self.rest.len())),
        };
        Some(Ok(Piece::Text(text)))
    }
}

impl Clause {
    pub(crate) fn accepts(self, type_name: &str) -> bool {
        let accepted: &[&str] = match self.verb {
            b's' => &[
                "list",
                "map",
                "int",
                "uint",
                "double",
                "bool",
                "string",
                "bytes",
                "type",
                "null_type",
                TIMESTAMP,
                DURATION,
            ],
            b'f' | b'e' => &["double", "string"],
            b'b' => &["int", "uint", "bool"],
            b'x' | b'X' => &["int", "uint", "string", "bytes"],
            _ => &["int", "uint"],
        };
        accepted.contains(&type_name)
    }

    pub(crate) fn rejection(self, type_name: &str) -> String {
        let rule = match self.verb {
            b's' => {
                "string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, types, durations, and timestamps"
            }
            b'd' => "decimal clause can only be used on integers",
            b'f' => "fixed-point clause can only be used on doubles",
            b'e' => "scientific clause can only be used on doubles",
            b'b' => "only integers and bools can be formatted as binary",
            b'o' => "octal clause can only be used on integers",
            _ => "only integers, byte buffers, and strings can be formatted as hex",
        };
        format!("{rule}, was given {type_name}")
    }

    fn apply(self, value: &Value<'_>) -> Result<String> {
        let rejected = || Error::new(self.rejection(value.type_name()));
        let hex = |bytes: &[u8]| {
            bytes
                .iter()
                .map(|byte| self.digits((*byte).into(), 2))
                .collect()
        };
        Ok(match (self.verb, value) {
            _ if !self.accepts(value.type_name()) => return Err(rejected()),
            (b's', Value::List(_) | Value::Map(_) | Value::Null) => nested(value)?,
            (b's', _) => text(value)?,
            (b'f' | b'e', Value::Double(number)) => self.localized(*number),
            (b'f' | b'e', _) => {
                let name = value
                    .as_str()
                    .filter(|name| ["NaN", "Infinity", "-Infinity"].contains(name));
                self.localized(name.and_then(float::parse).ok_or_else(rejected)?)
            }
            (_, Value::String(text)) => hex(text.as_bytes()),
            (_, Value::Bytes(bytes)) => hex(bytes),
            (_, Value::Bool(value)) => u8::from(*value).to_string(),
            _ => {
                let number = value.as_whole_number().ok_or_else(rejected)?;
                format!(
                    "{}{}",
                    if number < 0 { "-" } else { "" },
                    self.digits(number.unsigned_abs(), 0)
                )
            }
        })
    }

    fn digits(self, number: u128, width: usize) -> String {
        match self.verb {
            b'b' => format!("{number:b}"),
            b'o' => format!("{number:o}"),
            b'x' => format!("{number:0width$x}"),
            b'X' => format!("{number:0width$X}"),
            _ => number.to_string(),
        }
    }

    /// `1,234.50` or `1.234500×10⁰³`. For `%e`, cel-go passes the precision as the width.
    fn localized(self, number: f64) -> String {
        // The number formatter keeps its digit counts in one byte.
        let precision = usize::from(self.precision as u8);
        let magnitude = match number.abs() {
            f64::INFINITY => "∞".to_owned(),
            nan if nan.is_nan() => "NaN".to_owned(),
            finite if self.verb == b'f' => grouped(&format!("{finite:.precision$}")),
            finite => {
                let (digits, exponent) =
                    float::split_exponent(&format!("{finite:.DEFAULT_PRECISION$e}"));
                let raise = |c: char| {
                    c.to_digit(10)
                        .and_then(|digit| "⁰¹²³⁴⁵⁶⁷⁸⁹".chars().nth(digit as usize))
                };
                let raised: String = format!("{:02}", exponent.abs())
                    .chars()
                    .filter_map(raise)
                    .collect();
                format!("{digits}×10{}{raised}", if exponent < 0 { "⁻" } else { "" })
            }
        };
        let signed = format!("{}{magnitude}", if number < 0.0 { "-" } else { "" });
        let width = if self.verb == b'e' {
            usize::from(self.precision as u16)
        } else {
            0
        };
        format!("{signed:>width$}")
    }
}

pub(super) fn format<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let arguments = args[1].expect_list()?;
    let mut template = Template::new(args[0].expect_str()?, arguments.len());
    let mut formatted = String::new();
    while let Some(piece) = template.next() {
        match piece {
            Ok(Piece::Text(text)) => formatted.push_str(text),
            Ok(Piece::Clause(clause, index)) => match clause.apply(&arguments.at(index)?) {
                Ok(text) => formatted.push_str(&text),
                Err(error) if error.is_cost_limit() => return Err(error),
                Err(error) => return fail!("error during formatting: {error}"),
            },
            Err(error) if error == Error::new(UNEXPECTED_END) => {
                return Err(template.exhausted().unwrap_or(error));
            }
            Err(error) => return Err(error),
        }
        reserve_bytes(formatted.len())?;
    }
    Ok(formatted.into())
}

fn text(value: &Value<'_>) -> Result<String> {
    conversions::string(value).map_err(|error| {
        error!(
            "could not convert argument {} to string",
            quote(error.to_string())
        )
    })
}

/// A list, a map or one of their elements, in a notation close to CEL's.
fn nested(value: &Value<'_>) -> Result<String> {
    let mut length = 0;
    let mut counted = |text: String| {
        length += text.len() + size_of::<String>();
        reserve_bytes(length).map(|()| text)
    };
    Ok(match value {
        Value::Null => "null".to_owned(),
        Value::Bool(_) | Value::Int(_) | Value::Uint(_) | Value::Type(_) => value.plain(),
        Value::Double(number) => float::non_finite(*number)
            .map_or_else(|| format!("{number:.DEFAULT_PRECISION$}"), quote),
        Value::String(text) => quote(&**text),
        Value::Bytes(_) => format!("b{}", quote(text(value)?)),
        Value::Duration(_) => format!("duration({})", quote(text(value)?)),
        Value::Timestamp(_) => format!("timestamp({})", quote(text(value)?)),
        Value::List(list) => {
            let elements = list.iter().map(|element| counted(nested(&element?)?));
            format!("[{}]", elements.collect::<Result<Vec<_>>>()?.join(", "))
        }
        Value::Map(map) => {
            let mut entries = Vec::new();
            for (key, value) in map.iter() {
                if !matches!(
                    key,
                    Value::String(_) | Value::Bool(_) | Value::Int(_) | Value::Uint(_)
                ) {
                    return fail!(
                        "no formatting function for map key of type {}",
                        key.type_name()
                    );
                }
                entries.push([counted(nested(&key)?)?, counted(nested(&value?)?)?]);
            }
            entries.sort_by(|left, right| left[0].cmp(&right[0]));
            format!(
                "{{{}}}",
                entries
                    .iter()
                    .map(|entry| entry.join(":"))
                    .collect::<Vec<_>>()
                    .join(", ")
            )
        }
        _ => return fail!("no formatting function for {}", value.type_name()),
    })
}

/// Separates the thousands of an unsigned decimal number.
fn grouped(number: &str) -> String {
    let whole = number.find('.').unwrap_or(number.len());
    let mut text = String::new();
    for (position, character) in number.char_indices() {
        if (1..whole).contains(&position) && (whole - position).is_multiple_of(3) {
            text.push(',');
        }
        text.push(character);
    }
    text
}
