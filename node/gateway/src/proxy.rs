//! The data plane: listening sockets, and worker threads that each serve their connections from start to end.
//!
//! ```text
//! accept ─▶ a worker ─▶ connection: TLS, HTTP/1 or 2 ─▶ forward: route, filters, retries ─▶ the worker's pool
//! ```

mod access_log;
mod activity;
mod annotated;
mod body;
mod connection;
mod counters;
mod exchange;
mod forward;
mod framing;
mod handshake;
mod limiter;
mod linger;
mod lookup;
mod message;
mod meter;
mod origin;
mod passthrough;
mod pool;
mod proxy_protocol;
mod retry;
mod syntax;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::RwLock;
use rustix::process::{Resource, getrlimit};
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::table::Table;
use counters::Counters;
use limiter::Limiter;
use pool::Pool;

/// The most client connections. More wait in the kernel's queue.
const MAX_CONNECTIONS: u64 = 10_000;
const MAX_WORKERS: usize = 16;
/// The most passwords that are hashed at a time.
const HASHING_THREADS: usize = 2;
/// The most bytes of a message's header, and of a connection's buffer in each direction.
const BUFFER_SIZE: u32 = 64 << 10;
/// The most fields of an HTTP/1 message's header.
const MAX_HEADERS: usize = 1000;

type SharedTable = Arc<RwLock<Arc<Table>>>;

/// The number of a port, and whether its socket is for IPv6.
pub(crate) type Port = (u16, bool);

/// Dropping it closes all sockets and ends its threads.
pub(crate) struct Proxy {
    table: SharedTable,
    worker_count: usize,
    workers: Arc<[Worker]>,
    max_connections: u32,
    connections: Arc<Semaphore>,
    shared: Arc<Shared>,
    listeners: BTreeMap<Port, DropGuard>,
    tasks: JoinSet<()>,
    stop: CancellationToken,
}

/// The state that all ports and workers share.
struct Shared {
    /// Another process has taken over the ports.
    is_draining: AtomicBool,
    access_log: access_log::Sink,
    limiter: Arc<Limiter>,
    hashing: Arc<Semaphore>,
}

struct Worker {
    runtime: Handle,
    pool: Arc<Pool>,
    counters: Arc<Counters>,
}

/// How many threads should serve connections on this machine.
#[must_use]
pub fn workers() -> usize {
    // The backends run on this machine too. With a worker on every core they preempt each other, and a request costs
    // more CPU time.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    (cores - 1).clamp(1, MAX_WORKERS)
}

impl Proxy {
    pub(crate) fn new(worker_count: usize, access_log: Box<dyn io::Write + Send>) -> Self {
        // Each may have a connection to a backend, and the rest of the process needs descriptors too.
        let share = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX) / 4;
        let max_connections = share.min(MAX_CONNECTIONS) as u32;
        Self {
            table: Arc::default(),
            worker_count,
            workers: Arc::default(),
            max_connections,
            connections: Arc::new(Semaphore::new(max_connections as usize)),
            shared: Arc::new(Shared {
                is_draining: AtomicBool::new(false),
                access_log: Arc::new(access_log.into()),
                limiter: Limiter::new(),
                hashing: Arc::new(Semaphore::new(HASHING_THREADS)),
            }),
            listeners: BTreeMap::new(),
            tasks: JoinSet::new(),
            stop: CancellationToken::new(),
        }
    }

    pub(crate) fn set_table(&self, table: impl Into<Arc<Table>>) {
        // The old one is freed after the lock is released.
        let _old = std::mem::replace(&mut *self.table.write(), table.into());
    }

    pub(crate) fn take_statistics(&self) -> Vec<String> {
        counters::take(self.workers.iter().map(|it| &*it.counters))
    }

    pub(crate) fn ports(&self) -> BTreeSet<Port> {
        self.listeners.keys().copied().collect()
    }

    /// Stops accepting on a port. Its connections stay open.
    pub(crate) fn close(&mut self, port: Port) {
        self.listeners.remove(&port);
        while self.tasks.try_join_next().is_some() {}
    }

    /// Closes all ports, and asks each client to reconnect after its next request. The future completes when all have.
    pub(crate) fn drain(&mut self) -> impl Future<Output = ()> + use<> {
        self.listeners.clear();
        self.shared.is_draining.store(true, Ordering::Relaxed);
        let mut accepting = std::mem::take(&mut self.tasks);
        let (connections, all) = (self.connections.clone(), self.max_connections);
        async move {
            while accepting.join_next().await.is_some() {}
            _ = connections.acquire_many(all).await;
        }
    }

    /// Serves the routes of `port` on a socket.
    pub(crate) fn serve(&mut self, port: u16, listener: TcpListener) -> io::Result<()> {
        if self.workers.is_empty() {
            let workers = (0..self.worker_count.max(1)).map(|_| Worker::start(self.stop.clone()));
            self.workers = workers.collect::<io::Result<_>>()?;
        }
        let site = connection::Site::new(port, self.table.clone(), self.shared.clone());
        let (site, closed) = (Arc::new(site), CancellationToken::new());
        let key = (port, listener.local_addr()?.is_ipv6());
        self.listeners.insert(key, closed.clone().drop_guard());
        let (workers, connections) = (self.workers.clone(), self.connections.clone());
        let accepting = async move {
            let name = format!("gateway port {port}");
            for worker in workers.iter().cycle() {
                let accepting = osutil::open_files::accept(&name, || listener.accept());
                // Only here, so that every accepted connection is served.
                let Some((stream, client)) = closed.run_until_cancelled(accepting).await else {
                    return;
                };
                // It moves to the worker's runtime.
                let Ok(stream) = stream.into_std() else {
                    continue;
                };
                let Ok(permit) = connections.clone().acquire_owned().await else {
                    return;
                };
                let serving = connection::serve(
                    site.clone(),
                    (worker.pool.clone(), worker.counters.clone()),
                    stream,
                    client.ip(),
                );
                worker.runtime.spawn(async move {
                    if let Err(error) = serving.await {
                        tracing::debug!(%client, %error, "failed to serve connection");
                    }
                    drop(permit);
                });
            }
        };
        self.tasks.spawn(accepting);
        Ok(())
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

impl Worker {
    fn start(stop: CancellationToken) -> io::Result<Self> {
        let (sender, started) = std::sync::mpsc::channel();
        let pool = Arc::new(Pool::default());
        let own = pool.clone();
        std::thread::Builder::new()
            .name("gateway".to_owned())
            .spawn(move || {
                match tokio::runtime::Builder::new_current_thread()
                    .enable_all()
                    .build()
                {
                    Ok(runtime) => {
                        _ = sender.send(Ok(runtime.handle().clone()));
                        runtime.block_on(stop.run_until_cancelled(own.expire()));
                    }
                    Err(error) => _ = sender.send(Err(error)),
                }
            })?;
        let runtime = started.recv().map_err(io::Error::other)??;
        Ok(Self {
            runtime,
            pool,
            counters: Arc::default(),
        })
    }
}
