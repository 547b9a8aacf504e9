//! Validation of a ResourceClaim's status: its allocation, its consumers, and what drivers report about its devices.

use std::collections::HashSet;

use serde_json::Value;

use super::claim::RequestNames;
use super::{ITEMS_MAX, each_within};
use crate::status::field::Error;
use crate::status::text::json;
use crate::unstructured::{is_set, items, text};
use crate::validate::field::Field;
use crate::validate::{condition, ip, name, pod};

const CONSUMERS_MAX: usize = 256;
const CONDITIONS_MAX: usize = 8;
const ADDRESSES_MAX: usize = 16;

pub(in crate::validate) fn check(claim: &Field<'_>) {
    let (allocation, consumers) = (
        claim.get("status.allocation"),
        claim.get("status.reservedFor"),
    );
    let results = allocation.get("devices.results");
    each_within(&consumers, CONSUMERS_MAX, |consumer| {
        for name in ["resource", "name", "uid"] {
            consumer.get(name).require("");
        }
    });
    let allocated: HashSet<[&str; 4]> = results.items().iter().map(id).collect();
    claim
        .get("status.devices")
        .each(|one| device(one, allocated.contains(&id(one.value))));
    let is_deleted = is_set(&claim.value["metadata"]["deletionTimestamp"]);
    if !allocation.is_set() {
        consumers.forbid("may not be specified when `allocated` is not set");
    } else if is_deleted
        && consumers
            .items()
            .iter()
            .any(|one| !items(consumers.old).contains(one))
    {
        consumers.forbidden(
            "new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set",
        );
    }
    if allocation.is_set() && !is_set(allocation.old) {
        new_allocation(
            &allocation,
            &RequestNames::of(&claim.value["spec"]["devices"]["requests"]),
        );
    }
}

fn id(device: &Value) -> [&str; 4] {
    ["driver", "pool", "device", "shareID"].map(|name| text(&device[name]))
}

fn new_allocation(allocation: &Field<'_>, names: &RequestNames) {
    each_within(&allocation.get("devices.results"), ITEMS_MAX, |result| {
        names.check(&result.get("request"));
        result.get("device").format(name::label);
        super::binding_conditions(result);
    });
    // The configurations of the class and of the claim.
    each_within(&allocation.get("devices.config"), 2 * ITEMS_MAX, |config| {
        names.check_config(config)
    });
    let selector = allocation.get("nodeSelector");
    if selector.is_set() {
        selector.apply(|value, path, errors| pod::node_selector(value, false, path, errors));
    }
}

fn device(device: &Field<'_>, is_allocated: bool) {
    super::driver_name(&device.get("driver"));
    super::pool_name(&device.get("pool"));
    device.get("device").format(name::label);
    if !is_allocated {
        let [driver, pool, name, share] = id(device.value).map(|part| json(&part.into()));
        let shown =
            format!(r#"{{"Driver":{driver},"Pool":{pool},"Device":{name},"ShareID":{share}}}"#);
        device.report([Error::invalid_shown(
            &device.path,
            shown,
            "must be an allocated device in the claim",
        )]);
    }
    device.get("conditions").max_items(CONDITIONS_MAX);
    condition::list(&device.get("conditions"));
    if device.get("data").is_set() {
        super::json_object(&device.get("data"));
    }
    each_within(
        &device.get("networkData.ips"),
        ADDRESSES_MAX,
        ip::interface_address,
    );
}
