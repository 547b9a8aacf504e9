//! Validation of a Service's cluster IPs and IP families.

use serde_json::Value;

use crate::unstructured::{items, text};
use crate::validate::field::Field;
use crate::validate::ip;

const FIXED: &str = "may not change once set";

/// Returns whether a Service has no cluster IP by choice.
pub(in crate::validate) fn is_headless(spec: &Value) -> bool {
    matches!(items(&spec["clusterIPs"]), [only] if only == "None")
}

/// Checks that the addresses, their families and the family policy agree.
pub(in crate::validate) fn check(spec: &Field<'_>) {
    if spec.value["type"] == "ExternalName" {
        return;
    }
    let (ips, families) = (spec.get("clusterIPs"), spec.get("ipFamilies"));
    match (text(&spec.value["clusterIP"]), ips.items().first()) {
        ("", None) => {}
        ("", Some(_)) => ips.invalid("must be empty when `clusterIP` is not specified"),
        (_, None) => ips.missing(""),
        (primary, Some(first)) if first != primary => {
            ips.invalid("first value must match `clusterIP`")
        }
        _ => {}
    }
    families.each_keyed(text, |family, is_repeated| {
        family.one_of(&["IPv4", "IPv6"]);
        if is_repeated {
            family.duplicate(family.text());
        }
    });
    let policy = spec.get("ipFamilyPolicy");
    if policy.is_set() {
        policy.one_of(&["PreferDualStack", "RequireDualStack", "SingleStack"]);
    }
    if is_headless(spec.value) {
        return;
    }
    let parse = |index: usize| {
        if index == 0 && ips.value[0] == "None" {
            ips.invalid("'None' must be the first and only value");
            return None;
        }
        ip::unless_stored(&ips.item(index), items(ips.old).iter()).map(|ip| ip.is_ipv4())
    };
    let parsed = Vec::from_iter((0..ips.items().len()).map(parse));
    if parsed.len() > 2 {
        ips.invalid("may only hold up to 2 values");
    }
    let Some(are_ipv4) = parsed.into_iter().collect::<Option<Vec<bool>>>() else {
        return;
    };
    if are_ipv4.len() > 1 && are_ipv4.iter().all(|one| *one == are_ipv4[0]) {
        ips.invalid("may specify no more than one IP for each IP family");
    }
    for (index, is_ipv4) in are_ipv4.into_iter().enumerate() {
        let other = if is_ipv4 { "IPv6" } else { "IPv4" };
        if families.value[index] == other {
            let detail = format!("expected an {other} value as indicated by `ipFamilies[{index}]`");
            ips.item(index).invalid(detail);
        }
    }
}

/// An update may add or release a secondary address and family, and change neither.
pub(super) fn update(spec: &Field<'_>) {
    let both = [spec.value, spec.old];
    if both.iter().any(|spec| spec["type"] == "ExternalName") || both.into_iter().all(is_headless) {
        return;
    }
    let (ips, families) = (spec.get("clusterIPs"), spec.get("ipFamilies"));
    let reject = |index: usize| ips.item(index).holding(ips.value).invalid(FIXED);
    if ips.items().len() == items(ips.old).len() {
        (0..ips.items().len())
            .filter(|index| ips.item(*index).is_changed())
            .for_each(reject);
    } else {
        resize(spec, &ips, "clusterIP");
    }
    if both.into_iter().any(is_headless) {
        return;
    }
    if families.items().len() != items(families.old).len() {
        resize(spec, &families, "ipFamily");
    } else if families.is_changed() {
        families.item(0).holding(families.value).invalid(FIXED);
    }
}

/// Checks a list of addresses or families whose length changes.
fn resize(spec: &Field<'_>, list: &Field<'_>, noun: &str) {
    let (ips, primary) = (spec.get("clusterIPs"), list.item(0));
    let shrinks = list.items().len() < items(list.old).len();
    if shrinks && ips.is_empty() {
        primary
            .holding(list.value)
            .invalid(format!("primary {noun} can not be unset"));
    }
    if primary.is_set() && !primary.old.is_null() && primary.is_changed() {
        primary.holding(ips.value).invalid(FIXED);
    }
    let policy = spec.get("ipFamilyPolicy");
    if shrinks && primary.is_set() && !list.item(1).is_set() && policy.text() != "SingleStack" {
        policy.invalid(format!(
            "must be set to 'SingleStack' when releasing the secondary {noun}"
        ));
    }
}
