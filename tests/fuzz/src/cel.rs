//! CEL expressions: parsed, checked, estimated and evaluated in the environment of the comparison with Kubernetes.

#[path = "../../../libs/kube/cel/tests/common/outcome.rs"]
mod outcome;

use std::sync::LazyLock;

use crate::Target;

pub(crate) const TARGET: Target = Target { seeds, run };

/// Expressions from our own grammar, each with its outcome.
const RECORDED: &str = include_str!("../../../libs/kube/cel/tests/recorded/upstream.jsonl");

fn seeds() -> Vec<Vec<u8>> {
    let expression = |line| {
        let (expression, ..): (String, bool, String) =
            serde_json::from_str(line).expect("the recording is valid");
        expression.into_bytes()
    };
    RECORDED.lines().map(expression).collect()
}

fn run(input: &[u8]) {
    static ENV: LazyLock<::cel::Env> = LazyLock::new(|| outcome::env(true));
    let outcome = outcome::outcome(&ENV, &String::from_utf8_lossy(input), &[]);
    assert!(!outcome.is_empty(), "an error has no message");
}
