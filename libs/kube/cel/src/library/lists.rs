//! Functions on lists: Kubernetes' own, cel-go's `lists` and `sets`, and what macros build their results with.

use std::cmp::Ordering;

use super::{Availability, Body, Cost, Registry, count, operators, unsupported};
use crate::error::{Error, Result, fail};
use crate::value::{List, Map, Value, reserve_elements};

const ORDERED: [&str; 8] = [
    "int",
    "uint",
    "double",
    "bool",
    "duration",
    "timestamp",
    "string",
    "bytes",
];
const MAX_RANGE: i64 = 1_000_000;

pub(super) fn register(registry: &mut Registry) {
    for ty in ORDERED {
        registry.typed(
            "isSorted",
            &format!("list({ty}).() -> bool"),
            Cost::Traversal,
            is_sorted,
        );
        registry.typed(
            "min",
            &format!("list({ty}).() -> {ty}"),
            Cost::Traversal,
            |args| extreme("min", &args[0], Ordering::Greater),
        );
        registry.typed(
            "max",
            &format!("list({ty}).() -> {ty}"),
            Cost::Traversal,
            |args| extreme("max", &args[0], Ordering::Less),
        );
        let cost = Cost::Sort {
            text_keys: matches!(ty, "string" | "bytes"),
        };
        registry.generic(
            "sort",
            &format!("list({ty}).() -> list({ty})"),
            cost,
            |args| sort("sort", &args[0], &args[0]),
        );
        registry.generic(
            "@sortByAssociatedKeys",
            &format!("list(A).(list({ty})) -> list(A)"),
            cost,
            |args| sort("@sortByAssociatedKeys", &args[0], &args[1]),
        );
    }
    let sums: [(&str, Body); 4] = [
        ("int", |args| sum(&args[0], Value::Int(0))),
        ("uint", |args| sum(&args[0], Value::Uint(0))),
        ("double", |args| sum(&args[0], Value::Double(0.0))),
        ("duration", |args| sum(&args[0], Value::Duration(0))),
    ];
    for (ty, body) in sums {
        registry.typed(
            "sum",
            &format!("list({ty}).() -> {ty}"),
            Cost::Traversal,
            body,
        );
    }
    registry.typed("indexOf", "list(A).(A) -> int", Cost::Traversal, |args| {
        Ok(index(
            args[0]
                .expect_list()?
                .iter()
                .position(|element| is(element, &args[1])),
        ))
    });
    registry.typed(
        "lastIndexOf",
        "list(A).(A) -> int",
        Cost::Traversal,
        |args| {
            Ok(index(
                args[0]
                    .expect_list()?
                    .iter()
                    .rposition(|element| is(element, &args[1])),
            ))
        },
    );
    registry
        .typed("includes", "dyn.(dyn) -> bool", Cost::Traversal, includes)
        .availability = Availability::Stored;

    registry.typed("slice", "list(A).(int, int) -> list(A)", Cost::Slice, slice);
    registry.generic(
        "flatten",
        "list(list(A)).() -> list(A)",
        Cost::Flatten,
        flatten,
    );
    registry.generic(
        "flatten",
        "list(dyn).(int) -> list(dyn)",
        Cost::Flatten,
        flatten,
    );
    registry.typed("lists.range", "(int) -> list(int)", Cost::Range, range);
    registry.typed("reverse", "list(A).() -> list(A)", Cost::Reverse, |args| {
        Ok(Value::list(
            args[0].expect_list()?.to_vec()?.into_iter().rev(),
        ))
    });
    registry.typed(
        "distinct",
        "list(A).() -> list(A)",
        Cost::Distinct,
        distinct,
    );

    let two_lists = "(list(A), list(A)) -> bool";
    registry.typed("sets.contains", two_lists, Cost::Sets(1), |args| {
        contains_all(&args[0], &args[1]).map(Value::Bool)
    });
    registry.typed("sets.equivalent", two_lists, Cost::Sets(2), |args| {
        Ok((contains_all(&args[0], &args[1])? && contains_all(&args[1], &args[0])?).into())
    });
    registry.typed("sets.intersects", two_lists, Cost::Sets(1), |args| {
        let (left, right) = (args[0].expect_list()?, args[1].expect_list()?);
        Ok(left
            .iter()
            .flatten()
            .any(|element| right.contains(&element) == Ok(true))
            .into())
    });

    registry.intrinsic(
        "cel.@mapInsert",
        "(map(A, B), A, B) -> map(A, B)",
        Cost::Unit,
    );
    registry.intrinsic(
        "cel.@mapInsert",
        "(map(A, B), map(A, B)) -> map(A, B)",
        Cost::Unit,
    );
}

/// Adds a list's elements, a key and a value, or a map's entries to the first operand, which is moved out.
pub(super) fn accumulate<'a>(args: &mut [Value<'a>]) -> Result<Value<'a>> {
    let insert = |map: &mut Map<'a>, key: Value<'a>, value: Value<'a>| {
        if map.get(&key)?.is_some() {
            return fail!("insert failed: key {} already exists", key.plain());
        }
        map.insert(key, value);
        Ok(())
    };
    let mut accumulator = std::mem::replace(&mut args[0], Value::Null);
    match (&mut accumulator, &args[1..]) {
        (Value::List(list), [Value::List(more)]) => {
            more.iter().try_for_each(|element| list.push(element?))
        }
        (Value::Map(map), [key, value]) => insert(map, key.clone(), value.clone()),
        (Value::Map(map), [Value::Map(more)]) => more
            .iter()
            .try_for_each(|(key, value)| insert(map, key, value?)),
        _ => Err(Error::no_overload_for(format_args!(
            "cel.@mapInsert(map, {})",
            args[1].type_name()
        ))),
    }?;
    Ok(accumulator)
}

