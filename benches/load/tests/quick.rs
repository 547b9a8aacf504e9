//! Every workload for a moment, on the real servers: the benches still work. Nobody looks at how fast it went.

use clap::Parser as _;
use load::cli::Cli;
use load::compare::Case;
use load::metric::Metric;
use load::plan::Goal;
use load::workload::Workload;
use load::workload::idle::Idle;

#[tokio::test]
async fn every_workload_runs_on_both_sides() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let json = folder.path().join("quick.json");
    let (ours, theirs) = harness::sides(None, None).unwrap();
    let arguments = [
        "load".into(),
        "quick".into(),
        "--settle-ms=50".into(),
        format!("--ours={}", ours.display()),
        format!("--theirs={}", theirs.display()),
        format!("--dir={}", folder.path().display()),
        format!("--json={}", json.display()),
    ];
    let (mut out, mut progress) = (Vec::new(), Vec::new());
    let ended = load::run(&Cli::parse_from(arguments), &mut out, &mut progress).await;
    let told = String::from_utf8(out).unwrap();
    assert!(ended.is_ok(), "{ended:?}\n{told}");

    let report: serde_json::Value = serde_json::from_slice(&std::fs::read(json).unwrap()).unwrap();
    for row in report["rows"].as_array().unwrap() {
        // At rest there are no operations.
        if row["name"] != "idle" && !row["name"].as_str().unwrap().ends_with(": restart") {
            for side in ["ours", "etcd"] {
                let rate = &row["metrics"]["ops_per_second"][side]["median"];
                assert!(rate.as_f64().is_some_and(|rate| rate > 0.0), "{row}");
            }
        }
    }
}

#[tokio::test]
async fn the_floor_answers_what_is_measured_on_it() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let floor = env!("CARGO_BIN_EXE_floor");
    let workloads = ["put", "range", "txn-put", "watch-latency"].map(|workload| (workload, 1));
    for (workload, nodes) in workloads.into_iter().chain([("put", 3)]) {
        let arguments = [
            "load".into(),
            workload.into(),
            format!("--nodes={nodes}"),
            "--total=200".into(),
            "--settle-ms=0".into(),
            format!("--ours={floor}"),
            format!("--theirs={floor}"),
            format!("--dir={}", folder.path().display()),
        ];
        let (mut out, mut progress) = (Vec::new(), Vec::new());
        let ended = load::run(&Cli::parse_from(arguments), &mut out, &mut progress).await;
        let told = String::from_utf8(out).unwrap();
        assert!(ended.is_ok(), "{workload}: {ended:?}\n{told}");
    }
}

/// A server that stores nothing stands for the better build, etcd for the worse; memory tells them apart without a clock.
#[tokio::test]
async fn a_build_that_needs_more_than_the_earlier_one_fails() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let (_, etcd) = harness::sides(None, None).unwrap();
    let floor = std::path::PathBuf::from(env!("CARGO_BIN_EXE_floor"));
    let cases = [Case::new("idle", Workload::Idle(Idle { seconds: 0.0 }))];
    let goals = [Goal {
        row: "idle",
        metric: Metric::RssMib,
        bar: None,
        goal: 1.0,
    }];
    for (ours, earlier, has_fallen) in [(&floor, &etcd, false), (&etcd, &floor, true)] {
        let cli = Cli::parse_from([
            "load".into(),
            "table".into(),
            "--settle-ms=0".into(),
            format!("--ours={}", ours.display()),
            format!("--theirs={}", etcd.display()),
            format!("--dir={}", folder.path().display()),
        ]);
        let conditions = cli.options.beside_earlier(earlier).unwrap();
        let (mut out, mut progress) = (Vec::new(), Vec::new());
        let ended =
            load::earlier::compare(&cases, &goals, &conditions, &mut out, &mut progress).await;
        let told = String::from_utf8(out).unwrap();
        assert_eq!(ended.is_err(), has_fallen, "{ended:?}\n{told}");
        assert_eq!(
            told.contains("fell behind"),
            has_fallen,
            "{ended:?}\n{told}"
        );
    }
}
