//! Computes the usage that a write adds to each ResourceQuota, and rejects it if that exceeds a hard limit.

use std::collections::BTreeSet;

use api::quota::{Evaluator, extended};
use api::resource_list::{self, ResourceList};
use jiff::Timestamp;
use serde_json::Value;

use crate::admission::plugin::Lookup;
use crate::admission::request::{Operation, PermissionCheck, Request};
use crate::admission::unstructured;
use crate::fault::{Result, Status};
use crate::object;

/// A status update for a ResourceQuota, conditional on its resource version.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Charge {
    /// The quota's namespace.
    pub(crate) namespace: String,
    /// The quota's name.
    pub(crate) name: String,
    /// The resource version that was evaluated. If the quota has changed since, the charge must be computed again.
    pub(crate) resource_version: String,
    /// The complete new status.
    pub(crate) status: Value,
}

/// Checks a write against the ResourceQuotas of its namespace, and returns their status updates. A dry run is checked
/// but not charged. A new ResourceClaim is also charged for the extended resources that its DeviceClasses back.
///
/// `quotas` are all quotas of the namespace; on a retry, the current versions of only those whose update failed, since
/// the others are already charged. `object` is the object to be stored. An UPDATE is charged for its increase over
/// `request.old`, which must be set.
///
/// # Errors
/// 403: the object exceeds a quota or omits a resource that one tracks, or a quota has no usage in its status yet.
pub(crate) fn charge(
    request: &Request<'_>,
    object: &Value,
    quotas: &[Value],
    lookup: &dyn Lookup,
    now: Timestamp,
) -> Result<Vec<Charge>> {
    let is_namespace = request.group.is_empty() && request.kind == "Namespace";
    if request.namespace.is_empty() || is_namespace && request.operation == Operation::Create {
        return Ok(Vec::new());
    }
    let Some(evaluator) = Evaluator::for_resource(request.group, request.resource) else {
        return Ok(Vec::new());
    };
    if !evaluator.handles(request, object) {
        return Ok(Vec::new());
    }
    // The spec of a claim is immutable.
    let is_new_claim =
        evaluator == Evaluator::DeviceClaims && request.operation == Operation::Create;
    let evaluation = Evaluation {
        is_new_claim,
        request,
        object,
        evaluator,
        now,
    };
    let mut concerned = Vec::new();
    for quota in quotas {
        if evaluation.is_applicable(quota)? {
            concerned.push(quota);
        }
    }
    if concerned.is_empty() {
        return Ok(Vec::new());
    }
    let mut used = evaluation.evaluator.usage(object, now);
    if is_new_claim {
        used.extend(evaluation.extended_usage(lookup));
    }
    evaluation.reject_negative(&used)?;
    let mut charges = Vec::new();
    for quota in concerned {
        charges.extend(evaluation.of(quota, &used)?);
    }
    if request.is_dry {
        charges.clear();
    }
    Ok(charges)
}

struct Evaluation<'a> {
    request: &'a Request<'a>,
    object: &'a Value,
    evaluator: Evaluator,
    is_new_claim: bool,
    now: Timestamp,
}

