//! Strategies of webhook configurations, admission policies and their bindings.

use api::status::field::{Error, Path};
use api::unstructured::text;
use api::validate::{Subject, admission};
use serde_json::Value;

use super::strategy::{SPEC, Strategy, Subresource};
use crate::admission::expression::Checker;
use crate::authn::User;
use crate::authz::Attributes;
use crate::cache::Cache;
use crate::request_context::RequestContext;
use crate::storage::keys;

const GROUP: &str = "admissionregistration.k8s.io";

const WEBHOOK_CONFIGURATION: Strategy = Strategy {
    unconditional_update: false,
    generation: Some(&["/webhooks"]),
    validate,
    ..Strategy::DEFAULT
};

const POLICY: Strategy = Strategy {
    unconditional_update: false,
    generation: SPEC,
    check_access: Some(check_param_kind),
    validate,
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

fn validate(ctx: &RequestContext, new: &Value, old: Option<&Value>) -> Vec<Error> {
    let subject = Subject {
        group: GROUP,
        kind: &ctx.endpoint.kind,
        namespaced: false,
        part: &ctx.info.subresource,
    };
    let old = old.unwrap_or(&Value::Null);
    admission::validate(subject, new, old, &mut Checker::new(new, old))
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
    if kind.is_null() || is_unchanged || may_read(ctx, "get", kind, "*", "*") {
        return Vec::new();
    }
    let detail = format!(
        "user {} must have \"get\" permission on all objects of the referenced paramKind (kind={}, apiVersion={})",
        show_user(&ctx.user),
        text(&kind["kind"]),
        text(&kind["apiVersion"]),
    );
    forbidden_if_valid(ctx, new, old, "spec.paramKind", detail)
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
    let policy_name = text(&spec["policyName"]);
    let policy = policies
        .get(policy_name)
        .and_then(|it| it.tree().ok())
        .unwrap_or_default();
    let (kind, name) = (&policy["spec"]["paramKind"], text(&reference["name"]));
    let verb = if name.is_empty() { "list" } else { "get" };
    if may_read(ctx, verb, kind, text(&reference["namespace"]), name) {
        return Vec::new();
    }
    let unknown = if policy.is_null() {
        Some(format!("get policy {policy_name}"))
    } else {
        let is_unknown = !kind.is_null() && resolve(ctx, kind).is_none();
        is_unknown.then(|| {
            format!(
                "resolve paramKind &{{{} {}}}",
                text(&kind["apiVersion"]),
                text(&kind["kind"])
            )
        })
    };
    let lack = format!(
        "user {} does not have \"{verb}\" permission",
        show_user(&ctx.user)
    );
    let detail = match unknown {
        Some(step) => format!(
            "unable to {step} to determine minimum required permissions and {lack} for all groups, versions and resources"
        ),
        None => format!("{lack} on the object referenced by paramRef"),
    };
    forbidden_if_valid(ctx, new, old, "spec.paramRef", detail)
}

/// Kubernetes reports a missing permission only for an object that is valid otherwise.
fn forbidden_if_valid(
    ctx: &RequestContext,
    new: &Value,
    old: Option<&Value>,
    path: &str,
    detail: String,
) -> Vec<Error> {
    let is_valid = validate(ctx, new, old).is_empty();
    Vec::from_iter(is_valid.then(|| Error::forbidden(&Path::new(path), detail)))
}

/// Whether the user may read objects of a `paramKind`. For a kind that is not served, that takes access to its whole group.
fn may_read(ctx: &RequestContext, verb: &str, kind: &Value, namespace: &str, name: &str) -> bool {
    let (group, version) = group_version(kind);
    let resource = resolve(ctx, kind);
    let attributes = Attributes {
        version,
        namespace,
        name,
        ..Attributes::of_resource(&ctx.user, verb, group, resource.as_deref().unwrap_or("*"))
    };
    ctx.shared.gate.authorize(&attributes).is_allowed()
}

/// The group and version of a `paramKind`; wildcards if there is none.
fn group_version(kind: &Value) -> (&str, &str) {
    let api_version = kind["apiVersion"].as_str().unwrap_or("*/*");
    api_version.split_once('/').unwrap_or(("", api_version))
}

/// The plural resource of a `paramKind`.
fn resolve(ctx: &RequestContext, kind: &Value) -> Option<Box<str>> {
    let (group, version) = group_version(kind);
    let served = ctx.shared.served();
    served
        .registry
        .kind(group, version, text(&kind["kind"]))
        .map(|it| it.plural.clone())
}

/// A user as Go prints one.
fn show_user(user: &User) -> String {
    let extra = user
        .extra
        .iter()
        .map(|(key, values)| format!("{key}:[{}]", values.join(" ")));
    let (groups, extra) = (user.groups.join(" "), Vec::from_iter(extra).join(" "));
    format!("&{{{} {} [{groups}] map[{extra}]}}", user.name, user.uid)
}
