//! Compares critest's results for Pintle with those for containerd.

use std::collections::BTreeMap;

use anyhow::ensure;
use serde_json::Value;

use crate::results::{State, Test};

/// The state of each test (`passed`, `skipped`, `failed` and so on), by its full name.
pub(super) struct Results(BTreeMap<String, String>);

impl Results {
    /// Reads ginkgo's JSON report.
    pub(super) fn parse(json: &[u8]) -> anyhow::Result<Self> {
        let suites: Value = serde_json::from_slice(json)?;
        let specs = suites[0]["SpecReports"].as_array().into_iter().flatten();
        let mut states = BTreeMap::new();
        for spec in specs.filter(|spec| spec["LeafNodeType"] == "It") {
            let path = spec["ContainerHierarchyTexts"]
                .as_array()
                .into_iter()
                .flatten();
            let words = path
                .chain([&spec["LeafNodeText"]])
                .filter_map(Value::as_str);
            let state = spec["State"].as_str().unwrap_or_default();
            states.insert(words.collect::<Vec<_>>().join(" "), state.to_owned());
        }
        Ok(Self(states))
    }

    fn state(&self, test: &str) -> &str {
        self.0.get(test).map_or("missing", String::as_str)
    }

    fn count(&self, state: &str) -> usize {
        self.0.values().filter(|found| *found == state).count()
    }
}

/// The tests whose results differ or that both fail, and the totals.
pub(super) fn summary(reference: &Results, ours: &Results) -> String {
    let mut text = format!("{:<12}{:<10}test\n", "containerd", "pintle");
    for (test, theirs) in &reference.0 {
        let state = ours.state(test);
        if state != theirs || !matches!(state, "passed" | "skipped") {
            text += &format!("{theirs:<12}{state:<10}{test}\n");
        }
    }
    for (name, results) in [("containerd", reference), ("pintle", ours)] {
        let (passed, skipped) = (results.count("passed"), results.count("skipped"));
        let failed = results.0.len() - passed - skipped;
        text += &format!("{name}: {passed} passed, {failed} failed, {skipped} skipped\n");
    }
    text
}

/// Pintle's results. A test that neither runtime passes gives no comparison, and counts as skipped.
pub(super) fn tests(reference: &Results, ours: &Results) -> impl Iterator<Item = Test> {
    ours.0.iter().map(
        |(name, state)| match (state.as_str(), reference.state(name)) {
            ("passed", _) => Test::new(State::Passed, name, ""),
            (_, "passed") => Test::new(State::Failed, name, state),
            _ => Test::new(
                State::Skipped,
                name,
                &format!("{state}, and containerd does not pass it either"),
            ),
        },
    )
}

/// Fails unless Pintle passes every test that containerd passes.
pub(super) fn verdict(reference: &Results, ours: &Results) -> anyhow::Result<()> {
    ensure!(
        2 * reference.count("passed") > reference.0.len(),
        "containerd did not pass most tests, so it is no reference: check its log"
    );
    let required = reference.0.iter().filter(|(_, state)| *state == "passed");
    let missed = required
        .filter(|(test, _)| ours.state(test) != "passed")
        .count();
    ensure!(missed == 0, "{missed} tests pass only with containerd");
    Ok(())
}

#[test]
fn only_tests_that_containerd_passes_are_required() {
    let results = |states: &str| {
        let spec = |(index, state): (usize, &str)| serde_json::json!({"LeafNodeType": "It", "LeafNodeText": index.to_string(), "State": state});
        let specs: Value = states.split(' ').enumerate().map(spec).collect();
        let report = serde_json::json!([{ "SpecReports": specs }]);
        Results::parse(report.to_string().as_bytes()).unwrap()
    };
    for (reference, ours, holds) in [
        ("passed passed failed", "passed passed failed", true),
        ("passed passed skipped", "passed passed failed", true),
        ("passed passed failed", "passed failed passed", false),
        ("passed passed failed", "passed skipped passed", false),
        ("passed passed failed", "passed", false),
        ("passed failed failed", "passed passed passed", false),
    ] {
        let verdict = verdict(&results(reference), &results(ours));
        assert_eq!(verdict.is_ok(), holds, "{reference} / {ours}");
    }
}