impl Evaluation<'_> {
    fn forbidden(&self, why: impl std::fmt::Display) -> Status {
        self.request.forbidden(Some(self.object), why)
    }

    fn tracks(&self, name: &str) -> bool {
        self.evaluator.tracks(name) || self.is_new_claim && extended::tracks(name)
    }

    /// What a new ResourceClaim adds. It shares the requests of its pod with that pod's other claims.
    fn extended_usage(&self, lookup: &dyn Lookup) -> ResourceList {
        let (group, namespace) = (self.request.group, self.request.namespace);
        let mut others = Vec::new();
        if let Some(pod) = extended::pod_name(self.object) {
            others = lookup.list(group, self.request.resource, namespace);
            others.retain(|it| extended::pod_name(it) == Some(pod));
        }
        let class = |name: &str| lookup.get(group, "deviceclasses", "", name);
        // Anyone but a scheduler could detach the claim from its pod, and get the next one free too.
        let binding = PermissionCheck {
            verb: "create",
            group: "",
            version: "v1",
            resource: "bindings",
            namespace,
            name: "",
        };
        let pod = |name: &str| {
            lookup
                .get("", "pods", namespace, name)
                .filter(|_| (self.request.may)(&binding))
        };
        let mut added = extended::usage(others.iter().chain([self.object]), class, pod, self.now);
        resource_list::saturating_sub(&mut added, &extended::usage(&others, class, pod, self.now));
        added
    }

    fn takes(&self, quota: &Value, object: &Value) -> bool {
        let mut hard = unstructured::map(&quota["status"]["hard"]);
        hard.any(|(name, _)| self.tracks(name)) && self.evaluator.is_in_scope(quota, object)
    }

    /// Whether a quota tracks the object. Fails if the object omits a required resource, or the usage is unknown.
    fn is_applicable(&self, quota: &Value) -> Result<bool> {
        if !self.takes(quota, self.object) {
            return Ok(false);
        }
        let name = object::name(quota);
        let status = &quota["status"];
        let hard = unstructured::map(&status["hard"]).map(|(name, _)| name.clone());
        let restricted: Vec<String> = hard.filter(|name| self.tracks(name)).collect();
        if let Some(lack) = self.evaluator.missing_resources(self.object, &restricted) {
            return Err(self.forbidden(format!("failed quota: {name}: {lack}")));
        }
        let is_known = |name: &String| status["used"].get(name).is_some();
        if !restricted.iter().all(is_known) {
            let names = restricted.join(",");
            return Err(self.forbidden(format!(
                "status unknown for quota: {name}, resources: {names}"
            )));
        }
        Ok(true)
    }

    fn reject_negative(&self, used: &ResourceList) -> Result<()> {
        let negative = used.iter().filter(|(_, amount)| amount.sign().is_lt());
        let negative: Vec<&str> = negative.map(|(name, _)| name.as_str()).collect();
        if negative.is_empty() {
            return Ok(());
        }
        let names = negative.join(",");
        Err(self.forbidden(format!("quota usage is negative for resource(s): {names}")))
    }

    /// Returns the usage to add: the increase if the quota matched the old object, otherwise the full usage.
    fn added(&self, quota: &Value, used: &ResourceList) -> Result<ResourceList> {
        let mut added = used.clone();
        if self.request.operation == Operation::Update {
            let Some(old) = self.request.old else {
                return Err(self.forbidden(
                    "unable to get previous usage since prior version of object was not found",
                ));
            };
            let is_stored = !object::metadata_str(old, "resourceVersion").is_empty();
            if is_stored && self.takes(quota, old) {
                for (name, before) in self.evaluator.usage(old, self.now) {
                    if let Some(amount) = added.get_mut(&name) {
                        amount.sub(&before);
                    }
                }
            }
        }
        added.retain(|_, amount| amount.sign().is_gt());
        Ok(added)
    }

    fn of(&self, quota: &Value, used: &ResourceList) -> Result<Option<Charge>> {
        let hard = resource_list::from_json(&quota["status"]["hard"]);
        let before = resource_list::from_json(&quota["status"]["used"]);
        let added = self.added(quota, used)?;
        let added = resource_list::mask(&added, |name| hard.contains_key(name));
        if added.is_empty() {
            return Ok(None);
        }
        let mut after = before.clone();
        resource_list::add(&mut after, &added);
        if self.request.subresource != "status" {
            let is_over = |name: &&String| after.get(*name) > hard.get(*name);
            let exceeded: BTreeSet<&String> = added.keys().filter(is_over).collect();
            if !exceeded.is_empty() {
                let describe = |of: &ResourceList| {
                    let of = of.iter().filter(|(name, _)| exceeded.contains(name));
                    let of: Vec<String> = of.map(|(name, it)| format!("{name}={it}")).collect();
                    of.join(",")
                };
                return Err(self.forbidden(format!(
                    "exceeded quota: {}, requested: {}, used: {}, limited: {}",
                    object::name(quota),
                    describe(&added),
                    describe(&before),
                    describe(&hard)
                )));
            }
        }
        let mut status = quota["status"].clone();
        unstructured::set(&mut status, "used", Some(resource_list::to_json(&after)));
        Ok(Some(Charge {
            namespace: object::namespace(quota).to_owned(),
            name: object::name(quota).to_owned(),
            resource_version: object::metadata_str(quota, "resourceVersion").to_owned(),
            status,
        }))
    }
}
