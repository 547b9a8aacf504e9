//! Type conversions.

use super::operators::{in_range, signed, unsigned};
use super::{Body, Cost, Registry};
use crate::error::{Error, Result, error};
use crate::formats::float;
use crate::formats::time::{NANOS_PER_SECOND, Timestamp, duration_in};
use crate::types;
use crate::value::{Library, Text, Value};

const TWO_TO_63: f64 = (1_u64 << 63) as f64;

pub(super) fn register(registry: &mut Registry) {
    registry.generic("dyn", "(A) -> dyn", Cost::Passthrough, |args| {
        Ok(args[0].clone())
    });
    registry.generic("type", "(A) -> type(A)", Cost::Passthrough, |args| {
        Ok(Value::Type(Text::Shared(args[0].type_name().into())))
    });
    let conversions: [(&str, &[&str], Body); 8] = [
        ("bool", &["string"], to_bool),
        ("bytes", &["string"], |args| {
            Ok(Value::Bytes(args[0].expect_str()?.as_bytes().into()))
        }),
        ("double", &["int", "string", "uint"], double),
        ("duration", &["string"], |args| duration(&args[0])),
        (
            "int",
            &["double", "duration", "string", "timestamp", "uint"],
            int,
        ),
        (
            "string",
            &[
                "bool",
                "bytes",
                "double",
                "duration",
                "int",
                "timestamp",
                "uint",
                "IP",
                "CIDR",
            ],
            |args| string(&args[0]).map(Value::from),
        ),
        ("timestamp", &["int", "string"], |args| timestamp(&args[0])),
        ("uint", &["double", "int", "string"], uint),
    ];
    for (target, sources, body) in conversions {
        registry.typed(
            target,
            &format!("({target}) -> {target}"),
            Cost::Passthrough,
            |args| Ok(args[0].clone()),
        );
        for source in sources {
            let cost = match (*source, target) {
                ("string", "bytes") => Cost::Encode,
                ("bytes", "string") => Cost::Decode,
                _ => Cost::Unit,
            };
            registry.typed(target, &format!("({source}) -> {target}"), cost, body);
        }
    }
}

pub(crate) fn duration(value: &Value<'_>) -> Result<Value<'static>> {
    gocompat::duration::parse(value.expect_str()?)
        .map(Value::Duration)
        .map_err(|_| unparsable(types::DURATION))
}

pub(crate) fn timestamp(value: &Value<'_>) -> Result<Value<'static>> {
    in_range(match value {
        Value::Int(seconds) => {
            Timestamp::EPOCH.plus(i128::from(*seconds) * i128::from(NANOS_PER_SECOND))
        }
        _ => Timestamp::parse(value.expect_str()?)
            .ok_or_else(|| unparsable(types::TIMESTAMP))?
            .plus(0),
    })
}

pub(super) fn string(value: &Value<'_>) -> Result<String> {
    match (value, value.as_library()) {
        (Value::Bytes(bytes), _) => String::from_utf8(bytes.to_vec())
            .map_err(|_| error!("invalid UTF-8 in bytes, cannot convert to string")),
        (Value::Duration(nanos), _) => Ok(format!("{}s", duration_in(*nanos, NANOS_PER_SECOND))),
        (_, Some(Library::Ip(address))) => Ok(address.to_string()),
        (_, Some(Library::Cidr(network))) => Ok(network.to_string()),
        _ => Ok(value.plain()),
    }
}

fn to_bool<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    gocompat::strconv::parse_bool(args[0].expect_str()?.as_bytes())
        .map(Value::Bool)
        .map_err(|_| unparsable("bool"))
}

fn double<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let number = args[0].as_str().map_or(args[0].as_double(), float::parse);
    number
        .map(Value::Double)
        .ok_or_else(|| unparsable("double"))
}

fn int<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    Ok(Value::Int(match &args[0] {
        Value::Double(number) => signed((number.abs() < TWO_TO_63).then_some(*number as i64))?,
        Value::Uint(number) => signed((*number).try_into().ok())?,
        Value::Duration(nanos) => *nanos,
        Value::Timestamp(instant) => instant.unix_seconds(),
        other => other.expect_str()?.parse().map_err(|_| unparsable("int"))?,
    }))
}

fn uint<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match &args[0] {
        Value::Double(number) => unsigned(
            (0.0..2.0 * TWO_TO_63)
                .contains(number)
                .then_some(*number as u64),
        ),
        Value::Int(number) => unsigned((*number).try_into().ok()),
        other => gocompat::strconv::parse_uint(other.expect_str()?.as_bytes(), 10)
            .map(Value::Uint)
            .map_err(|_| unparsable("uint")),
    }
}

fn unparsable(target: &str) -> Error {
    Error::new(format!("type conversion error from 'string' to '{target}'"))
}
