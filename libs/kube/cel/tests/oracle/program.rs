//! Builds and runs `tests/interop/go/cel`.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use serde_json::Value as Json;

static BINARY: LazyLock<PathBuf> = LazyLock::new(|| harness::build::go("tests/interop/go/cel"));

/// For each request, the distinct outcomes in Kubernetes.
pub(crate) fn ask(requests: &[Json]) -> Vec<Vec<String>> {
    let mut oracle = Command::new(&*BINARY);
    oracle.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/common/input.json"));
    let mut child = oracle
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("start the oracle");
    let mut stdin = child.stdin.take().expect("stdin is piped");
    let lines: String = requests
        .iter()
        .map(|request| format!("{request}\n"))
        .collect();
    let writer = std::thread::spawn(move || stdin.write_all(lines.as_bytes()));
    let output = child.wait_with_output().expect("wait for the oracle");
    assert!(output.status.success(), "the oracle failed");
    writer
        .join()
        .expect("the writer does not panic")
        .expect("write the requests");
    let responses = serde_json::Deserializer::from_slice(&output.stdout).into_iter();
    let responses: Vec<Vec<String>> = responses
        .map(|response| response.expect("a list of strings"))
        .collect();
    assert_eq!(responses.len(), requests.len());
    responses
}

/// Whether cel-go panicked, which Pintle does not imitate.
pub(crate) fn panicked(outcome: &str) -> bool {
    outcome.starts_with("internal error: ") || outcome.contains(": error: internal error: ")
}
