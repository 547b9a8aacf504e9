//! Validation of the kinds of `resource.k8s.io` (Dynamic Resource Allocation).
//!
//! Most limits, enums and formats are declarative rules. A list that exceeds its limit is not inspected here either.
//! Fields of alpha features are dropped before validation.

mod capacity;
pub(super) mod claim;
pub(super) mod claim_status;
pub(super) mod slice;

use super::field::Field;
use super::meta::invalid_each;
use super::volume::driver::csi_name;
use super::{Host, condition, name};
use crate::unstructured::text;

/// The limit of most lists.
const ITEMS_MAX: usize = 32;
/// The limit of CEL expressions and of opaque JSON.
const TEXT_BYTES_MAX: usize = 10 * 1024;

pub(super) fn class(class: &Field<'_>, host: &dyn Host) {
    let (selectors, configs) = (class.get("spec.selectors"), class.get("spec.config"));
    if selectors.is_changed() {
        self::selectors(&selectors, host);
    }
    if configs.is_changed() {
        each_within(&configs, ITEMS_MAX, opaque);
    }
}

pub(super) fn taint_rule(rule: &Field<'_>) {
    let selector = rule.get("spec.deviceSelector");
    let checks: [(_, fn(&Field<'_>)); 3] = [
        ("driver", driver_name),
        ("pool", pool_name),
        ("device", |device| device.format(name::label)),
    ];
    for (name, check) in checks {
        if selector.get(name).is_set() {
            check(&selector.get(name));
        }
    }
    taint(&rule.get("spec.taint"));
}

pub(super) fn taint_rule_status(rule: &Field<'_>) {
    let conditions = rule.get("status.conditions");
    condition::list(&conditions);
    conditions.max_items(8);
}

/// Visits the items of a list, unless it exceeds the limit of its declarative rule.
fn each_within(list: &Field<'_>, max: usize, visit: impl FnMut(&Field<'_>)) {
    if list.items().len() <= max {
        list.each(visit);
    }
}

fn selectors(selectors: &Field<'_>, host: &dyn Host) {
    each_within(selectors, ITEMS_MAX, |selector| {
        let expression = selector.get("cel.expression");
        if selector.get("cel").require("") && expression.max_bytes(TEXT_BYTES_MAX) {
            expression.report(host.check_device_selector(expression.text(), &expression.path));
        }
    });
}

/// Validates a configuration, which has parameters for one driver.
fn opaque(config: &Field<'_>) {
    let parameters = config.get("opaque.parameters");
    if config.get("opaque").require("") {
        if parameters.is_set() {
            json_object(&parameters);
        } else {
            parameters.missing("");
        }
    }
}

fn json_object(data: &Field<'_>) {
    if data
        .holding(&data.value.to_string().into())
        .max_bytes(TEXT_BYTES_MAX)
        && !data.value.is_object()
    {
        data.invalid_as("<value omitted>", "must be a valid JSON object");
    }
}

fn driver_name(driver: &Field<'_>) {
    driver.apply(|value, path, errors| csi_name(text(value), path, errors));
}

fn pool_name(pool: &Field<'_>) {
    if pool.require("") {
        pool.max_bytes(253);
        for segment in pool.text().split('/') {
            pool.report(invalid_each(name::subdomain(segment), &pool.path, segment));
        }
    }
}

/// Validates the name of an attribute or a capacity, a C identifier with an optional domain, at the path of `field`.
fn qualified_name(field: &Field<'_>, name: &str) {
    let part = |part: &str, noun: &str, check: fn(&Field<'_>)| {
        if part.is_empty() {
            field.missing(format!("the {noun} must not be empty"));
        } else {
            check(&field.holding(&part.into()));
        }
    };
    let identifier = |id: &Field<'_>| {
        id.max_bytes(32);
        id.format(name::c_identifier);
    };
    match name.split_once('/') {
        None => identifier(&field.holding(&name.into())),
        Some((_, id)) if id.contains('/') => {}
        Some((domain, id)) => {
            part(domain, "domain", driver_name);
            part(id, "name", identifier);
        }
    }
}

fn taint(taint: &Field<'_>) {
    taint.get("key").format(name::qualified);
    taint.get("value").format(name::label_value);
}

fn tolerations(tolerations: &Field<'_>) {
    tolerations.each(|toleration| {
        let value = toleration.get("value");
        match text(&toleration.value["operator"]) {
            "Exists" if !value.is_empty() => value.invalid("must be empty for operator `Exists`"),
            "Equal" => value.format(name::label_value),
            _ => {}
        }
    });
}

/// The conditions for binding a device and those for giving up come together, and are distinct.
fn binding_conditions(device: &Field<'_>) {
    let [ready, failed] =
        ["bindingConditions", "bindingFailureConditions"].map(|name| device.get(name));
    for list in [&ready, &failed] {
        each_within(list, 4, |kind| kind.format(name::qualified));
    }
    ready.each_repeated(text, |kind| kind.duplicate(kind.text()));
    let known: std::collections::HashSet<&str> = ready.items().iter().map(text).collect();
    failed.each_keyed(text, |kind, is_repeated| {
        if is_repeated {
            kind.duplicate(kind.text());
        }
        if known.contains(kind.text()) {
            kind.invalid("bindingFailureConditions must not overlap with bindingConditions");
        }
    });
    match (ready.is_empty(), failed.is_empty()) {
        (true, false) => {
            ready.invalid("bindingConditions are required to use bindingFailureConditions")
        }
        (false, true) => {
            failed.invalid("bindingFailureConditions are required to use bindingConditions")
        }
        _ => {}
    }
}
