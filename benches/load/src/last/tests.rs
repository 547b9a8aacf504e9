//! Only a real drop is told, and only against the newest run of the same kind.

use std::collections::BTreeMap;

use serde_json::json;

use super::*;
use crate::compare::Samples;

const CPU: Goal = Goal {
    row: "put",
    metric: Metric::CpuUsPerOp,
    bar: None,
    goal: 0.5,
};
const RATE: Goal = Goal {
    metric: Metric::OpsPerSecond,
    goal: 1.5,
    ..CPU
};

fn report(began: &str, nodes: usize, cpu: f64, rate: f64) -> String {
    json!({
        "about": { "began": began, "nodes": nodes, "kernel": "6.1", "cores": 2 },
        "rows": [],
        "goals": [
            { "row": "put", "metric": "cpu_us_per_op", "ratio": cpu, "verdict": "missed" },
            { "row": "put", "metric": "ops_per_second", "ratio": rate },
            { "row": "get", "metric": "p99_us", "ratio": null },
        ],
    })
    .to_string()
}

fn now(cpu: [f64; 2], rate: f64) -> Vec<Compared> {
    let samples = |values: &[f64]| Samples(values.iter().copied().enumerate().collect());
    let side = |cpu: &[f64], rate: f64| {
        BTreeMap::from([
            (Metric::CpuUsPerOp, samples(cpu)),
            (Metric::OpsPerSecond, samples(&[rate])),
        ])
    };
    vec![Compared {
        name: "put".into(),
        ours: side(&cpu, rate),
        theirs: side(&[1.0, 1.0], 1.0),
        errors: Vec::new(),
    }]
}

#[test]
fn what_is_clearly_worse_than_the_newest_run_is_told() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: String| std::fs::write(folder.path().join(name), text).unwrap();
    write("old.json", report("2026-01-01T00:00:00Z", 1, 0.1, 9.0));
    write("new.json", report("2026-02-01T00:00:00Z", 1, 0.5, 2.0));
    write("three.json", report("2026-03-01T00:00:00Z", 3, 0.1, 9.0));
    write("else.json", "{}".into());
    write("notes.md", "nothing".into());
    let fallen = |rows: &[Compared]| fallen_behind(folder.path(), 1, rows, &[CPU, RATE]).unwrap();

    assert_eq!(fallen(&now([0.6, 0.9], 1.1)), [""; 0]);
    assert_eq!(
        fallen(&now([0.7, 0.9], 0.9)),
        [
            "put, CPU us/op: 0.50x before, at best 0.70x now",
            "put, ops/s: 2.00x before, at best 0.90x now",
            "compared with the run of 2026-02-01T00:00:00Z on Linux 6.1",
        ]
    );
}

#[test]
fn work_of_another_kind_than_etcds_has_to_fall_further() {
    let folder = tempfile::tempdir().unwrap();
    let last = folder.path().join("last.json");
    std::fs::write(&last, report("2026-01-01T00:00:00Z", 1, 0.0007, 1.0)).unwrap();
    let fallen = |cpu| fallen_behind(&last, 1, &now([cpu; 2], 1.0), &[CPU]).unwrap();

    assert_eq!(fallen(0.0010), [""; 0]);
    assert_eq!(
        fallen(0.0015)[0],
        "put, CPU us/op: 0.0007x before, at best 0.0015x now"
    );
}

#[test]
fn without_earlier_results_there_is_nothing_to_tell() {
    let folder = tempfile::tempdir().unwrap();
    let rows = now([9.0, 9.0], 0.1);
    let fallen = |path: &Path| fallen_behind(path, 1, &rows, &[CPU]);
    assert_eq!(fallen(folder.path()).unwrap(), [""; 0]);
    assert!(fallen(&folder.path().join("nowhere")).is_err());
}
