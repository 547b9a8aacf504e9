//! Runs the unmounts and deletions of pod teardown on blocking threads.

use std::io;
use std::pin::pin;
use std::time::Duration;

use tokio::sync::Semaphore;

/// More would starve an API server in the same process when hundreds of pods are deleted at once.
const MAX_CONCURRENT: usize = 4;
/// After this time a cleanup no longer counts: it may be waiting for a hung mount.
const OVERDUE: Duration = Duration::from_secs(10);

pub(crate) struct Cleanups(Semaphore);

impl Default for Cleanups {
    fn default() -> Self {
        Self(Semaphore::new(MAX_CONCURRENT))
    }
}

impl Cleanups {
    pub(crate) async fn run(
        &self,
        work: impl FnOnce() -> io::Result<()> + Send + 'static,
    ) -> io::Result<()> {
        let permit = self.0.acquire().await;
        let mut work = pin!(faults::detached(work));
        if let Ok(done) = tokio::time::timeout(OVERDUE, &mut work).await {
            return done?;
        }
        drop(permit);
        work.await?
    }
}
