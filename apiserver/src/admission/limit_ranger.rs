//! `LimitRanger` admission plugin: applies a namespace's LimitRange defaults to containers, and enforces its bounds on
//! the requests and limits of containers, pods and PVCs.

use std::collections::BTreeMap;

use api::pod_resources::{self, Field, JsonPod, Options};
use api::quantity::Quantity;
use api::resource_list::{self, ResourceList};
use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::Result;

/// The plugin's name.
pub(crate) const NAME: &str = "LimitRanger";

const CLAIM: &str = "PersistentVolumeClaim";
const ANNOTATION: &str = "kubernetes.io/limit-ranger";
/// The largest quantity whose milli-value fits an `i64` (`resource.MaxMilliValue`).
const MAX_MILLI: i64 = i64::MAX / 1000;

/// The `LimitRanger` admission plugin. Kubernetes also reads from etcd, at most every 30 s, when its cache has no
/// LimitRange for the namespace.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LimitRanger;

impl Plugin for LimitRanger {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        if is_applicable(request) && request.resource == "pods" {
            for range in lookup.list("", "limitranges", request.namespace) {
                fill(object, &range);
            }
        }
        Ok(())
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let Some(checked) = object.filter(|_| is_applicable(request)) else {
            return Ok(());
        };
        for range in lookup.list("", "limitranges", request.namespace) {
            let mut errors = Vec::new();
            for limit in unstructured::items(&range["spec"]["limits"]) {
                let kind = unstructured::text(&limit["type"]);
                let stored = request.old.map(|old| demands(request.resource, kind, old));
                let mut stored = stored.into_iter().flatten();
                for demand in demands(request.resource, kind, checked) {
                    errors.extend(demand.violations(limit, stored.next().as_ref()));
                }
            }
            if let Some(why) = api::status::aggregate(errors) {
                return Err(request.forbidden(object, why));
            }
        }
        Ok(())
    }
}

/// Applies to pod creates and resizes, and to PVC creates and updates, unless the object is terminating.
fn is_applicable(request: &Request<'_>) -> bool {
    let is_update = request.operation == Operation::Update;
    let concerned = match (request.group, request.kind, request.subresource) {
        ("", "Pod", "resize") => is_update,
        ("", "Pod", "") => !is_update,
        ("", "PersistentVolumeClaim", "") => true,
        _ => false,
    };
    concerned && !crate::object::is_deleting(request.previous())
}

/// Sets a LimitRange's default requests and limits on containers, and records them in an annotation.
fn fill(pod: &mut Value, range: &Value) {
    let mut defaults: [(&str, &str, BTreeMap<&String, &Value>); 2] = [
        ("requests", "request", BTreeMap::new()),
        ("limits", "limit", BTreeMap::new()),
    ];
    for limit in unstructured::items(&range["spec"]["limits"]) {
        if limit["type"] == "Container" {
            defaults[0]
                .2
                .extend(unstructured::map(&limit["defaultRequest"]));
            defaults[1].2.extend(unstructured::map(&limit["default"]));
        }
    }
    let mut notes = Vec::new();
    for (field, called) in [
        ("containers", "container"),
        ("initContainers", "init container"),
    ] {
        for container in unstructured::items_mut(unstructured::field_mut(pod, "spec"), field) {
            let name = unstructured::text(&container["name"]).to_owned();
            for (kind, word, values) in &defaults {
                let mut set = Vec::new();
                for (resource, value) in values {
                    if container["resources"][kind].get(resource).is_none() {
                        let amounts = unstructured::map_mut(
                            unstructured::field_mut(container, "resources"),
                            kind,
                        );
                        amounts.insert((*resource).clone(), (*value).clone());
                        set.push(resource.as_str());
                    }
                }
                if !set.is_empty() {
                    notes.push(format!("{} {word} for {called} {name}", set.join(", ")));
                }
            }
        }
    }
    if !notes.is_empty() {
        let note = format!("LimitRanger plugin set: {}", notes.join("; "));
        let annotations =
            unstructured::map_mut(unstructured::field_mut(pod, "metadata"), "annotations");
        annotations.insert(ANNOTATION.to_owned(), note.into());
    }
}

/// What a limit of one type applies to. An update cannot add, remove or reorder containers.
fn demands<'a>(resource: &str, of: &'a str, object: &Value) -> Vec<Demand<'a>> {
    let spec = &object["spec"];
    let demand = |requests: &Value, limits: &Value| Demand {
        of,
        requests: resource_list::from_json(requests),
        limits: resource_list::from_json(limits),
    };
    match (resource, of) {
        ("persistentvolumeclaims", CLAIM) => {
            vec![demand(&spec["resources"]["requests"], &Value::Null)]
        }
        ("pods", "Container") => ["containers", "initContainers"]
            .into_iter()
            .flat_map(|field| unstructured::items(&spec[field]))
            .map(|it| demand(&it["resources"]["requests"], &it["resources"]["limits"]))
            .collect(),
        ("pods", "Pod") => vec![Demand {
            of,
            requests: pod_total(object, Field::Requests),
            limits: pod_total(object, Field::Limits),
        }],
        _ => Vec::new(),
    }
}

