//! ResourceSlice validation.

use serde_json::Value;

use super::{ITEMS_MAX, capacity};
use crate::status::field::Error;
use crate::unstructured::{is_set, is_true, items, map, text};
use crate::validate::field::Field;
use crate::validate::{name, pod};

const DEVICES_MAX: usize = 128;
/// The limit of devices if one has taints or consumes counters.
const ADVANCED_DEVICES_MAX: usize = 64;
const TAINTS_MAX: usize = 16;
const VALUE_BYTES_MAX: usize = 64;
/// Longer map keys are abbreviated in paths.
const KEY_BYTES_MAX: usize = 96;

pub(in crate::validate) fn check(slice: &Field<'_>) {
    let spec = slice.get("spec");
    super::driver_name(&spec.get("driver"));
    pool(&spec.get("pool"));
    if is_set(slice.old) {
        spec.get("pool.name").immutable_text();
        spec.get("driver").immutable_text();
        spec.get("nodeName").immutable("");
    }
    slice_nodes(&spec);
    let (devices, counter_sets) = (spec.get("devices"), spec.get("sharedCounters"));
    if devices.is_set() && counter_sets.is_set() {
        spec.invalid_as("", "only one of `sharedCounters` or `devices` is allowed");
    }
    let is_advanced = |one: &Value| is_set(&one["taints"]) || is_set(&one["consumesCounters"]);
    let has_advanced = devices.items().iter().any(is_advanced);
    if devices.max_items(if has_advanced {
        ADVANCED_DEVICES_MAX
    } else {
        DEVICES_MAX
    }) {
        devices.each(|one| {
            let old = items(devices.old)
                .iter()
                .find(|old| old["name"] == one.value["name"]);
            let one = one.replacing(old.unwrap_or(&Value::Null));
            device(&one, is_true(&spec.value["perDeviceNodeSelection"]));
        });
        devices.each_repeated(
            |one| text(&one["name"]),
            |one| one.duplicate(text(&one.value["name"])),
        );
    }
    super::each_within(&counter_sets, 8, counters);
}

fn pool(pool: &Field<'_>) {
    super::pool_name(&pool.get("name"));
    let (count, generation) = (pool.get("resourceSliceCount"), pool.get("generation"));
    if count.int() <= 0 {
        count.invalid_int("must be greater than zero");
    }
    if generation.int() < 0 {
        generation.invalid("must be greater than or equal to zero");
    }
}

fn slice_nodes(spec: &Field<'_>) {
    const ONE: &str = "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required";
    let mut given = node_selection(
        spec,
        "must be either unset or set to a non-empty string",
        true,
    );
    given.extend(flag(spec, "perDeviceNodeSelection"));
    exactly_one(spec, &given, ONE, ", but multiple fields are set");
}

fn device_nodes(device: &Field<'_>, selects_per_device: bool) {
    const WHEN: &str = "`perDeviceNodeSelection` is set to true in the ResourceSlice spec";
    if selects_per_device {
        let given = node_selection(device, "must not be empty", false);
        let rule = format!(
            "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when {WHEN}"
        );
        exactly_one(device, &given, &rule, "");
    } else if ["nodeName", "nodeSelector", "allNodes"]
        .iter()
        .any(|name| device.get(name).is_set())
    {
        let detail = format!("`nodeName`, `nodeSelector` and `allNodes` can only be set if {WHEN}");
        device.invalid_as(Value::Null, detail);
    }
}

/// Validates the ways in which a slice or a device can select nodes, and returns those that it uses.
fn node_selection(owner: &Field<'_>, if_empty: &str, needs_one_term: bool) -> Vec<&'static str> {
    let mut given = Vec::new();
    let (node, selector) = (owner.get("nodeName"), owner.get("nodeSelector"));
    if !node.is_empty() {
        given.push("nodeName");
        node.format(name::subdomain);
    } else if node.is_set() {
        node.invalid(if_empty);
    }
    if selector.is_set() {
        given.push("nodeSelector");
        selector.apply(|value, path, errors| pod::node_selector(value, false, path, errors));
        let terms = selector.get("nodeSelectorTerms");
        if needs_one_term && terms.items().len() != 1 {
            terms.invalid_struct(
                "NodeSelectorTerm",
                "must have exactly one node selector term",
            );
        }
    }
    given.extend(flag(owner, "allNodes"));
    given
}

/// Returns the name of a flag if it is true. It may not be false.
fn flag(owner: &Field<'_>, name: &'static str) -> Option<&'static str> {
    if owner.value[name] == false {
        owner
            .get(name)
            .invalid("must be either unset or set to true");
    }
    is_true(&owner.value[name]).then_some(name)
}

fn exactly_one(owner: &Field<'_>, given: &[&str], rule: &str, if_several: &str) {
    match given.len() {
        0 => owner.missing(rule),
        1 => {}
        _ => owner.invalid_as(
            format!("{{`{}`}}", given.join("`, `")),
            format!("{rule}{if_several}"),
        ),
    }
}

fn device(device: &Field<'_>, selects_per_device: bool) {
    device.get("name").format(name::label);
    let (attributes, capacities) = (device.get("attributes"), device.get("capacity"));
    let count = map(attributes.value).count() + map(capacities.value).count();
    if count > ITEMS_MAX {
        let detail =
            format!("the total number of attributes and capacities must not exceed {ITEMS_MAX}");
        device.report([Error::invalid(&device.path, count, detail)]);
    }
    each_named(&attributes, attribute);
    let is_shared = is_true(&device.value["allowMultipleAllocations"]);
    if capacities.is_changed() {
        each_named(&capacities, |one| capacity::check(one, is_shared));
    }
    if device.get("taints").max_items(TAINTS_MAX) {
        device.get("taints").each(super::taint);
    }
    super::each_within(&device.get("consumesCounters"), 2, counters);
    device_nodes(device, selects_per_device);
    super::binding_conditions(device);
}

/// Validates the names of a map of attributes or capacities, and visits its values.
fn each_named(map: &Field<'_>, visit: impl Fn(&Field<'_>)) {
    map.each_entry(|name, value| {
        super::qualified_name(map, name);
        let ends = name
            .get(..47)
            .zip(name.get(name.len().saturating_sub(46)..));
        match ends.filter(|_| name.len() > KEY_BYTES_MAX) {
            Some((start, end)) => visit(&value.at(map.path.key(&format!("{start}...{end}")))),
            None => visit(value),
        }
    });
}

fn attribute(attribute: &Field<'_>) {
    attribute.get("string").max_bytes(VALUE_BYTES_MAX);
    let version = attribute.get("version");
    if version.is_set() && !is_semver(version.text()) {
        version.invalid("must be a string compatible with semver.org spec 2.0.0");
    }
    version.max_bytes(VALUE_BYTES_MAX);
}

fn counters(owner: &Field<'_>) {
    owner.get("counters").max_items(ITEMS_MAX);
}

fn is_semver(version: &str) -> bool {
    let is_digits = |part: &str| part.bytes().all(|c| c.is_ascii_digit());
    let is_number = |part: &str| part == "0" || (part.starts_with(|c| c != '0') && is_digits(part));
    let is_word = |part: &str| {
        !part.is_empty() && part.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-')
    };
    let (version, build) = version.split_once('+').unwrap_or((version, "0"));
    let (core, prerelease) = version.split_once('-').unwrap_or((version, "0"));
    core.split('.').count() == 3
        && core.split('.').all(is_number)
        && prerelease
            .split('.')
            .all(|part| is_number(part) || (is_word(part) && !is_digits(part)))
        && build.split('.').all(is_word)
}
