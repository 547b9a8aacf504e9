//! Go: the official client, `go.etcd.io/etcd/client/v3`, in three releases that are in use.

use std::process::Command;

use crate::program::run;

/// Builds `go/<name>` and runs it.
fn program(name: &str, scenarios: usize) {
    let binary = harness::build::go(&format!("tests/interop/go/{name}"));
    run(&mut Command::new(binary), scenarios);
}

#[test]
fn client_3_7() {
    program("v37", COMMON + 9);
}

#[test]
fn client_3_5() {
    program("v35", COMMON);
}

/// Client 3.5.0 sends an invalid `:authority`.
#[test]
fn client_3_5_0_with_odd_authority() {
    program("v350", COMMON + 1);
}

/// Scenarios that every release runs.
const COMMON: usize = 53;
