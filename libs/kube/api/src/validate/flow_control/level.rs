//! PriorityLevelConfiguration validation. Which members a type allows is a declarative rule.

use serde_json::json;

use crate::unstructured::{is_set, text};
use crate::validate::field::Field;
use crate::validate::name;

const QUEUES_MAX: i64 = 10_000_000;
/// The bits of a flow's hash from which shuffle sharding deals a hand of queues.
const HASH_BITS: f64 = 60.0;
const CONVERSION_ANNOTATION: &str = "flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares";
const POSITIVE: &str = "must be positive";

pub(in crate::validate) fn check(level: &Field<'_>) {
    let annotations = level.get("metadata.annotations");
    if annotations.entry(CONVERSION_ANNOTATION).is_set() {
        annotations.forbidden(format!("annotation '{CONVERSION_ANNOTATION}' is forbidden"));
    }
    let (spec, name) = (level.get("spec"), text(&level.value["metadata"]["name"]));
    let kind = spec.get("type");
    if (name == "exempt") != (kind.text() == "Exempt") {
        kind.invalid_text("must be 'Exempt' if and only if `name` is 'exempt'");
    }
    match kind.text() {
        "Exempt" => {
            shares(&spec.get("exempt"));
            lendable(&spec.get("exempt"));
        }
        "Limited" => limited(&spec.get("limited")),
        _ => _ = kind.required_one_of(&["Exempt", "Limited"]),
    }
    mandatory(name, &spec);
    super::status(level);
}

fn limited(limited: &Field<'_>) {
    if !limited.is_set() {
        return;
    }
    shares(limited);
    let (kind, queuing) = (
        limited.get("limitResponse.type"),
        limited.get("limitResponse.queuing"),
    );
    kind.required_one_of(&["Queue", "Reject"]);
    if kind.text() == "Queue" && queuing.is_set() {
        queues(&queuing);
    }
    lendable(limited);
    let borrowing = limited.get("borrowingLimitPercent");
    if borrowing.int() < 0 {
        borrowing.invalid("if specified, must be a non-negative integer");
    }
}

fn shares(config: &Field<'_>) {
    let shares = config.get("nominalConcurrencyShares");
    if shares.int() < 0 {
        shares.invalid("must be a non-negative integer");
    }
}

fn lendable(config: &Field<'_>) {
    let percent = config.get("lendablePercent");
    if !(0..=100).contains(&percent.int()) {
        percent.invalid(name::range(0, 100));
    }
}

fn queues(queuing: &Field<'_>) {
    let [length, queues, hand] =
        ["queueLengthLimit", "queues", "handSize"].map(|name| queuing.get(name));
    if length.int() <= 0 {
        length.invalid_int(POSITIVE);
    }
    let (count, size) = (queues.int(), hand.int());
    if count <= 0 {
        queues.invalid_int(POSITIVE);
    } else if count > QUEUES_MAX {
        queues.invalid(format!("must not be greater than {QUEUES_MAX}"));
    }
    if size <= 0 {
        hand.invalid_int(POSITIVE);
    } else if size > count {
        hand.invalid(format!("should not be greater than queues ({count})"));
    } else if (count as f64).log2() * size as f64 > HASH_BITS {
        hand.invalid(format!(
            "required entropy bits of deckSize {count} and handSize {size} should not be greater than {HASH_BITS}"
        ));
    }
}

/// The two levels that every cluster has keep their spec.
fn mandatory(name: &str, spec: &Field<'_>) {
    let (is_fixed, exception) = match name {
        "exempt" => (
            spec.value["type"] == "Exempt" && !is_set(&spec.value["limited"]),
            " except the 'spec.exempt' field",
        ),
        "catch-all" => {
            let limited = json!({"nominalConcurrencyShares": 5, "lendablePercent": 0, "limitResponse": {"type": "Reject"}});
            (
                *spec.value == json!({"type": "Limited", "limited": limited}),
                "",
            )
        }
        _ => return,
    };
    if !is_fixed {
        let detail = format!("spec of '{name}'{exception} must equal the fixed value");
        spec.invalid_struct("PriorityLevelConfigurationSpec", detail);
    }
}
