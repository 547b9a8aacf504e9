//! A sample of random expressions has the outcomes that Kubernetes gave them. `tests/oracle` records it.

#[path = "../common/outcome.rs"]
mod outcome;

#[test]
fn outcomes_equal_those_of_kubernetes() {
    let envs = [outcome::env(false), outcome::env(true)];
    let lines: Vec<&str> = include_str!("upstream.jsonl").lines().collect();
    assert!(lines.len() > 500);
    for line in lines {
        let (expression, extended, expected): (String, bool, String) =
            serde_json::from_str(line).unwrap();
        assert_eq!(
            outcome::outcome(&envs[usize::from(extended)], &expression, &[]),
            expected,
            "{expression}"
        );
    }
}
