//! The gate's sample of scenarios, replayed on Pintle.

use std::process::Command;

#[test]
fn the_sample_settles_as_on_a_real_cluster() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_clusterdiff"));
    let output = command.args(["--gate", "--timeout=180"]).output().unwrap();
    let report = [output.stdout, output.stderr].concat();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&report)
    );
}
