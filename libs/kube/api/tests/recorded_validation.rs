//! Replays what Kubernetes' own validation said about a sample of objects; see `validation/main.rs` to record it again.

#[path = "validation/compare.rs"]
mod compare;

#[test]
fn errors_and_warnings_are_those_of_kubernetes() {
    for line in include_str!("validation/recorded.jsonl").lines() {
        let case: compare::Case = serde_json::from_str(line).unwrap();
        assert_eq!(case.differences(), [], "{line}");
    }
}
