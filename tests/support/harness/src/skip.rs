//! Reports checks that cannot run on this machine.

use std::io::{self, Write as _};
use std::path::PathBuf;

/// Prints `SKIPPED:` with the test's name and the reason. Call it on the test's own thread, which has that name.
///
/// Unlike `eprintln!`, it bypasses libtest, which hides a passing test's output.
pub fn skipped(reason: &str) {
    let test = std::thread::current();
    let line = format!("SKIPPED: {}\t{reason}\n", test.name().unwrap_or_default());
    io::stderr()
        .write_all(line.as_bytes())
        .expect("stderr is writable");
    // nextest hides it all the same, so the gate collects the reasons in a file.
    if let Some(path) = std::env::var_os("PINTLE_TEST_SKIPS") {
        let file = std::fs::File::options()
            .append(true)
            .create(true)
            .open(path);
        // A test may have given up root.
        let _ = file.and_then(|mut file| file.write_all(format!("{reason}\n").as_bytes()));
    }
}

/// Whether this process is root's. Otherwise the test is reported as skipped; a plain `cargo test` needs no root.
#[must_use]
pub fn is_root() -> bool {
    let is_root = rustix::process::geteuid().is_root();
    if !is_root {
        skipped("this test needs root");
    }
    is_root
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
