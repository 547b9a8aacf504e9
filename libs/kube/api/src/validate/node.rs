//! Node validation.

mod annotations;
mod config;

use gocompat::net::parse_cidr_sloppy;
use serde_json::Value;

use super::field::Field;
use super::shown::shown;
use super::{amounts, ip, name};
use crate::status::field::{Error, Path};
use crate::status::text::quote;
use crate::unstructured::{items, map, text};

const FEATURE_BYTES_MAX: usize = 253;

pub(super) fn create(node: &Field<'_>) {
    annotations::check(&node.get("metadata.annotations"));
    spec_taints(node);
    resources(node);
    let swap = node.get("status.nodeInfo.swap.capacity");
    if swap.is_set() && swap.int() <= 0 {
        let swap = swap.at(Path::new("metadata.nodeSwapStatus.capacity"));
        swap.invalid("must be greater than zero");
    }
    features(&node.get("status.declaredFeatures"));
    pod_cidrs(&node.get("spec.podCIDRs"));
}

pub(super) fn update(node: &Field<'_>) {
    create(node);
    status(node);
}

/// Validates an update through the status subresource, and what other updates have in common with it.
pub(super) fn status(node: &Field<'_>) {
    annotations::check(&node.get("metadata.annotations"));
    resources(node);
    features(&node.get("status.declaredFeatures"));
    node.get("status.addresses").each_repeated(
        |address| (text(&address["type"]), text(&address["address"])),
        |address| address.duplicate_shown(shown("NodeAddress", address.value), ""),
    );
    let (cidrs, provider) = (node.get("spec.podCIDRs"), node.get("spec.providerID"));
    if !items(cidrs.old).is_empty() && cidrs.is_changed() {
        cidrs.forbidden("node updates may not change podCIDR except from \"\" to valid");
    }
    if !text(provider.old).is_empty() && provider.is_changed() {
        let change = if provider.is_empty() {
            "cleared"
        } else {
            "modified"
        };
        provider.invalid_as(Value::Null, format!("field cannot be {change} once set"));
    }
    config::check(node);
    spec_taints(node);
    if node.get("spec.externalID").is_changed() {
        node.get("spec.externalID").forbidden("may not be updated");
    }
}

fn spec_taints(node: &Field<'_>) {
    taints(&node.get("spec.taints").at(Path::new("metadata.taints")));
}

fn taints(taints: &Field<'_>) {
    taints.each_keyed(
        |taint| (text(&taint["key"]), text(&taint["effect"])),
        |taint, is_repeated| {
            taint.get("key").format(name::qualified);
            let reasons = name::label_value(text(&taint.value["value"]));
            if !reasons.is_empty() {
                taint.get("value").invalid(reasons.join(";"));
            }
            taint
                .get("effect")
                .required_one_of(&["NoSchedule", "PreferNoSchedule", "NoExecute"]);
            if is_repeated {
                let detail = "taints must be unique by key and effect pair";
                taint.duplicate_shown(shown("Taint", taint.value), detail);
            }
        },
    );
}

fn resources(node: &Field<'_>) {
    for list in ["status.capacity", "status.allocatable"] {
        node.get(list).apply(|list, path, errors| {
            for (resource, amount) in map(list) {
                amounts::resource_quantity(resource, amount, &path.child(resource), errors);
            }
        });
    }
}

/// Feature names look like `Feature/subFeature`, and are sorted.
fn features(features: &Field<'_>) {
    for (index, name) in features.items().iter().map(text).enumerate() {
        let is_segment = |segment: &str| {
            segment.starts_with(|c: char| c.is_ascii_alphabetic())
                && segment.chars().all(|c| c.is_ascii_alphanumeric())
        };
        let reject = |reason: &str| {
            features
                .item(index)
                .invalid(format!("invalid feature name {}: {reason}", quote(name)));
        };
        if name.len() > FEATURE_BYTES_MAX {
            reject(&name::max_length(FEATURE_BYTES_MAX));
        } else if !name.starts_with(|c: char| c.is_ascii_uppercase())
            || !name.split('/').all(is_segment)
        {
            reject(
                "must start with an UpperCamelCase segment, with subsequent segments separated by '/' (e.g., \
                 MyFeature or MyFeature/mySubFeature), and contain only alphanumeric characters and slashes",
            );
        }
        let next = features.item(index + 1);
        match next.value.as_str() {
            Some(same) if same == name => next.duplicate(same),
            Some(earlier) if earlier < name => next.invalid("list must be sorted alphabetically"),
            _ => {}
        }
    }
}

fn pod_cidrs(cidrs: &Field<'_>) {
    cidrs.each(|cidr| _ = cidr.apply(|value, path, errors| ip::cidr(text(value), path, errors)));
    if cidrs.items().len() < 2 {
        return;
    }
    let is_ipv4 = |cidr| {
        let parsed = parse_cidr_sloppy(text(cidr)).ok_or(text(cidr));
        parsed.map(|(ip, _)| ip.to_canonical().is_ipv4())
    };
    let families: Result<Vec<bool>, &str> = cidrs.items().iter().map(is_ipv4).collect();
    if let Err(malformed) = families {
        let reason = format!(
            "invalid PodCIDRs. failed to check with dual stack with error:invalid CIDR[{}]: <nil> (invalid CIDR address: {malformed})",
            cidrs
                .items()
                .iter()
                .position(|cidr| cidr == malformed)
                .unwrap_or_default(),
        );
        cidrs.report([Error::internal(&cidrs.path, reason)]);
    }
    if !matches!(families.as_deref(), Ok([first, second]) if first != second) {
        cidrs.invalid("may specify no more than one CIDR for each IP family");
    }
}
