//! A smoke test of every workload on the real servers. Timings are not checked.

use std::path::Path;

use clap::Parser as _;
use load::cli::Cli;

/// The server that stores nothing.
const FLOOR: &str = env!("CARGO_BIN_EXE_floor");

/// Runs a command line with these two servers, and returns its result and output.
async fn load(ours: &Path, theirs: &Path, arguments: &[&str]) -> (anyhow::Result<()>, String) {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a data directory");
    let paths = [
        format!("--ours={}", ours.display()),
        format!("--theirs={}", theirs.display()),
        format!("--dir={}", dir.path().display()),
    ];
    let paths = paths.each_ref().map(String::as_str);
    let cli = Cli::parse_from([&["load"], arguments, &paths].concat());
    let (mut out, mut progress) = (Vec::new(), Vec::new());
    let ended = load::run(&cli, &mut out, &mut progress).await;
    (ended, String::from_utf8(out).expect("tables are text"))
}

#[tokio::test]
async fn every_workload_runs_on_both_sides() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let json = dir.path().join("quick.json");
    let (ours, theirs) = harness::sides(None, None).unwrap();
    let keep = format!("--json={}", json.display());
    let (ended, printed) = load(&ours, &theirs, &["quick", "--settle-ms=50", &keep]).await;
    assert!(ended.is_ok(), "{ended:?}\n{printed}");

    let report: serde_json::Value = serde_json::from_slice(&std::fs::read(json).unwrap()).unwrap();
    for row in report["rows"].as_array().unwrap() {
        // Idle rows have no operations.
        if row["name"] != "idle" && !row["name"].as_str().unwrap().ends_with(": restart") {
            for side in ["ours", "etcd"] {
                let rate = &row["metrics"]["ops_per_second"][side]["median"];
                assert!(rate.as_f64().is_some_and(|rate| rate > 0.0), "{row}");
            }
        }
    }
}

#[tokio::test]
async fn the_floor_server_supports_its_workloads() {
    let floor = Path::new(FLOOR);
    let workloads = ["put", "range", "txn-put", "watch-latency"].map(|workload| (workload, 1));
    for (workload, nodes) in workloads.into_iter().chain([("put", 3)]) {
        let nodes = format!("--nodes={nodes}");
        let arguments = [workload, &nodes, "--total=200", "--settle-ms=0"];
        let (ended, printed) = load(floor, floor, &arguments).await;
        assert!(ended.is_ok(), "{workload}: {ended:?}\n{printed}");
    }
}

/// A server that stores nothing plays the better build, and etcd the worse. Memory distinguishes them without timing.
#[tokio::test]
async fn a_build_that_needs_more_than_the_earlier_one_fails() {
    let (_, etcd) = harness::sides(None, None).unwrap();
    let arguments = ["table", "--only=idle", "--settle-ms=0", "--earlier", FLOOR];
    let (ended, printed) = load(&etcd, &etcd, &arguments).await;
    let error = ended.expect_err(&printed).to_string();
    assert!(
        error.starts_with("regressed:\n  idle, RSS MiB: "),
        "{error}\n{printed}"
    );
}

#[test]
fn every_phase_of_a_large_store_runs_on_both_sides() {
    let (ours, theirs) = harness::sides(None, None).unwrap();
    let mut large = std::process::Command::new(env!("CARGO_BIN_EXE_large"));
    large.args(["--keys=500", "--bytes=500000", "--idle-seconds=0"]);
    large.args(["--dir", env!("CARGO_TARGET_TMPDIR")]);
    large.arg("--ours").arg(ours).arg("--theirs").arg(theirs);
    let table = harness::succeed(&mut large, harness::DEADLINE);
    assert_eq!(table.matches("peak MiB").count(), 5, "{table}");
}
