//! Quantities and semantic versions, which share their comparison functions.

use std::cmp::Ordering;

use api::quantity::{Format, Quantity};

use super::{Body, Cost, Registry};
use crate::error::{Error, Result};
use crate::formats::semver::Version;
use crate::value::{Library, Value};

pub(super) fn register(registry: &mut Registry) {
    for ty in ["Quantity", "Semver"] {
        registry.typed(
            "isGreaterThan",
            &format!("{ty}.({ty}) -> bool"),
            Cost::Unit,
            |args| Ok(compare(args)?.is_gt().into()),
        );
        registry.typed(
            "isLessThan",
            &format!("{ty}.({ty}) -> bool"),
            Cost::Unit,
            |args| Ok(compare(args)?.is_lt().into()),
        );
        registry.typed(
            "compareTo",
            &format!("{ty}.({ty}) -> int"),
            Cost::Unit,
            |args| Ok(Value::Int(compare(args)? as i64)),
        );
    }

    registry.typed("quantity", "(string) -> Quantity", Cost::Scan, |args| {
        let quantity = Quantity::parse(args[0].expect_str()?)
            .map_err(|error| Error::new(error.to_string()))?;
        Ok(Library::Quantity {
            quantity,
            computed: false,
        }
        .into())
    });
    registry.typed("isQuantity", "(string) -> bool", Cost::Scan, |args| {
        Ok(Quantity::parse(args[0].expect_str()?).is_ok().into())
    });
    registry.typed("sign", "(Quantity) -> int", Cost::Unit, |args| {
        Ok(Value::Int(quantity(&args[0])?.sign() as i64))
    });
    registry.typed("isInteger", "Quantity.() -> bool", Cost::Unit, |args| {
        Ok(quantity(&args[0])?.as_i64().is_some().into())
    });
    registry.typed("asInteger", "Quantity.() -> int", Cost::Unit, |args| {
        quantity(&args[0])?
            .as_i64()
            .map(Value::Int)
            .ok_or_else(|| Error::new("cannot convert value to integer"))
    });
    registry.typed(
        "asApproximateFloat",
        "Quantity.() -> double",
        Cost::Unit,
        |args| Ok(Value::Double(quantity(&args[0])?.approximate_f64())),
    );
    for signature in [
        "Quantity.(Quantity) -> Quantity",
        "Quantity.(int) -> Quantity",
    ] {
        registry.typed("add", signature, Cost::Unit, |args| {
            combine(args, Quantity::add)
        });
        registry.typed("sub", signature, Cost::Unit, |args| {
            combine(args, Quantity::sub)
        });
    }

    for parameters in ["string", "string, bool"] {
        registry.typed(
            "semver",
            &format!("({parameters}) -> Semver"),
            Cost::Scan,
            |args| Ok(Library::Semver(version(args)?).into()),
        );
        registry.typed(
            "isSemver",
            &format!("({parameters}) -> bool"),
            Cost::Scan,
            |args| Ok(version(args).is_ok().into()),
        );
    }
    let numbers: [(&str, Body); 3] = [
        ("major", number::<0>),
        ("minor", number::<1>),
        ("patch", number::<2>),
    ];
    for (name, body) in numbers {
        registry.typed(name, "Semver.() -> int", Cost::Unit, body);
    }
}

fn compare(args: &[Value<'_>]) -> Result<Ordering> {
    match (args[0].as_library(), args[1].as_library()) {
        (Some(Library::Semver(left)), Some(Library::Semver(right))) => Ok(left.cmp(right)),
        _ => Ok(quantity(&args[0])?.cmp(quantity(&args[1])?)),
    }
}

fn quantity<'v>(value: &'v Value<'_>) -> Result<&'v Quantity> {
    match value.as_library() {
        Some(Library::Quantity { quantity, .. }) => Ok(quantity),
        _ => Err(Error::NO_SUCH_OVERLOAD),
    }
}

fn combine(args: &[Value<'_>], operation: fn(&mut Quantity, &Quantity)) -> Result<Value<'static>> {
    let mut result = quantity(&args[0])?.clone();
    match &args[1] {
        // Kubernetes subtracts by adding the negation, which for this number is the number itself.
        Value::Int(i64::MIN) if result.as_i64().is_some_and(|value| value >= 0) => {
            result.add(&Quantity::new(i64::MIN, Format::DecimalExponent))
        }
        Value::Int(amount) => operation(
            &mut result,
            &Quantity::new(*amount, Format::DecimalExponent),
        ),
        other => operation(&mut result, quantity(other)?),
    }
    Ok(Library::Quantity {
        quantity: result,
        computed: true,
    }
    .into())
}

fn version(args: &[Value<'_>]) -> Result<Version> {
    let text = args[0].expect_str()?;
    let normalize = args.get(1).and_then(Value::as_bool) == Some(true);
    if normalize {
        Version::parse_normalized(text)
    } else {
        Version::parse(text)
    }
}

fn number<'a, const INDEX: usize>(args: &[Value<'a>]) -> Result<Value<'a>> {
    match args[0].as_library() {
        Some(Library::Semver(version)) => Ok(Value::Int(version.numbers[INDEX] as i64)),
        _ => Err(Error::NO_SUCH_OVERLOAD),
    }
}
