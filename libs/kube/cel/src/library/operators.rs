//! The operators, and `size`.

use std::cmp::Ordering;

use super::{Body, Cost, Registry, count, unsupported};
use crate::error::{Error, Result, fail};
use crate::formats::time::Timestamp;
use crate::value::Value::{self, Bytes, Double, Duration, Int, List, Uint};
use crate::value::reserve_bytes;

pub(super) fn register(registry: &mut Registry) {
    registry.intrinsic("_?_:_", "(bool, A, A) -> A", Cost::Unit);
    registry.intrinsic("_&&_", "(bool, bool) -> bool", Cost::Unit);
    registry.intrinsic("_||_", "(bool, bool) -> bool", Cost::Unit);
    registry.intrinsic("@not_strictly_false", "(bool) -> bool", Cost::Unit);
    registry.intrinsic("_[_]", "(list(A), int) -> A", Cost::IndexList);
    registry.intrinsic("_[_]", "(map(A, B), A) -> B", Cost::IndexMap);
    registry.generic("!_", "(bool) -> bool", Cost::Unit, |args| {
        Ok((!args[0].as_bool().ok_or(Error::NO_SUCH_OVERLOAD)?).into())
    });
    registry.generic("_==_", "(A, A) -> bool", Cost::Equal, |args| {
        args[0].equals_nullable(&args[1]).map(Value::Bool)
    });
    registry.generic("_!=_", "(A, A) -> bool", Cost::Comparison, |args| {
        Ok((args[0].equals_nullable(&args[1]) != Ok(true)).into())
    });
    registry.generic("@in", "(A, list(A)) -> bool", Cost::InList, is_in);
    registry.generic("@in", "(A, map(A, B)) -> bool", Cost::Unit, is_in);
    for ty in ["bytes", "list(A)", "map(A, B)", "string"] {
        registry.generic("size", &format!("({ty}) -> int"), Cost::Unit, size);
        registry.generic("size", &format!("{ty}.() -> int"), Cost::Unit, size);
    }
    register_arithmetic(registry);
    register_comparisons(registry);
}

fn register_arithmetic(registry: &mut Registry) {
    let closed = |ty: &str| format!("({ty}, {ty}) -> {ty}");
    for (signature, cost) in [
        (closed("bytes"), Cost::ConcatText),
        (closed("double"), Cost::Unit),
        (closed("duration"), Cost::Unit),
        ("(duration, timestamp) -> timestamp".to_owned(), Cost::Unit),
        ("(timestamp, duration) -> timestamp".to_owned(), Cost::Unit),
        (closed("int"), Cost::Unit),
        (closed("list(A)"), Cost::ConcatLists),
        (closed("string"), Cost::ConcatText),
        (closed("uint"), Cost::Unit),
    ] {
        registry.generic("_+_", &signature, cost, |args| add(&args[0], &args[1]));
    }
    for signature in [
        &closed("double"),
        &closed("duration"),
        &closed("int"),
        "(timestamp, duration) -> timestamp",
        "(timestamp, timestamp) -> duration",
        &closed("uint"),
    ] {
        registry.generic("_-_", signature, Cost::Unit, subtract);
    }
    for ty in ["double", "int", "uint"] {
        registry.generic("_*_", &closed(ty), Cost::Unit, multiply);
        registry.generic("_/_", &closed(ty), Cost::Unit, divide);
    }
    for ty in ["int", "uint"] {
        registry.generic("_%_", &closed(ty), Cost::Unit, modulo);
    }
    for ty in ["double", "int"] {
        registry.generic("-_", &format!("({ty}) -> {ty}"), Cost::Unit, negate);
    }
}

fn register_comparisons(registry: &mut Registry) {
    let operators: [(&str, Body); 4] = [
        ("_<_", |args| compare("_<_", args, Ordering::is_lt)),
        ("_<=_", |args| compare("_<=_", args, Ordering::is_le)),
        ("_>_", |args| compare("_>_", args, Ordering::is_gt)),
        ("_>=_", |args| compare("_>=_", args, Ordering::is_ge)),
    ];
    let pairs = [
        "bool, bool",
        "int, int",
        "int, double",
        "int, uint",
        "uint, uint",
        "uint, double",
        "uint, int",
        "double, double",
        "double, int",
        "double, uint",
        "string, string",
        "bytes, bytes",
        "timestamp, timestamp",
        "duration, duration",
    ];
    for (name, body) in operators {
        for pair in pairs {
            let cost = if pair.ends_with("string") || pair.ends_with("bytes") {
                Cost::Comparison
            } else {
                Cost::Unit
            };
            registry.generic(name, &format!("({pair}) -> bool"), cost, body);
        }
    }
}

