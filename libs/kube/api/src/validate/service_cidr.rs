//! ServiceCIDR and IPAddress validation.

use gocompat::net::parse_cidr_sloppy;

use super::field::{Field, IMMUTABLE};
use super::{ip, name};
use crate::unstructured::{items, text};

pub(super) fn create(object: &Field<'_>) {
    let cidrs = object.get("spec.cidrs");
    if !cidrs.require("at least one CIDR required") {
        return;
    }
    if cidrs.items().len() > 2 {
        let spec = cidrs.holding(&object.value["spec"]);
        spec.invalid_struct("ServiceCIDRSpec", "may only hold up to 2 values");
        return;
    }
    cidrs.each(|cidr| {
        cidr.apply(|value, path, errors| ip::canonical_cidr(text(value), path, errors))
    });
    let is_ipv4 = |index: usize| {
        parse_cidr_sloppy(text(&cidrs.value[index])).map(|(ip, _)| ip.to_canonical().is_ipv4())
    };
    if is_ipv4(0).is_some() && is_ipv4(0) == is_ipv4(1) {
        cidrs.invalid(
            "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64",
        );
    }
}

/// The only change allowed is to add a CIDR of the other family.
pub(super) fn update(object: &Field<'_>) {
    let cidrs = object.get("spec.cidrs");
    match (items(cidrs.old).len(), cidrs.items().len()) {
        (1, 2) => {
            cidrs.item(0).immutable_text();
            create(object);
        }
        (old, new) if old == new => cidrs.each(|cidr| cidr.immutable_text()),
        _ => cidrs.invalid(IMMUTABLE),
    }
}

/// Validates an IPAddress. That its parent is required and immutable is a declarative rule.
pub(super) fn address(object: &Field<'_>) {
    let parent = object.get("spec.parentRef");
    parent.get("group").optional_format(name::subdomain);
    for name in ["resource", "name", "namespace"] {
        if parent.is_set() && name != "namespace" {
            parent.get(name).require("");
        }
        parent
            .get(name)
            .format(|value| name::path_segment(value, false));
    }
}
