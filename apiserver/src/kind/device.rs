//! Strategies of the kinds of Dynamic Resource Allocation (`resource.k8s.io`).

use std::collections::BTreeSet;

use api::status::field::{Error, Path};
use api::unstructured::{items, text};
use jiff::Timestamp;
use serde_json::Value;

use super::deletion::Deletion;
use super::disabled::drop_unused;
use super::strategy::{SPEC, Strategy, Subresource, increment_generation, items_mut};
use crate::authn::SERVICE_ACCOUNT_PREFIX;
use crate::authz::{Attributes, Decision};
use crate::cache::Cache;
use crate::request_context::RequestContext;
use crate::{chain, object};

const ADMIN_LABEL: &str = "resource.kubernetes.io/admin-access";
const NODE_NAME: &str = "authentication.kubernetes.io/node-name";

pub(super) const DEVICE_CLASS: Strategy = Strategy {
    generation: SPEC,
    deletion: Deletion::RETURNS_OBJECT,
    ..Strategy::DEFAULT
};

pub(super) const DEVICE_TAINT_RULE: Strategy = Strategy {
    unconditional_update: false,
    generation: SPEC,
    decoded: |rule| {
        rule.pointer_mut("/spec/taint")
            .into_iter()
            .for_each(default_time_added)
    },
    prepare_update: restart_changed_taint,
    subresources: &[Subresource::STATUS_ONLY],
    ..Strategy::DEFAULT
};

/// The disabled features of a ResourceSlice.
const SLICE_DISABLED: &[&[&str]] = &[
    &["/spec/partitionTypeAttribute"],
    &["/spec/skipNodeOperations"],
    &["/spec/devices/*/consumesCounters/*/compatibilityGroups"],
    &["/spec/devices/*/nodeAllocatableResources"],
    &[
        "/spec/devices/*/attributes/*/bools",
        "/spec/devices/*/attributes/*/ints",
        "/spec/devices/*/attributes/*/strings",
        "/spec/devices/*/attributes/*/versions",
    ],
];

pub(super) const RESOURCE_SLICE: Strategy = Strategy {
    prepare_create: |_, new| drop_unused(SLICE_DISABLED, new, &Value::Null),
    // Unlike that of other kinds, its generation also counts the fields that are then dropped.
    prepare_update: |_, new, old| {
        if new["spec"] != old["spec"] {
            increment_generation(new, old);
        }
        drop_unused(SLICE_DISABLED, new, old);
    },
    decoded: |slice| {
        for device in items_mut(slice, "/spec/devices") {
            items_mut(device, "/taints").for_each(default_time_added);
        }
    },
    ..DEVICE_CLASS
};

pub(super) const RESOURCE_CLAIM: Strategy = Strategy {
    disabled: &[
        &[
            "/spec/devices/requests/*/exactly/derivedAttributes",
            "/spec/devices/requests/*/firstAvailable/*/derivedAttributes",
        ],
        &["/status/allocation/devices/results/*/skipNodeOperations"],
    ],
    check_access: Some(|cache, ctx, new, old| match old {
        None => check_admin_request(cache, ctx, &new["spec"]),
        Some(old) => check_status_access(cache, ctx, &new["status"], &old["status"]),
    }),
    subresources: &[Subresource {
        prepare: |_, new, old| drop_deallocated_devices(new, old),
        ..Subresource::STATUS_ONLY
    }],
    deletion: Deletion::RETURNS_OBJECT,
    ..Strategy::DEFAULT
};

pub(super) const RESOURCE_CLAIM_TEMPLATE: Strategy = Strategy {
    disabled: &[&[
        "/spec/spec/devices/requests/*/exactly/derivedAttributes",
        "/spec/spec/devices/requests/*/firstAvailable/*/derivedAttributes",
    ]],
    check_access: Some(|cache, ctx, new, old| match old {
        None => check_admin_request(cache, ctx, &new["spec"]["spec"]),
        // The spec is immutable.
        Some(_) => Vec::new(),
    }),
    deletion: Deletion::RETURNS_OBJECT,
    ..Strategy::DEFAULT
};

fn default_time_added(taint: &mut Value) {
    if taint.is_object() && taint["timeAdded"].is_null() {
        taint["timeAdded"] = object::time(Timestamp::now()).into();
    }
}

/// Tolerations count from `timeAdded`, so a new effect gets a new time unless the client sets one.
fn restart_changed_taint(ctx: &RequestContext, new: &mut Value, old: &Value) {
    let (taint, before) = (&new["spec"]["taint"], &old["spec"]["taint"]);
    if taint["effect"] != before["effect"] && taint["timeAdded"] == before["timeAdded"] {
        new["spec"]["taint"]["timeAdded"] = object::time(ctx.now).into();
    }
}

fn allocated(status: &Value) -> &[Value] {
    items(&status["allocation"]["devices"]["results"])
}

