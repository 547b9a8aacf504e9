//! The last test of a plain `cargo test`, which says how to run the others.

use std::io::Write as _;

const GATE: &str = "cargo xtask ci";

#[test]
fn the_command_for_the_other_suites_is_the_one_that_ci_runs() {
    assert!(include_str!("../../.ci/run").contains(GATE));
    // libtest hides what a passing test prints with a macro.
    writeln!(std::io::stderr(), "\nThese were the tests that need no set-up. `{GATE}` runs the rest too, with real pods and peers.\n").unwrap();
}
