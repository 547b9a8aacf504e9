//! Dedicated tokio runtimes that isolate write-heavy client connections, peers' log entry streams, and heartbeats. Their
//! threads start on first use.

use std::num::NonZeroUsize;
use std::sync::{Arc, OnceLock};

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinSet;
use tonic::Status;

/// A lazily started runtime. Clones share it.
#[derive(Clone)]
pub struct Threads {
    name: &'static str,
    /// The number of threads; by default one per CPU.
    count: Option<NonZeroUsize>,
    started: Arc<OnceLock<Started>>,
}

/// `None` if the runtime failed to start.
struct Started(Option<Runtime>);

impl Drop for Started {
    fn drop(&mut self) {
        // This may be dropped in an async context, where blocking is not allowed; no work is left anyway.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

impl Threads {
    /// Creates the runtime for write-heavy connections (docs/adr/0017).
    ///
    /// The commands of a thousand writers become durable together, so all their connections become runnable at once. A
    /// read, lease renewal or watch on the same runtime would wait for all of them. On separate threads the OS shares
    /// the CPUs between both kinds.
    #[must_use]
    pub fn for_writers() -> Self {
        Self::new("writers", None)
    }

    /// One thread for the peers' append streams (docs/adr/0019). It may block on the disk, since no heartbeat or client
    /// depends on it.
    #[must_use]
    pub(crate) fn for_entries() -> Self {
        Self::new("entries", Some(NonZeroUsize::MIN))
    }

    /// One thread for the peer listeners and the streams of heartbeats and votes. Nothing on it may wait for the state
    /// lock.
    pub(crate) fn for_control() -> Self {
        Self::new("control", Some(NonZeroUsize::MIN))
    }

    fn new(name: &'static str, count: Option<NonZeroUsize>) -> Self {
        let started = Arc::default();
        Self {
            name,
            count,
            started,
        }
    }

    /// The runtime, if it has been started.
    pub fn started(&self) -> Option<&Handle> {
        self.started.get()?.0.as_ref().map(Runtime::handle)
    }

    /// Returns the runtime's handle, starting its threads if needed.
    pub fn start(&self) -> Option<&Handle> {
        self.started.get_or_init(|| {
            let mut builder = Builder::new_multi_thread();
            if let Some(count) = self.count {
                builder.worker_threads(count.get());
            }
            let built = builder.thread_name(self.name).enable_all().build();
            if let Err(error) = &built {
                tracing::warn!(%error, threads = self.name, "failed to start threads");
            }
            Started(built.ok())
        });
        self.started()
    }

    /// Whether the caller runs on this runtime.
    pub(crate) fn is_current(&self) -> bool {
        let here = Handle::try_current().ok();
        let both = self.started().zip(here);
        both.is_some_and(|(threads, here)| threads.id() == here.id())
    }
}

/// Runs a request's work in its own task on `runtime`. The task is aborted when this future is dropped.
pub(crate) async fn run_on<T: Send + 'static>(
    runtime: &Handle,
    work: impl Future<Output = Result<T, Status>> + Send + 'static,
) -> Result<T, Status> {
    let mut task = JoinSet::new();
    task.spawn_on(work, runtime);
    match task.join_next().await {
        Some(Ok(outcome)) => outcome,
        Some(Err(error)) => Err(Status::internal(error.to_string())),
        None => Err(Status::cancelled("request task is not running")),
    }
}
