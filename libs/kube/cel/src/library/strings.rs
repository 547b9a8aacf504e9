//! Functions on strings. Indexes count code points.

use super::lists::index;
use super::{Availability, Body, Cost, Registry, format};
use crate::error::{Error, Result, fail};
use crate::formats::named::FORMATS;
use crate::value::{Library, Value, reserve_bytes, reserve_elements};

pub(super) fn register(registry: &mut Registry) {
    let predicate = "string.(string) -> bool";
    registry.generic("contains", predicate, Cost::Contains, |args| {
        Ok(args[0].expect_str()?.contains(args[1].expect_str()?).into())
    });
    registry.generic("startsWith", predicate, Cost::Affix, |args| {
        Ok(args[0]
            .expect_str()?
            .starts_with(args[1].expect_str()?)
            .into())
    });
    registry.generic("endsWith", predicate, Cost::Affix, |args| {
        Ok(args[0]
            .expect_str()?
            .ends_with(args[1].expect_str()?)
            .into())
    });
    let functions: [(&str, &str, Cost, Body); 19] = [
        ("charAt", "string.(int) -> string", Cost::Unit, char_at),
        (
            "indexOf",
            "string.(string) -> int",
            Cost::Traversal,
            |args| search(args, false),
        ),
        (
            "indexOf",
            "string.(string, int) -> int",
            Cost::Traversal,
            |args| search(args, false),
        ),
        (
            "lastIndexOf",
            "string.(string) -> int",
            Cost::Traversal,
            |args| search(args, true),
        ),
        (
            "lastIndexOf",
            "string.(string, int) -> int",
            Cost::Traversal,
            |args| search(args, true),
        ),
        (
            "lowerAscii",
            "string.() -> string",
            Cost::Transform,
            |args| Ok(args[0].expect_str()?.to_ascii_lowercase().into()),
        ),
        (
            "upperAscii",
            "string.() -> string",
            Cost::Transform,
            |args| Ok(args[0].expect_str()?.to_ascii_uppercase().into()),
        ),
        ("trim", "string.() -> string", Cost::Transform, trim),
        (
            "substring",
            "string.(int) -> string",
            Cost::Transform,
            substring,
        ),
        (
            "substring",
            "string.(int, int) -> string",
            Cost::Transform,
            substring,
        ),
        (
            "replace",
            "string.(string, string) -> string",
            Cost::Replace,
            replace,
        ),
        (
            "replace",
            "string.(string, string, int) -> string",
            Cost::Replace,
            replace,
        ),
        (
            "split",
            "string.(string) -> list(string)",
            Cost::Split,
            split,
        ),
        (
            "split",
            "string.(string, int) -> list(string)",
            Cost::Split,
            split,
        ),
        ("join", "list(string).() -> string", Cost::Join, join),
        ("join", "list(string).(string) -> string", Cost::Join, join),
        (
            "format",
            "string.(list(dyn)) -> string",
            Cost::Scan,
            format::format,
        ),
        ("strings.quote", "(string) -> string", Cost::Quote, quote),
        (
            "validate",
            "Format.(string) -> optional(list(string))",
            Cost::Validate,
            validate,
        ),
    ];
    for (name, signature, cost, body) in functions {
        registry.typed(name, signature, cost, body);
    }
    let escape_key: Body = |args| {
        Ok(args[0]
            .expect_str()?
            .replace('~', "~0")
            .replace('/', "~1")
            .into())
    };
    registry
        .typed(
            "jsonpatch.escapeKey",
            "(string) -> string",
            Cost::Transform,
            escape_key,
        )
        .availability = Availability::Patches;

    registry.typed(
        "format.named",
        "(string) -> optional(Format)",
        Cost::Unit,
        |args| {
            let found = FORMATS
                .iter()
                .find(|format| Some(format.name) == args[0].as_str());
            Ok(Value::optional(
                found.map(|format| Library::Format(format).into()),
            ))
        },
    );
    let constants: [Body; FORMATS.len()] = [
        named::<0>,
        named::<1>,
        named::<2>,
        named::<3>,
        named::<4>,
        named::<5>,
        named::<6>,
        named::<7>,
        named::<8>,
        named::<9>,
        named::<10>,
        named::<11>,
        named::<12>,
    ];
    for (format, body) in FORMATS.iter().zip(constants) {
        registry.typed(
            &format!("format.{}", format.name),
            "() -> Format",
            Cost::Unit,
            body,
        );
    }
}

/// An optional count operand, for which a negative value means no limit.
pub(super) fn limit(operand: Option<&Value<'_>>) -> Result<usize> {
    Ok(operand
        .map_or(Ok(-1), Value::expect_int)?
        .try_into()
        .unwrap_or(usize::MAX))
}

