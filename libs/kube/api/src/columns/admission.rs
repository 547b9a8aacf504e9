//! Table columns of admission webhooks and policies, and of API Priority and Fairness (FlowSchema,
//! PriorityLevelConfiguration).

use serde_json::Value;

use super::column::Cell::{Int, Json, Len, Text, With};
use super::column::{AGE, NAME, Spec, integer, text};
use super::get::{Get as _, condition};
use super::labels;

#[rustfmt::skip]
pub(super) const WEBHOOKS: &[Spec] = &[
    NAME,
    integer("Webhooks", Len("webhooks"), "How many webhooks there are."),
    AGE,
];

#[rustfmt::skip]
pub(super) const VALIDATING_POLICY: &[Spec] = &[
    NAME,
    integer("Validations", Len("spec.validations"), "How many rules the policy has."),
    PARAM_KIND,
    AGE,
];

#[rustfmt::skip]
pub(super) const MUTATING_POLICY: &[Spec] = &[
    NAME,
    integer("Mutations", Len("spec.mutations"), "How many changes the policy makes."),
    PARAM_KIND,
    AGE,
];

#[rustfmt::skip]
pub(super) const BINDING: &[Spec] = &[
    NAME,
    text("PolicyName", Text("spec.policyName"), "The policy that is bound."),
    text("ParamRef", With(param_ref), "The parameter object of the binding."),
    AGE,
];

#[rustfmt::skip]
pub(super) const FLOW_SCHEMA: &[Spec] = &[
    NAME,
    text("PriorityLevel", Text("spec.priorityLevelConfiguration.name"), "The priority level of matching requests."),
    text("MatchingPrecedence", Int("spec.matchingPrecedence"), "The matching precedence; the lowest value is tried first."),
    text("DistinguisherMethod", With(distinguisher), "How matching requests are divided into flows."),
    AGE,
    text("MissingPL", With(dangling), "Whether the priority level is missing."),
];

#[rustfmt::skip]
pub(super) const PRIORITY_LEVEL: &[Spec] = &[
    NAME,
    text("Type", Text("spec.type"), "Whether the level is limited."),
    text("NominalConcurrencyShares", Json(shares), "The level's share of the server's concurrency limit."),
    text("Queues", Json(|it| queuing(it, "queues")), "How many queues the level has."),
    text("HandSize", Json(|it| queuing(it, "handSize")), "The shuffle sharding hand size."),
    text("QueueLengthLimit", Json(|it| queuing(it, "queueLengthLimit")), "How many requests a queue holds."),
    AGE,
];

#[rustfmt::skip]
const PARAM_KIND: Spec = text("ParamKind", With(param_kind), "The kind of the policy's parameter objects.");

fn param_kind(policy: &Value) -> String {
    match policy.at("spec.paramKind") {
        Value::Null => "<unset>".into(),
        kind => kind.slashed("apiVersion", "kind"),
    }
}

fn param_ref(binding: &Value) -> String {
    let param = binding.at("spec.paramRef");
    match (param.text("name"), param.text_or("namespace", "*")) {
        ("", _) if param.has("selector") => labels::fields(param.at("selector")),
        ("", _) => "<unset>".into(),
        (name, namespace) => format!("{namespace}/{name}"),
    }
}

fn distinguisher(schema: &Value) -> String {
    match schema.at("spec.distinguisherMethod") {
        Value::Null => "<none>".into(),
        method => method.text("type").into(),
    }
}

fn dangling(schema: &Value) -> String {
    let dangling = condition(schema.list("status.conditions"), "Dangling");
    dangling.map_or("?", |it| it.text("status")).into()
}

fn shares(level: &Value) -> Value {
    match level.at("spec.limited") {
        Value::Null => "<none>".into(),
        limited => limited.at("nominalConcurrencyShares").clone(),
    }
}

fn queuing(level: &Value, field: &str) -> Value {
    match level.at("spec.limited.limitResponse.queuing") {
        Value::Null => "<none>".into(),
        queuing => queuing.int(field).into(),
    }
}
