use super::*;
use crate::running::preflight::Status::{Failure, Ok};

#[test]
fn only_reported_steps_pass() {
    let line = |step, is_ok| {
        let message = String::new();
        json!(Finding {
            step,
            is_ok,
            message
        })
    };
    let summary = |log: &str| {
        let checks = findings(log, "one").into_iter();
        Vec::from_iter(checks.map(|check| (check.name, check.status)))
    };
    let log = format!(
        "{}\nnoise\n{}\n",
        line(Step::Dns, true),
        line(Step::Api, false)
    );
    assert_eq!(
        summary(&log),
        [("pod", Ok), ("pod-dns", Ok), ("pod-api", Failure)]
    );
    assert_eq!(summary("noise\n"), [("pod", Failure)]);
}
