//! Reports checks that cannot run on this machine.

use std::io::{self, Write as _};
use std::path::PathBuf;

/// Prints the line `SKIPPED, <reason>`. Unlike `eprintln!`, it bypasses libtest, which hides a passing test's output.
pub fn skipped(reason: &str) {
    let line = format!("SKIPPED, {reason}\n");
    io::stderr()
        .write_all(line.as_bytes())
        .expect("stderr is writable");
}

/// The earlier release that an upgrade test starts from. Without one, the test is reported as skipped.
#[must_use]
pub fn released_binary() -> Option<PathBuf> {
    let path = std::env::var_os("PINTLE_RELEASED_BINARY");
    if path.is_none() {
        skipped("PINTLE_RELEASED_BINARY is not set");
    }
    path.map(PathBuf::from)
}
