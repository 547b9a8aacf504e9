//! Runs snapshot transfer work on a low-priority (niced) thread, so that it does not delay requests.

use std::future::Future;

use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::Error;

/// The nice value; unprivileged processes may use 0 to 19.
const NICENESS: i32 = 10;

/// Runs `work` on its own thread, which ends when the result is no longer awaited. The work may block there for the
/// length of one step.
pub(super) async fn run<T, F>(
    name: &str,
    work: impl FnOnce() -> F + Send + 'static,
) -> Result<T, Error>
where
    T: Send + 'static,
    F: Future<Output = Result<T, Error>>,
{
    let runtime = Handle::current();
    let (mut outcome, receiver) = oneshot::channel();
    std::thread::Builder::new()
        .name(name.to_owned())
        .spawn(move || {
            // Affects only this thread. On failure the work runs at normal priority.
            let _ = rustix::process::setpriority_process(None, NICENESS);
            let done = runtime.block_on(async {
                tokio::select! {
                    done = work() => Some(done),
                    () = outcome.closed() => None,
                }
            });
            if let Some(done) = done {
                // The caller may have been canceled.
                let _ = outcome.send(done);
            }
        })
        .map_err(Error::Thread)?;
    receiver.await.unwrap_or(Err(Error::Broken))
}
