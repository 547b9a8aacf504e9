//! The fields of timestamps and durations.

use jiff::civil::DateTime;

use super::{Body, Cost, Registry};
use crate::error::{Error, Result};
use crate::formats::time::{NANOS_PER_SECOND, duration_in};
use crate::value::Value;

pub(super) fn register(registry: &mut Registry) {
    let fields: [(&str, Body); 10] = [
        ("getFullYear", |args| {
            local(args).map(|(year, _)| Value::Int(year))
        }),
        ("getMonth", |args| {
            field(args, |civil| (civil.month() - 1).into())
        }),
        ("getDayOfYear", |args| {
            field(args, |civil| civil.day_of_year() - 1)
        }),
        ("getDayOfMonth", |args| {
            field(args, |civil| (civil.day() - 1).into())
        }),
        ("getDate", |args| field(args, |civil| civil.day().into())),
        ("getDayOfWeek", |args| {
            field(args, |civil| civil.weekday().to_sunday_zero_offset().into())
        }),
        ("getHours", |args| field(args, |civil| civil.hour().into())),
        ("getMinutes", |args| {
            field(args, |civil| civil.minute().into())
        }),
        ("getSeconds", |args| {
            field(args, |civil| civil.second().into())
        }),
        ("getMilliseconds", |args| field(args, DateTime::millisecond)),
    ];
    for (name, body) in fields {
        registry.typed(name, "timestamp.() -> int", Cost::Unit, body);
        registry.typed(name, "timestamp.(string) -> int", Cost::Unit, body);
    }
    let totals: [(&str, Body); 4] = [
        ("getHours", |args| total(args, 3_600 * NANOS_PER_SECOND)),
        ("getMinutes", |args| total(args, 60 * NANOS_PER_SECOND)),
        ("getSeconds", |args| total(args, NANOS_PER_SECOND)),
        ("getMilliseconds", |args| {
            Ok(Value::Int(nanos(args)? / 1_000_000))
        }),
    ];
    for (name, body) in totals {
        registry.typed(name, "duration.() -> int", Cost::Unit, body);
    }
}

/// The year, date and time in the time zone of the second operand, or in UTC.
fn local(args: &[Value<'_>]) -> Result<(i64, DateTime)> {
    let Value::Timestamp(instant) = args[0] else {
        return Err(Error::NO_SUCH_OVERLOAD);
    };
    let zone = args.get(1).and_then(Value::as_str).unwrap_or_default();
    Ok(instant.civil(instant.offset_in(zone)?))
}

fn field(args: &[Value<'_>], get: fn(DateTime) -> i16) -> Result<Value<'static>> {
    Ok(Value::Int(get(local(args)?.1).into()))
}

fn total(args: &[Value<'_>], unit: i64) -> Result<Value<'static>> {
    Ok(Value::Int(duration_in(nanos(args)?, unit) as i64))
}

fn nanos(args: &[Value<'_>]) -> Result<i64> {
    match args[0] {
        Value::Duration(nanos) => Ok(nanos),
        _ => Err(Error::NO_SUCH_OVERLOAD),
    }
}