fn pod_total(pod: &Value, field: Field) -> ResourceList {
    let mut sum = pod_resources::total(&JsonPod::new(pod), field, Options::CONTAINERS_ONLY);
    let whole = resource_list::from_json(&pod["spec"]["resources"][field.name()]);
    sum.extend(resource_list::mask(&whole, |name| {
        matches!(name, "cpu" | "memory")
    }));
    sum
}

/// The requests and limits of a container, pod or PVC, with its name for messages.
struct Demand<'a> {
    of: &'a str,
    requests: ResourceList,
    limits: ResourceList,
}

/// Converts quantities to one scale: milli-units, unless one would overflow.
fn numbers<const N: usize>(amounts: [Option<&Quantity>; N]) -> [i64; N] {
    let whole = amounts.map(|amount| amount.map_or(0, Quantity::value));
    if whole.iter().all(|value| *value <= MAX_MILLI) {
        amounts.map(|amount| amount.map_or(0, Quantity::milli_value))
    } else {
        whole
    }
}

impl Demand<'_> {
    /// An update may keep what is `stored`, so that a tightened LimitRange does not freeze an object.
    fn violations(&self, limit: &Value, stored: Option<&Self>) -> Vec<String> {
        type Check<'a> = fn(&Demand<'a>, &str, &Quantity) -> Option<String>;
        let checks: &[(&str, Check<'_>)] = if self.of == CLAIM {
            &[("min", Self::below), ("max", Self::request_above)]
        } else {
            &[
                ("min", Self::below),
                ("max", Self::above),
                ("maxLimitRequestRatio", Self::too_wide),
            ]
        };
        let mut errors = Vec::new();
        for (field, check) in checks {
            for (name, bound) in &resource_list::from_json(&limit[field]) {
                if stored.is_none_or(|stored| stored.of(name) != self.of(name)) {
                    errors.extend(check(self, name, bound));
                }
            }
        }
        errors
    }

    fn of<'a>(&'a self, name: &str) -> (Option<&'a Quantity>, Option<&'a Quantity>) {
        (self.requests.get(name), self.limits.get(name))
    }

    fn below(&self, name: &str, bound: &Quantity) -> Option<String> {
        let (request, limit) = self.of(name);
        let start = format!("minimum {name} usage per {} is {bound}", self.of);
        match (request, limit) {
            (None, _) => Some(format!("{start}.  No request is specified")),
            (Some(request), _) if request < bound => {
                Some(format!("{start}, but request is {request}"))
            }
            (_, Some(limit)) if limit < bound => Some(format!("{start}, but limit is {limit}")),
            _ => None,
        }
    }

    fn request_above(&self, name: &str, bound: &Quantity) -> Option<String> {
        let (request, _) = self.of(name);
        let start = format!("maximum {name} usage per {} is {bound}", self.of);
        match request {
            None => Some(format!("{start}.  No request is specified")),
            Some(request) if request > bound => Some(format!("{start}, but request is {request}")),
            Some(_) => None,
        }
    }

    fn above(&self, name: &str, bound: &Quantity) -> Option<String> {
        let (request, limit) = self.of(name);
        let start = format!("maximum {name} usage per {} is {bound}", self.of);
        match (request, limit) {
            (_, None) => Some(format!("{start}.  No limit is specified")),
            (_, Some(limit)) if limit > bound => Some(format!("{start}, but limit is {limit}")),
            (Some(request), _) if request > bound => {
                Some(format!("{start}, but request is {request}"))
            }
            _ => None,
        }
    }

    #[allow(
        clippy::cast_precision_loss,
        reason = "upstream compares ratios as floats"
    )]
    fn too_wide(&self, name: &str, bound: &Quantity) -> Option<String> {
        let (request, limit) = self.of(name);
        let [requested, own, _] = numbers([request, limit, Some(bound)]);
        let start = format!(
            "{name} max limit to request ratio per {} is {bound}",
            self.of
        );
        if requested == 0 {
            return Some(format!(
                "{start}, but no request is specified or request is 0"
            ));
        }
        if own == 0 {
            return Some(format!("{start}, but no limit is specified or limit is 0"));
        }
        let ratio = own as f64 / requested as f64;
        let is_wide = if bound.value() <= MAX_MILLI {
            ratio * 1000.0 > bound.milli_value() as f64
        } else {
            ratio > bound.value() as f64
        };
        is_wide.then(|| format!("{start}, but provided ratio is {ratio:.6}"))
    }
}

#[cfg(test)]
mod tests;