pub(super) fn add<'a>(left: &Value<'a>, right: &Value<'a>) -> Result<Value<'a>> {
    match (left, right) {
        (Int(left), Int(right)) => signed(left.checked_add(*right)).map(Int),
        (Uint(left), Uint(right)) => unsigned(left.checked_add(*right)),
        (Double(left), Double(right)) => Ok(Double(left + right)),
        (Duration(left), Duration(right)) => signed(left.checked_add(*right)).map(Duration),
        (Value::Timestamp(instant), Duration(nanos))
        | (Duration(nanos), Value::Timestamp(instant)) => shift(*instant, *nanos),
        (List(left), List(right)) => left.concat(right).map(List),
        (Value::String(left), Value::String(right)) => {
            reserve_bytes(left.len() + right.len())?;
            Ok([&**left, &**right].concat().into())
        }
        (Bytes(left), Bytes(right)) => {
            reserve_bytes(left.len() + right.len())?;
            Ok(Bytes([&**left, &**right].concat().into()))
        }
        (Int(_) | Uint(_) | Double(_) | Bytes(_) | List(_), _) => Err(Error::NO_SUCH_OVERLOAD),
        _ => Err(unsupported("_+_", left)),
    }
}

fn subtract<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match args {
        [Int(left), Int(right)] => signed(left.checked_sub(*right)).map(Int),
        [Uint(left), Uint(right)] => unsigned(left.checked_sub(*right)),
        [Double(left), Double(right)] => Ok(Double(left - right)),
        [Duration(left), Duration(right)] => signed(left.checked_sub(*right)).map(Duration),
        [Value::Timestamp(instant), Duration(nanos)] => {
            shift(*instant, signed(nanos.checked_neg())?)
        }
        [Value::Timestamp(left), Value::Timestamp(right)] => {
            signed((left.unix_nanos() - right.unix_nanos()).try_into().ok()).map(Duration)
        }
        _ => Err(not_numbers("_-_", &args[0])),
    }
}

fn multiply<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match args {
        [Int(left), Int(right)] => signed(left.checked_mul(*right)).map(Int),
        [Uint(left), Uint(right)] => unsigned(left.checked_mul(*right)),
        [Double(left), Double(right)] => Ok(Double(left * right)),
        _ => Err(not_numbers("_*_", &args[0])),
    }
}

fn divide<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match args {
        [Int(_), Int(0)] | [Uint(_), Uint(0)] => fail!("division by zero"),
        [Int(left), Int(right)] => signed(left.checked_div(*right)).map(Int),
        [Uint(left), Uint(right)] => Ok(Uint(left / right)),
        [Double(left), Double(right)] => Ok(Double(left / right)),
        _ => Err(not_numbers("_/_", &args[0])),
    }
}

fn modulo<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match args {
        [Int(_), Int(0)] | [Uint(_), Uint(0)] => fail!("modulus by zero"),
        [Int(left), Int(right)] => signed(left.checked_rem(*right)).map(Int),
        [Uint(left), Uint(right)] => Ok(Uint(left % right)),
        [Int(_) | Uint(_), _] => Err(Error::NO_SUCH_OVERLOAD),
        _ => Err(unsupported("_%_", &args[0])),
    }
}

fn negate<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match &args[0] {
        Int(value) => signed(value.checked_neg()).map(Int),
        Double(value) => Ok(Double(-value)),
        Duration(nanos) => signed(nanos.checked_neg()).map(Duration),
        Value::Bool(_) => Err(Error::NO_SUCH_OVERLOAD),
        other => Err(unsupported("-_", other)),
    }
}

fn compare<'a>(name: &str, args: &[Value<'a>], holds: fn(Ordering) -> bool) -> Result<Value<'a>> {
    if !args[0].is_ordered() {
        return Err(unsupported(name, &args[0]));
    }
    Ok(holds(args[0].compare(&args[1])?).into())
}

fn is_in<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match &args[1] {
        List(list) => list.contains(&args[0]).map(Value::Bool),
        Value::Map(map) => Ok(map.get(&args[0])?.is_some().into()),
        _ => Err(Error::NO_SUCH_OVERLOAD),
    }
}

fn size<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    args[0]
        .size()
        .map(count)
        .ok_or_else(|| unsupported("size", &args[0]))
}

fn not_numbers(name: &str, left: &Value<'_>) -> Error {
    if left.as_double().is_some() {
        Error::NO_SUCH_OVERLOAD
    } else {
        unsupported(name, left)
    }
}

pub(super) fn signed(result: Option<i64>) -> Result<i64> {
    result.ok_or_else(|| Error::new("integer overflow"))
}

pub(super) fn unsigned(result: Option<u64>) -> Result<Value<'static>> {
    result
        .map(Uint)
        .ok_or_else(|| Error::new("unsigned integer overflow"))
}

fn shift(instant: Timestamp, nanos: i64) -> Result<Value<'static>> {
    in_range(instant.plus(nanos.into()))
}

pub(super) fn in_range(instant: Option<Timestamp>) -> Result<Value<'static>> {
    instant
        .map(Value::Timestamp)
        .ok_or_else(|| Error::new("timestamp overflow"))
}