/// Removes the driver's status of devices that the update deallocates, for clients that do not know the field.
fn drop_deallocated_devices(new: &mut Value, old: &Value) {
    let ids = |results: &[Value]| results.iter().map(device_id).collect::<BTreeSet<_>>();
    let (before, now) = (
        ids(allocated(&old["status"])),
        ids(allocated(&new["status"])),
    );
    if let Some(Value::Array(devices)) = new.pointer_mut("/status/devices") {
        devices.retain(|device| {
            let id = device_id(device);
            now.contains(&id) || !before.contains(&id)
        });
    }
}

fn device_id(device: &Value) -> [String; 4] {
    ["driver", "pool", "device", "shareID"].map(|field| text(&device[field]).to_owned())
}

fn check_admin_request(cache: &Cache, ctx: &RequestContext, spec: &Value) -> Vec<Error> {
    let mut requests = items(&spec["devices"]["requests"]).iter();
    let admin = requests.position(|it| it["exactly"]["adminAccess"] == true);
    let error = admin.and_then(|at| check_admin_label(cache, ctx, "spec.devices.requests", at));
    error.into_iter().collect()
}

/// Admin access reaches devices that others use, so the namespace must be labelled for it.
fn check_admin_label(
    cache: &Cache,
    ctx: &RequestContext,
    list: &str,
    index: usize,
) -> Option<Error> {
    let namespace = cache.bucket("namespaces").get(&ctx.info.namespace);
    if namespace.is_some_and(|it| it.label(ADMIN_LABEL) == Some("true")) {
        return None;
    }
    let detail = format!(
        "admin access to devices requires the `{ADMIN_LABEL}: true` label on the containing namespace"
    );
    let list = Path::new(list);
    Some(Error::forbidden(
        &list.index(index).child("adminAccess"),
        detail,
    ))
}

/// Schedulers and drivers share the status of a claim. Each needs its own permission for its part.
fn check_status_access(
    cache: &Cache,
    ctx: &RequestContext,
    new: &Value,
    old: &Value,
) -> Vec<Error> {
    let admin = |status| {
        allocated(status)
            .iter()
            .position(|it| it["adminAccess"] == true)
    };
    let mut errors = Vec::new();
    if let (Some(at), None) = (admin(new), admin(old)) {
        let results = "status.allocation.devices.results";
        errors.extend(check_admin_label(cache, ctx, results, at));
    }
    let verb = ctx.info.verb;
    if (new["allocation"] != old["allocation"] || new["reservedFor"] != old["reservedFor"])
        && let Some(denial) = denial(ctx, verb, "binding", "", "")
    {
        let detail = format!(
            "changing status.allocation or status.reservedFor requires resource=\"resourceclaims/binding\", \
             verb=\"{verb}\" permission: {denial}"
        );
        errors.push(Error::forbidden(&Path::new("status.allocation"), detail));
    }
    if new["allocation"].is_null() {
        return errors;
    }
    let mut verbs = vec![format!("arbitrary-node:{verb}")];
    if is_on_allocated_node(ctx, &new["allocation"]) {
        verbs.insert(0, format!("associated-node:{verb}"));
    }
    let (now, before) = (items(&new["devices"]), items(&old["devices"]));
    let added = now.iter().filter(|it| !before.contains(it));
    let removed = before.iter().filter(|it| !now.contains(it));
    let drivers: BTreeSet<&str> = added.chain(removed).map(|it| text(&it["driver"])).collect();
    for driver in drivers {
        let denied = |verb: &String| denial(ctx, verb, "driver", &ctx.info.namespace, driver);
        if let Some(denials) = verbs.iter().map(denied).collect::<Option<Vec<_>>>() {
            let detail = format!(
                "changing status.devices requires resource=\"resourceclaims/driver\", verb=\"[{}]\" permission: {}",
                verbs.join(" "),
                denials[0]
            );
            errors.push(Error::forbidden(&Path::new("status.devices"), detail));
        }
    }
    errors
}

/// Whether the user is a ServiceAccount of a pod on the one node that an allocation selects.
fn is_on_allocated_node(ctx: &RequestContext, allocation: &Value) -> bool {
    let Some([node]) = ctx.user.extra.get(NODE_NAME).map(Vec::as_slice) else {
        return false;
    };
    let only_that_node = serde_json::json!([
        {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
    ]);
    ctx.user.name.starts_with(SERVICE_ACCOUNT_PREFIX)
        && allocation["nodeSelector"]["nodeSelectorTerms"] == only_that_node
}

/// Authorizes a verb on a subresource of claims that exists only for that purpose. Returns why it is denied.
fn denial(
    ctx: &RequestContext,
    verb: &str,
    subresource: &str,
    namespace: &str,
    name: &str,
) -> Option<String> {
    let info = &ctx.info;
    let attributes = Attributes {
        version: &info.version,
        subresource,
        namespace,
        name,
        ..Attributes::of_resource(&ctx.user, verb, &info.group, &info.resource)
    };
    match ctx.shared.gate.authorize(&attributes) {
        Decision::Allow(_) => None,
        Decision::Deny(why) | Decision::NoOpinion(why) => {
            Some(chain::forbidden(&attributes, &why).message)
        }
    }
}