/// The byte offset of a code point, or of the end.
fn offset(text: &str, index: i64) -> Option<usize> {
    text.char_indices()
        .map(|(offset, _)| offset)
        .chain([text.len()])
        .nth(index.try_into().ok()?)
}

fn checked_offset(text: &str, index: i64) -> Result<usize> {
    offset(text, index).ok_or_else(|| Error::new(format!("index out of range: {index}")))
}

fn char_at<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let text = args[0].expect_text()?;
    let start = checked_offset(text, args[1].expect_int()?)?;
    Ok(text.part(start..start + text[start..].chars().next().map_or(0, char::len_utf8)))
}

/// The first match that starts at or after an index, or the last that starts at or before it.
fn search<'a>(args: &[Value<'a>], backwards: bool) -> Result<Value<'a>> {
    let (text, needle) = (args[0].expect_str()?, args[1].expect_str()?);
    let found = match args.get(2).map(Value::expect_int).transpose()? {
        None if backwards => text.rfind(needle),
        None => text.find(needle),
        Some(from @ ..0) => return fail!("index out of range: {from}"),
        Some(from) => match offset(text, from).unwrap_or(text.len()) {
            start if needle.is_empty() => Some(start),
            start if start == text.len() => None,
            start if backwards => {
                let end = (start + needle.len()).min(text.len());
                let end = (0..=end)
                    .rfind(|end| text.is_char_boundary(*end))
                    .unwrap_or(0);
                text[..end].rfind(needle)
            }
            start => text[start..].find(needle).map(|found| start + found),
        },
    };
    Ok(index(found.map(|found| text[..found].chars().count())))
}

fn trim<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let text = args[0].expect_text()?;
    let start = text.len() - text.trim_start().len();
    Ok(text.part(start..start + text.trim().len()))
}

fn substring<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let (text, start) = (args[0].expect_text()?, args[1].expect_int()?);
    match args.get(2).map(Value::expect_int).transpose()? {
        Some(end) if start > end => fail!("invalid substring range. start: {start}, end: {end}"),
        Some(end) => Ok(text.part(checked_offset(text, start)?..checked_offset(text, end)?)),
        None => Ok(text.part(checked_offset(text, start)?..text.len())),
    }
}

fn replace<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let (text, old, new) = (
        args[0].expect_str()?,
        args[1].expect_str()?,
        args[2].expect_str()?,
    );
    let replacements = text.matches(old).take(limit(args.get(3))?).count();
    reserve_bytes(replacements.saturating_mul(new.len()))?;
    Ok(text.replacen(old, new, replacements).into())
}

/// An empty separator splits between code points.
fn split<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let (text, separator, limit) = (
        args[0].expect_text()?,
        args[1].expect_str()?,
        limit(args.get(2))?,
    );
    if limit == 0 || (text.is_empty() && separator.is_empty()) {
        return Ok(Value::list([]));
    }
    let cuts = text.match_indices(separator).map(|(at, _)| at);
    let cuts = cuts.filter(|at| !separator.is_empty() || (1..text.len()).contains(at));
    let (mut parts, mut start) = (Vec::new(), 0);
    for end in cuts.take(limit - 1).chain([text.len()]) {
        reserve_elements(parts.len())?;
        parts.push(text.part(start..end));
        start = end + separator.len();
    }
    Ok(Value::list(parts))
}

fn join<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let separator = args.get(1).and_then(Value::as_str).unwrap_or_default();
    let mut joined = String::new();
    for (position, element) in args[0].expect_list()?.iter().enumerate() {
        let element = element?;
        let Some(text) = element.as_str() else {
            return fail!("join: invalid input: {}", element.plain());
        };
        reserve_bytes(joined.len() + text.len())?;
        joined.extend([if position > 0 { separator } else { "" }, text]);
    }
    Ok(joined.into())
}

fn quote<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let mut quoted = String::from('"');
    for character in args[0].expect_str()?.chars() {
        match character {
            '\x07'..='\r' => quoted.extend(['\\', b"abtnvfr"[character as usize - 7].into()]),
            '\\' | '"' => quoted.extend(['\\', character]),
            _ => quoted.push(character),
        }
    }
    Ok((quoted + "\"").into())
}

fn named<'a, const INDEX: usize>(_: &[Value<'a>]) -> Result<Value<'a>> {
    Ok(Library::Format(&FORMATS[INDEX]).into())
}

fn validate<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let Some(Library::Format(format)) = args[0].as_library() else {
        return Err(Error::NO_SUCH_OVERLOAD);
    };
    let violations = (format.validate)(args[1].expect_str()?);
    Ok(Value::optional((!violations.is_empty()).then(|| {
        Value::list(violations.into_iter().map(Value::from))
    })))
}