pub(super) fn index(position: Option<usize>) -> Value<'static> {
    position.map_or(Value::Int(-1), count)
}

fn is<'a>(element: Result<Value<'a>>, wanted: &Value<'a>) -> bool {
    element.and_then(|element| element.equals(wanted)) == Ok(true)
}

fn includes<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    Ok(Value::Bool(match &args[0] {
        Value::List(list) => list.iter().any(|element| is(element, &args[1])),
        single => is(Ok(single.clone()), &args[1]),
    }))
}

fn ordered<'a>(list: &List<'a>) -> impl Iterator<Item = Result<Value<'a>>> {
    list.iter().map(|element| {
        element.and_then(|element| {
            if element.is_ordered() {
                Ok(element)
            } else {
                Err(Error::NO_SUCH_OVERLOAD)
            }
        })
    })
}

/// Neighbours that cannot be compared with each other count as sorted.
fn is_sorted<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let mut previous = Value::Null;
    for element in ordered(args[0].expect_list()?) {
        let element = element?;
        if previous.compare(&element) == Ok(Ordering::Greater) {
            return Ok(false.into());
        }
        previous = element;
    }
    Ok(true.into())
}

fn extreme<'a>(name: &str, list: &Value<'a>, beaten: Ordering) -> Result<Value<'a>> {
    let mut elements = ordered(list.expect_list()?);
    let first = elements
        .next()
        .unwrap_or_else(|| fail!("{name} called on empty list"))?;
    elements.try_fold(first, |best, next| {
        next.map(|next| {
            if best.compare(&next) == Ok(beaten) {
                next
            } else {
                best
            }
        })
    })
}

fn sum<'a>(list: &Value<'a>, zero: Value<'a>) -> Result<Value<'a>> {
    list.expect_list()?
        .iter()
        .try_fold(zero, |total, element| operators::add(&total, &element?))
}

fn sort<'a>(name: &str, list: &Value<'a>, keys: &Value<'a>) -> Result<Value<'a>> {
    let elements = list
        .expect_list()
        .map_err(|_| unsupported(name, list))?
        .to_vec()?;
    let keys = keys.expect_list()?.to_vec()?;
    let Some(first) = keys.first() else {
        return Ok(list.clone());
    };
    if !first.is_ordered() {
        return fail!("list elements must be comparable");
    }
    if keys.iter().any(|key| key.type_name() != first.type_name()) {
        return fail!("list elements must have the same type");
    }
    // NaN has no order, so it stays in place and what is between two of them is sorted on its own.
    let mut pairs: Vec<_> = keys.into_iter().zip(elements).collect();
    for run in pairs.split_mut(|(key, _)| key.as_double().is_some_and(f64::is_nan)) {
        run.sort_by(|left, right| left.0.compare(&right.0).unwrap_or(Ordering::Equal));
    }
    Ok(Value::list(pairs.into_iter().map(|(_, element)| element)))
}

fn slice<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let (list, start, end) = (
        args[0].expect_list()?,
        args[1].expect_int()?,
        args[2].expect_int()?,
    );
    let problem = match (usize::try_from(start), usize::try_from(end)) {
        (Ok(start), Ok(end)) if start > end => {
            "start index must be less than or equal to end index".to_owned()
        }
        (Ok(_), Ok(end)) if end > list.len() => format!("list is length {}", list.len()),
        (Ok(start), Ok(end)) => {
            return (start..end)
                .map(|index| list.at(index))
                .collect::<Result<Vec<_>>>()
                .map(Value::list);
        }
        _ => "negative indexes not supported".to_owned(),
    };
    fail!("cannot slice({start}, {end}), {problem}")
}

fn flatten<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    fn collect<'a>(list: &List<'a>, depth: i64, flat: &mut Vec<Value<'a>>) -> Result<()> {
        reserve_elements(flat.len() + list.len())?;
        for element in list.iter() {
            match element? {
                Value::List(nested) if depth > 0 => collect(&nested, depth - 1, flat)?,
                other => flat.push(other),
            }
        }
        Ok(())
    }
    let mut flat = Vec::new();
    match args {
        [Value::List(list)] => collect(list, 1, &mut flat),
        [Value::List(list), Value::Int(depth @ 0..)] => collect(list, *depth, &mut flat),
        [Value::List(_), Value::Int(_)] => fail!("level must be non-negative"),
        _ => Err(Error::no_overload_for(format_args!(
            "{}.flatten({})",
            args[0].type_name(),
            args.get(1).map_or("", Value::type_name)
        ))),
    }?;
    Ok(Value::list(flat))
}

fn range<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match args[0].expect_int()? {
        size @ ..0 => fail!("lists.range: size must be non-negative, got {size}"),
        size @ 0..=MAX_RANGE => Ok(Value::list((0..size).map(Value::Int))),
        size => fail!("lists.range: size {size} exceeds maximum allowed ({MAX_RANGE})"),
    }
}

fn distinct<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let mut unique: Vec<Value<'a>> = Vec::new();
    for element in args[0].expect_list()?.iter() {
        let element = element?;
        if !unique
            .iter()
            .any(|earlier| element.equals(earlier) == Ok(true))
        {
            unique.push(element);
        }
    }
    Ok(if unique.is_empty() {
        args[0].clone()
    } else {
        Value::list(unique)
    })
}

fn contains_all<'a>(list: &Value<'a>, sublist: &Value<'a>) -> Result<bool> {
    let list = list.expect_list()?;
    let mut outcomes = sublist
        .expect_list()?
        .iter()
        .map(|element| list.contains(&element?));
    outcomes
        .find(|outcome| *outcome != Ok(true))
        .unwrap_or(Ok(true))
}
