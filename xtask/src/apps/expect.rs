//! Waits for the results of applications.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{anyhow, ensure};

use crate::process::wait_for;

const TIMEOUT: Duration = Duration::from_secs(240);
/// Most attempts start kubectl, which would otherwise take the CPU from the pods.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Repeats `attempt` until it succeeds. After a timeout, the error includes its last one.
pub(super) fn eventually<T>(
    what: &str,
    mut attempt: impl FnMut() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let mut last = anyhow!("not attempted");
    let outcome = wait_for(what, TIMEOUT, || match attempt() {
        Ok(value) => Ok(Some(value)),
        Err(error) => {
            last = error;
            sleep(RETRY_INTERVAL);
            Ok(None)
        }
    });
    outcome.map_err(|error| last.context(error))
}

/// Repeats `read` until it returns `expected`, apart from surrounding white space.
pub(super) fn becomes(
    what: &str,
    expected: &str,
    mut read: impl FnMut() -> anyhow::Result<String>,
) -> anyhow::Result<()> {
    eventually(what, || {
        let actual = read()?;
        ensure!(
            actual.trim() == expected,
            "got {actual:?}, expected {expected:?}"
        );
        Ok(())
    })
}
