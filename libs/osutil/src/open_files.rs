//! The limit on open files, and accepting connections when it is reached.

use std::io;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Delay between attempts to accept a connection after a failure.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Raises the soft limit on open files to the hard limit, as Go programs do at their start. Shells and
/// systemd set a soft limit of 1,024 for the sake of `select`, which nothing here calls.
pub fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum {
        let raised = Rlimit {
            current: maximum,
            maximum,
        };
        // There is no log yet. If the old limit stays, reaching it is logged.
        let _ = setrlimit(Resource::Nofile, raised);
    }
}

/// Calls `accept` until it succeeds, with a delay after each failure: `EMFILE` leaves the connection
/// pending, so an immediate retry would spin. Logs the first failure of a series. Cancel safe if `accept` is.
pub async fn accept<T, F>(listener: &str, mut accept: impl FnMut() -> F) -> T
where
    F: Future<Output = io::Result<T>>,
{
    let mut is_logged = false;
    loop {
        match accept().await {
            Ok(connection) => return connection,
            Err(error) if !is_logged => {
                tracing::warn!(listener, %error, "failed to accept a connection, retrying");
                is_logged = true;
            }
            Err(_) => {}
        }
        tokio::time::sleep(ACCEPT_RETRY).await;
    }
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn accept_waits_between_failures_and_recovers() {
        let mut results = vec![Ok(7), Err(Errno::MFILE.into()), Err(Errno::NFILE.into())];
        let start = tokio::time::Instant::now();
        let accepted = accept("test", || std::future::ready(results.pop().unwrap())).await;
        assert_eq!((accepted, start.elapsed()), (7, 2 * ACCEPT_RETRY));
    }
}
