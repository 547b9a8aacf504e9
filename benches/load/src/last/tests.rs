//! Only real regressions are reported, and only against the newest comparable run.

use serde_json::json;

use super::*;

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
        "rows": [{ "name": "put", "metrics": {
            "cpu_us_per_op": { "ours": { "rounds": { "0": cpu, "1": cpu, "2": cpu } } },
            // The median is neither the first, the last, nor the mean.
            "generator_cpu_us_per_op": { "ours": { "rounds": { "0": cpu, "1": cpu / 2.0, "2": cpu / 9.0 } } },
            "p99_us": { "ours": null },
        } }],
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
fn a_clear_regression_against_the_newest_run_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let write = |name: &str, text: String| std::fs::write(dir.path().join(name), text).unwrap();
    write("old.json", report("2026-01-01T00:00:00Z", 1, 0.1, 9.0));
    write("new.json", report("2026-02-01T00:00:00Z", 1, 0.5, 2.0));
    write("three.json", report("2026-03-01T00:00:00Z", 3, 0.1, 9.0));
    write("else.json", "{}".into());
    write("notes.md", "nothing".into());
    let regressed = |rows: &[Compared]| regressions(dir.path(), 1, rows, &[CPU, RATE]).unwrap();

    assert_eq!(regressed(&now([0.6, 0.9], 1.1)), [""; 0]);
    assert_eq!(
        regressed(&now([0.7, 0.9], 0.9)),
        [
            "put, CPU us/op: 0.50x before, at best 0.70x now",
            "put, ops/s: 2.00x before, at best 0.90x now",
            "compared with the run of 2026-02-01T00:00:00Z on Linux 6.1",
        ]
    );
}

#[test]
fn work_unlike_etcds_is_normalized_by_the_generator() {
    let dir = tempfile::tempdir().unwrap();
    let last = dir.path().join("last.json");
    let regressed = |then: f64, cpu: f64, generator: Option<f64>| {
        std::fs::write(&last, report("2026-01-01T00:00:00Z", 1, then, 1.0)).unwrap();
        let mut rows = now([cpu; 2], 1.0);
        let beside = |cpu| (Metric::GeneratorCpuUsPerOp, Samples([(0, cpu)].into()));
        rows[0].ours.extend(generator.map(beside));
        let regressed = regressions(&last, 1, &rows, &[CPU]).unwrap();
        regressed.into_iter().next()
    };

    // Only etcd got cheaper.
    assert_eq!(regressed(0.0007, 0.0010, Some(0.0005)), None);
    // Both servers got more expensive.
    assert_eq!(
        regressed(0.0007, 0.0007, Some(0.0007 / 2.6)).unwrap(),
        "put, CPU us/op relative to the generator: 2.00x before, at best 2.60x now"
    );
    assert_eq!(
        regressed(0.0007, 0.0010, None).unwrap(),
        "put, CPU us/op: 0.0007x before, at best 0.0010x now"
    );
    assert_eq!(
        regressed(0.5, 0.7, Some(0.35)).unwrap(),
        "put, CPU us/op: 0.50x before, at best 0.70x now"
    );
}

/// An unreadable report is skipped, which would hide every regression.
#[test]
fn the_committed_results_can_be_read() {
    let results = Path::new(env!("CARGO_MANIFEST_DIR")).join("../results");
    let tables = files(&results).unwrap();
    assert!(!tables.is_empty());
    for table in tables {
        let earlier: Earlier = serde_json::from_slice(&std::fs::read(&table).unwrap())
            .unwrap_or_else(|error| panic!("{}: {error}", table.display()));
        let has_both = |row: &Recorded| {
            let both = [Metric::CpuUsPerOp, Metric::GeneratorCpuUsPerOp];
            both.iter().all(|it| earlier.ours(&row.name, *it).is_some())
        };
        assert!(earlier.rows.iter().any(has_both), "{}", table.display());
    }
}

#[test]
fn without_earlier_results_nothing_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let rows = now([9.0, 9.0], 0.1);
    let regressed = |path: &Path| regressions(path, 1, &rows, &[CPU]);
    assert_eq!(regressed(dir.path()).unwrap(), [""; 0]);
    assert!(regressed(&dir.path().join("nowhere")).is_err());
}
