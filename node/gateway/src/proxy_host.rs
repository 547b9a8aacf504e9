//! Where the proxy runs: in this process, or in a daemon that gets the table as updates.

use std::io;
use std::sync::Arc;

use daemon::{Address, Child, Service, Socket, Sockets, Supervisor};
use futures::future::LocalBoxFuture;

use crate::proxy::{self, Proxy};
use crate::table::Table;
use crate::update::{Decoder, Encoder, Update};

/// Runs the daemon of [`crate::Gateway::in_daemon`].
///
/// # Errors
///
/// If an update or a socket cannot be used.
pub fn run_daemon(child: Child, workers: usize) -> io::Result<()> {
    let server = Server::new(workers, Box::new(child.log()));
    child.run(server)
}

pub(crate) enum ProxyHost<'a> {
    Local(Box<Server>, Sockets),
    Daemon(&'a mut Supervisor),
}

/// A proxy that knows only its updates and its sockets, and so needs no credentials and no files.
pub(crate) struct Server {
    proxy: Proxy,
    decoder: Decoder,
}

impl ProxyHost<'_> {
    pub(crate) fn local() -> Self {
        Self::Local(
            Box::new(Server::new(proxy::workers(), Box::new(io::stderr()))),
            Sockets::new(),
        )
    }

    pub(crate) fn sockets(&mut self) -> &mut Sockets {
        match self {
            Self::Local(_, sockets) => sockets,
            Self::Daemon(daemon) => &mut daemon.sockets,
        }
    }

    /// Makes the proxy serve a table, with its current endpoints, on the sockets. Returns whether it does.
    pub(crate) async fn update(&mut self, table: &Arc<Table>, encoder: &mut Encoder) -> bool {
        match self {
            Self::Local(server, sockets) => {
                server
                    .take_statistics()
                    .iter()
                    .for_each(|it| crate::record_statistics(it));
                let updated = server.update(table, sockets);
                updated
                    .inspect_err(|error| tracing::warn!(%error, "failed to start the gateway"))
                    .is_ok()
            }
            Self::Daemon(daemon) if daemon.sockets.is_empty() => {
                daemon.retire().await;
                *encoder = Encoder::default();
                true
            }
            Self::Daemon(daemon) => {
                daemon
                    .update(|is_first| encoder.encode(table, is_first))
                    .await
            }
        }
    }

    /// Completes when a daemon that is needed has exited.
    pub(crate) async fn exited(&self) {
        match self {
            Self::Daemon(daemon) if !daemon.sockets.is_empty() => daemon.exited().await,
            _ => std::future::pending().await,
        }
    }
}

impl Server {
    fn new(workers: usize, access_log: Box<dyn io::Write + Send>) -> Self {
        Self {
            proxy: Proxy::new(workers, access_log),
            decoder: Decoder::default(),
        }
    }

    fn update(&mut self, table: &Arc<Table>, sockets: &Sockets) -> io::Result<()> {
        self.proxy.set_table(table.clone());
        let mut closed = self.proxy.ports();
        for (address, socket) in sockets {
            if !closed.remove(&port(*address)) {
                self.open(*address, socket.try_clone()?)?;
            }
        }
        closed.into_iter().for_each(|port| self.proxy.close(port));
        Ok(())
    }
}

impl Service for Server {
    type Update = Update;

    fn apply(&mut self, update: Update) -> io::Result<()> {
        if let Some(table) = self.decoder.decode(update).map_err(io::Error::other)? {
            self.proxy.set_table(table);
        }
        Ok(())
    }

    fn open(&mut self, address: Address, socket: Socket) -> io::Result<()> {
        match socket {
            Socket::Tcp(listener) => self.proxy.serve(port(address).0, listener.try_into()?),
            Socket::Udp(_) => Err(io::ErrorKind::InvalidInput.into()),
        }
    }

    fn close(&mut self, address: Address) {
        self.proxy.close(port(address));
    }

    fn drain(&mut self) -> LocalBoxFuture<'static, ()> {
        Box::pin(self.proxy.drain())
    }

    fn take_statistics(&mut self) -> Vec<String> {
        self.proxy.take_statistics()
    }
}

fn port(address: Address) -> proxy::Port {
    let (Address::Tcp(bound) | Address::Udp(bound)) = address;
    (bound.port(), bound.is_ipv6())
}
