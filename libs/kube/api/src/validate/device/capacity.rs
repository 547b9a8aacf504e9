//! Validation of a device's capacity, and of the policy for requesting a share of it.
//!
//! Duplicates and steps are computed on values rounded up to integers, as `DRAFractionalCapacityRange` is off.

use serde_json::Value;

use crate::quantity::Quantity;
use crate::validate::amounts::amount;
use crate::validate::field::Field;

const VALUES_MAX: usize = 10;

pub(super) fn check(capacity: &Field<'_>, is_shared: bool) {
    let policy = capacity.get("requestPolicy");
    if !is_shared {
        return policy.forbid("allowMultipleAllocations must be true");
    }
    let [values, range, default] =
        ["validValues", "validRange", "default"].map(|name| policy.get(name));
    let (total, preset) = (amount(&capacity.value["value"]), amount(default.value));
    match (values.is_set(), range.is_set()) {
        (true, true) => policy.forbidden(
            "exactly one policy can be specified, cannot specify \"validValues\" and \"validRange\" at the same time",
        ),
        (true, false) if default.require("required when validValues is defined") => {
            valid_values(&values, &preset, &total);
        }
        (false, true) if default.require("required when validRange is defined") => {
            valid_range(&range, &preset, &total);
        }
        _ => {}
    }
}

fn valid_values(values: &Field<'_>, default: &Quantity, total: &Quantity) {
    let amounts = Vec::from_iter(values.items().iter().map(amount));
    for index in (1..amounts.len()).filter(|index| amounts[*index] < amounts[index - 1]) {
        values
            .item(index)
            .invalid("values must be sorted in ascending order");
    }
    let fits = values.max_items(VALUES_MAX);
    if fits {
        for index in (0..amounts.len()).filter(|index| amounts[*index] > *total) {
            values
                .item(index)
                .invalid(format!("option is larger than capacity value: {total}"));
        }
        let key = |value: &Value| amount(value).value().to_string();
        values.each_repeated(key, |value| value.duplicate(key(value.value)));
    }
    if !fits || !amounts.contains(default) {
        values.invalid_as(
            default.to_string(),
            "default value is not valid according to the requestPolicy",
        );
    }
}

fn valid_range(range: &Field<'_>, default: &Quantity, total: &Quantity) {
    if !range
        .get("min")
        .require("required when validRange is defined")
    {
        return;
    }
    let optional = |name: &str| range.get(name).is_set().then(|| amount(&range.value[name]));
    let (min, max, step) = (
        amount(&range.value["min"]),
        optional("max"),
        optional("step"),
    );
    let reject = |name: &str, value: &Quantity, detail: String| {
        range.get(name).invalid_as(value.to_string(), detail);
    };
    if min > *total {
        reject(
            "min",
            &min,
            format!("min is larger than capacity value: {total}"),
        );
    }
    if *default < min {
        reject(
            "default",
            default,
            format!("default is less than min: {min}"),
        );
    }
    if let Some(max) = &max {
        if min > *max {
            reject("max", &min, format!("min is larger than max: {max}"));
        }
        if max > total {
            reject(
                "max",
                max,
                format!("max is larger than capacity value: {total}"),
            );
        }
        if default > max {
            reject(
                "default",
                default,
                format!("default is more than max: {max}"),
            );
        }
    }
    let Some(step) = &step else {
        return;
    };
    if step.sign().is_le() {
        return reject("step", step, "must be greater than zero".to_owned());
    }
    let mut first = min.clone();
    first.add(step);
    if first > *total {
        reject(
            "step",
            step,
            format!("one step {first} is larger than capacity value: {total}"),
        );
    }
    let units = |value: &Quantity| i128::from(value.value());
    for value in [Some(default), max.as_ref()].into_iter().flatten() {
        if (units(value) - units(&min)) % units(step) != 0 {
            reject(
                "step",
                value,
                format!("value is not a multiple of a given step ({step}) from ({min})"),
            );
        }
    }
}
