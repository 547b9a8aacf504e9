//! The data plane: listening sockets, and worker threads that each serve their connections from start to end.
//!
//! ```text
//! accept ─▶ a worker ─▶ connection: TLS, HTTP/1 or 2 ─▶ forward: route, filters, retries ─▶ the worker's pool
//! ```

mod activity;
mod body;
mod connection;
mod forward;
mod framing;
mod message;
mod pool;
mod retry;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use reconcile::FailureLog;
use rustix::process::{Resource, getrlimit};
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, JoinSet};
use tokio_util::sync::CancellationToken;

use crate::PortReport;
use crate::table::Table;
use pool::Pool;

/// The most client connections. More wait in the kernel's queue.
const MAX_CONNECTIONS: u64 = 10_000;
const MAX_WORKERS: usize = 16;
const BACKLOG: u32 = 4096;
/// The delay after a failed accept, which is usually a lack of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// The most bytes of a message's header, and of a connection's buffer in each direction.
const BUFFER_SIZE: u32 = 64 << 10;
/// The most fields of an HTTP/1 message's header.
const MAX_HEADERS: usize = 1000;

type SharedTable = Arc<RwLock<Table>>;

/// Dropping it closes all sockets and ends its threads.
pub(crate) struct Proxy {
    table: SharedTable,
    reserved_ports: Vec<u16>,
    workers: Arc<[Worker]>,
    connections: Arc<Semaphore>,
    listeners: BTreeMap<u16, AbortHandle>,
    tasks: JoinSet<()>,
    stop: CancellationToken,
}

struct Worker {
    runtime: Handle,
    pool: Arc<Pool>,
}

impl Proxy {
    pub(crate) fn new(reserved_ports: Vec<u16>) -> Self {
        // Each may have a connection to a backend, and the rest of the process needs descriptors too.
        let share = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX) / 4;
        Self {
            table: Arc::default(),
            reserved_ports,
            workers: Arc::default(),
            connections: Arc::new(Semaphore::new(share.min(MAX_CONNECTIONS) as usize)),
            listeners: BTreeMap::new(),
            tasks: JoinSet::new(),
            stop: CancellationToken::new(),
        }
    }

    pub(crate) fn set_table(&self, table: Table) {
        // The old one is freed after the lock is released.
        let _old = std::mem::replace(&mut *self.table.write(), table);
    }

    /// Opens the table's ports and closes the others, whose connections go on.
    pub(crate) fn sync_ports(&mut self) -> PortReport {
        let ports: Vec<u16> = self.table.read().ports.keys().copied().collect();
        self.listeners.retain(|port, listener| {
            if !ports.contains(port) {
                listener.abort();
            }
            ports.contains(port)
        });
        while self.tasks.try_join_next().is_some() {}
        let open = |port| {
            (
                port,
                self.open(port)
                    .err()
                    .map(|it| it.to_string())
                    .unwrap_or_default(),
            )
        };
        ports.into_iter().map(open).collect()
    }

    fn open(&mut self, port: u16) -> io::Result<()> {
        if self.reserved_ports.contains(&port) {
            return Err(io::Error::other("reserved for Pintle"));
        }
        if !self.listeners.contains_key(&port) {
            let socket = TcpSocket::new_v4()?;
            socket.set_reuseaddr(true)?;
            socket.bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)))?;
            self.serve(port, socket.listen(BACKLOG)?)?;
        }
        Ok(())
    }

    /// Serves the routes of `port` on a socket.
    fn serve(&mut self, port: u16, listener: TcpListener) -> io::Result<()> {
        if self.workers.is_empty() {
            // The backends run on this machine too. With a worker on every core they preempt each other, and a
            // request costs more CPU time.
            let cores = std::thread::available_parallelism().map_or(1, usize::from);
            let workers =
                (0..(cores - 1).clamp(1, MAX_WORKERS)).map(|_| Worker::start(self.stop.clone()));
            self.workers = workers.collect::<io::Result<_>>()?;
        }
        let site = Arc::new(connection::Site::new(port, self.table.clone())?);
        let (workers, connections) = (self.workers.clone(), self.connections.clone());
        let accepting = async move {
            let failures = FailureLog::default();
            for worker in workers.iter().cycle() {
                let accepted = listener.accept().await;
                let (stream, client) = match accepted.and_then(|it| Ok((it.0.into_std()?, it.1))) {
                    Ok(accepted) => accepted,
                    Err(error) => {
                        failures.warn("accept a connection on port", port, error);
                        tokio::time::sleep(ACCEPT_BACKOFF).await;
                        continue;
                    }
                };
                let Ok(permit) = connections.clone().acquire_owned().await else {
                    return;
                };
                let serving =
                    connection::serve(site.clone(), worker.pool.clone(), stream, client.ip());
                worker.runtime.spawn(async move {
                    if let Err(error) = serving.await {
                        tracing::debug!(%client, %error, "failed to serve connection");
                    }
                    drop(permit);
                });
            }
        };
        self.listeners.insert(port, self.tasks.spawn(accepting));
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
        Ok(Self { runtime, pool })
    }
}
