use serde_json::{Value, json};

use super::*;

fn spec(container: &str, state: &str, message: Option<&str>) -> Value {
    json!({
        "ContainerHierarchyTexts": [container],
        "LeafNodeType": "It",
        "LeafNodeText": "works",
        "State": state,
        "Failure": message.map(|message| json!({"Message": message})),
    })
}

fn add(report: &mut Report, selected: usize, specs: &[Value]) {
    let suites = json!([{"PreRunStats": {"SpecsThatWillRun": selected}, "SpecReports": specs}]);
    report.add(suites.to_string().as_bytes()).unwrap();
}

fn verdict(selected: usize, specs: &[Value], is_skip_listed: bool) -> String {
    let mut report = Report::default();
    add(&mut report, selected, specs);
    let list = "[{suites: [a], outcome: skipped, message: no provider, reason: r}]";
    let expected = Expected::parse(if is_skip_listed { list } else { "[]" }).unwrap();
    let verdict = report.verdict(&expected);
    let text = verdict.map_or_else(|error| error.to_string(), |()| "ok".to_owned());
    text.lines().last().unwrap().to_owned()
}

#[test]
fn phases_are_summed_by_area() {
    let mut report = Report::default();
    let parallel = [
        spec("[sig-apps] Job", "passed", None),
        spec("[sig-node] Pods", "timedout", Some("too\n  slow")),
        spec("[sig-cli] Not selected", "skipped", None),
    ];
    add(&mut report, 2, &parallel);
    add(
        &mut report,
        2,
        &[spec(
            "[sig-apps] DaemonSet",
            "skipped",
            Some("needs three nodes"),
        )],
    );
    let expected = "\
ok: [sig-apps] Job works
SKIPPED: [sig-apps] DaemonSet works\tneeds three nodes
FAILED: [sig-node] Pods works\ttoo slow
area             passed  failed skipped
apps                  1       0       1
node                  0       1       0
total                 1       1       1
not run: 1
";
    assert_eq!(report.to_string(), expected);
}

#[test]
fn only_a_complete_run_passes() {
    let passed = || spec("[sig-apps] Job", "passed", None);
    let skipped = || spec("[sig-apps] Job", "skipped", Some("no provider"));
    let failed = spec("[sig-apps] Job", "panicked", Some("nil"));
    let mut teardown = spec("", "failed", Some("connection refused"));
    teardown["LeafNodeType"] = json!("SynchronizedAfterSuite");
    assert_eq!(verdict(1, &[passed()], false), "ok");
    assert_eq!(verdict(2, &[passed(), skipped()], true), "ok");
    assert_eq!(
        verdict(2, &[passed(), skipped()], false),
        "unexpected skip: [sig-apps] Job works: no provider"
    );
    assert_eq!(
        verdict(2, &[passed(), failed], true),
        "failure: [sig-apps] Job works: nil"
    );
    assert_eq!(verdict(1, &[skipped()], true), "every test skipped itself");
    assert_eq!(verdict(3, &[passed()], true), "2 tests did not run");
    assert_eq!(
        verdict(1, &[passed(), teardown], true),
        "a step of the suite failed"
    );
    assert_eq!(verdict(0, &[], true), "no test matches the selection");
}

#[test]
fn a_dry_run_passes_nothing() {
    let suites = json!([{
        "PreRunStats": {"SpecsThatWillRun": 1},
        "SuiteConfig": {"DryRun": true},
        "SpecReports": [spec("[sig-apps] Job", "passed", None)],
    }]);
    let mut report = Report::default();
    report.add(suites.to_string().as_bytes()).unwrap();
    assert_eq!((report.total().passed, report.not_run), (0, 1));
}
