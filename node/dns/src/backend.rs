//! Binds a server's sockets, and keeps it up to date, in this process or in a daemon.

use std::io;
use std::net::{SocketAddr, TcpListener, UdpSocket};

use daemon::{Address, Service as _, Socket, Sockets, Supervisor};
use reconcile::Error;

use crate::Ports;
use crate::server::Server;
use crate::source::Source;

/// Where a server runs.
pub(crate) enum Backend<'a> {
    Local(Server),
    Daemon(&'a mut Supervisor),
}

impl Backend<'_> {
    pub(crate) fn local() -> Self {
        Self::Local(Server::default())
    }

    /// Serves for as long as it is polled. `report` gets the ports when the server starts, and `None` if it fails.
    pub(crate) async fn serve(
        &mut self,
        source: &Source,
        listen: SocketAddr,
        report: impl Fn(Option<Ports>),
    ) -> Result<(), Error> {
        // Until the informers are synced, existing names would get NXDOMAIN.
        source.synced().await;
        let served = match self {
            Self::Local(server) => serve_here(server, source, listen, report).await,
            Self::Daemon(daemon) => supervise(daemon, source, listen, report).await,
        };
        served.map_err(|error| Error::Malformed(format!("failed to listen on {listen}: {error}")))
    }
}

async fn serve_here(
    server: &mut Server,
    source: &Source,
    listen: SocketAddr,
    report: impl Fn(Option<Ports>),
) -> io::Result<()> {
    let sockets = bind(listen)?;
    let ports = ports(&sockets, listen);
    server.apply(source.take(true))?;
    for (address, socket) in sockets {
        server.open(address, socket)?;
    }
    report(ports);
    loop {
        source.changed.notified().await;
        server.apply(source.take(false))?;
    }
}

async fn supervise(
    daemon: &mut Supervisor,
    source: &Source,
    listen: SocketAddr,
    report: impl Fn(Option<Ports>),
) -> io::Result<()> {
    daemon.sockets.retain(|address, _| fits(*address, listen));
    match ports(&daemon.sockets, listen) {
        // A successor must resolve all that its predecessor does, and for the same clients.
        Some(_) => source.configured().await,
        None => daemon.sockets = bind(listen)?,
    }
    daemon.forget_updates();
    let mut was_served = None;
    loop {
        let is_serving = daemon.update(|is_first| source.take(is_first)).await;
        if !is_serving {
            // The next update is a whole one.
            source.take(false);
        }
        let is_served = is_serving || daemon.has_predecessor();
        if was_served.replace(is_served) != Some(is_served) {
            report(ports(&daemon.sockets, listen).filter(|_| is_served));
        }
        tokio::select! {
            () = source.changed.notified() => {}
            () = daemon.exited() => {}
        }
    }
}

fn bind(listen: SocketAddr) -> io::Result<Sockets> {
    let udp = Socket::new(UdpSocket::bind(listen)?)?;
    Ok([udp, Socket::new(TcpListener::bind(listen)?)?].into())
}

/// The ports of the sockets that were bound for `listen`.
pub(crate) fn ports(sockets: &Sockets, listen: SocketAddr) -> Option<Ports> {
    let (mut udp, mut tcp) = (None, None);
    for address in sockets.keys().filter(|it| fits(**it, listen)) {
        match address {
            Address::Udp(bound) => udp = Some(bound.port()),
            Address::Tcp(bound) => tcp = Some(bound.port()),
        }
    }
    udp.zip(tcp).map(|(udp, tcp)| Ports { udp, tcp })
}

fn fits(address: Address, listen: SocketAddr) -> bool {
    let (Address::Udp(bound) | Address::Tcp(bound)) = address;
    bound.ip() == listen.ip() && [0, bound.port()].contains(&listen.port())
}
