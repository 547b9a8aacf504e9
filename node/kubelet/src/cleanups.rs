//! Runs the unmounts and deletions of pod teardown on blocking threads.

use std::io;

use tokio::sync::Semaphore;

/// More would starve an API server in the same process when hundreds of pods are deleted at once.
const MAX_CONCURRENT: usize = 4;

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
        let _permit = self.0.acquire().await;
        containment::blocking(work).await?
    }
}
