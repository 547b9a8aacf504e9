//! Strategies of webhook configurations, admission policies and their bindings.

use api::status::field::{Error, Path};
use api::validate::tree::text;
use serde_json::Value;

use super::strategy::{SPEC, Strategy, Subresource};
use crate::authz::{Attributes, Decision};
use crate::cache::Cache;
use crate::request_context::RequestContext;
use crate::storage::keys;

const GROUP: &str = "admissionregistration.k8s.io";

const WEBHOOK_CONFIGURATION: Strategy = Strategy {
    unconditional_update: false,
    generation: Some(&["/webhooks"]),
    ..Strategy::DEFAULT
};

const POLICY: Strategy = Strategy {
    unconditional_update: false,
    generation: SPEC,
    check_access: Some(check_param_kind),
    ..Strategy::DEFAULT
};

const VALIDATING_POLICY: Strategy = Strategy {
    subresources: &[Subresource::STATUS_ONLY],
    ..POLICY
};

const BINDING: Strategy = Strategy {
    check_access: Some(check_param_ref),
    ..POLICY
};

pub(super) fn of(kind: &str) -> Option<&'static Strategy> {
    Some(match kind {
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => &WEBHOOK_CONFIGURATION,
        "MutatingAdmissionPolicy" => &POLICY,
        "ValidatingAdmissionPolicy" => &VALIDATING_POLICY,
        "MutatingAdmissionPolicyBinding" | "ValidatingAdmissionPolicyBinding" => &BINDING,
        _ => return None,
    })
}

/// A policy can reveal its parameters in messages, so its author must be allowed to read all objects of their kind.
fn check_param_kind(
    _: &Cache,
    ctx: &RequestContext,
    new: &Value,
    old: Option<&Value>,
) -> Vec<Error> {
    let kind = &new["spec"]["paramKind"];
    let is_unchanged = old.is_some_and(|old| old["spec"]["paramKind"] == *kind);
    if kind.is_null() || is_unchanged || may_get(ctx, kind, "*", "*") {
        return Vec::new();
    }
    let detail = format!(
        "user {} must have \"get\" permission on all objects of the referenced paramKind (kind={}, apiVersion={})",
        ctx.user.name,
        text(&kind["kind"]),
        text(&kind["apiVersion"]),
    );
    vec![Error::forbidden(&Path::new("spec.paramKind"), detail)]
}

/// The author of a binding must be allowed to read the parameters that it selects.
fn check_param_ref(
    cache: &Cache,
    ctx: &RequestContext,
    new: &Value,
    old: Option<&Value>,
) -> Vec<Error> {
    let (spec, reference) = (&new["spec"], &new["spec"]["paramRef"]);
    let is_unchanged = old.is_some_and(|old| {
        old["spec"]["paramRef"] == *reference && old["spec"]["policyName"] == spec["policyName"]
    });
    if reference.is_null() || is_unchanged {
        return Vec::new();
    }
    let policies = ctx.endpoint.plural.replace("policybindings", "policies");
    let policies = cache.bucket(&keys::resource_prefix(GROUP, &policies));
    let policy = policies.get(text(&spec["policyName"]));
    let policy = policy.and_then(|it| it.tree().ok()).unwrap_or_default();
    let or_all = |field: &str| reference[field].as_str().unwrap_or("*");
    let kind = &policy["spec"]["paramKind"];
    if may_get(ctx, kind, or_all("namespace"), or_all("name")) {
        return Vec::new();
    }
    let detail = format!(
        "user {} does not have \"get\" permission on the object referenced by paramRef",
        ctx.user.name
    );
    vec![Error::forbidden(&Path::new("spec.paramRef"), detail)]
}

/// Whether the user may read objects of a `paramKind`. For a kind that is not served, that takes access to everything.
fn may_get(ctx: &RequestContext, kind: &Value, namespace: &str, name: &str) -> bool {
    let api_version = text(&kind["apiVersion"]);
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let served = ctx.shared.served();
    let (group, version, resource) = match served.registry.kind(group, version, text(&kind["kind"]))
    {
        Some(resource) => (group, version, &*resource.plural),
        None => ("*", "*", "*"),
    };
    let attributes = Attributes {
        version,
        namespace,
        name,
        ..Attributes::of_resource(&ctx.user, "get", group, resource)
    };
    matches!(ctx.shared.gate.authorize(&attributes), Decision::Allow(_))
}
