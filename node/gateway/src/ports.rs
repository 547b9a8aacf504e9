//! Binds the ports of the table. Each IP family has its own socket, so that the IPv4 socket of an earlier release can be
//! adopted, and IPv4 is served whatever becomes of IPv6.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use addons::host_ports::{Claimant, HostPorts};
use daemon::{Address, Socket, Sockets};
use rustix::io::Errno;
use tokio::net::TcpSocket;

use crate::PortReport;

const BACKLOG: u32 = 4096;

pub(crate) struct Ports<'a> {
    /// The ports of Pintle itself.
    pub(crate) reserved: &'a [u16],
    pub(crate) owners: &'a HostPorts,
}

impl Ports<'_> {
    /// Makes `sockets` have the wanted ports that are available, and no others.
    pub(crate) fn sync(&self, wanted: &BTreeSet<u16>, sockets: &mut Sockets) -> PortReport {
        let mut before = std::mem::take(sockets);
        let open = |port: &u16| {
            let (local, name) = (
                SocketAddr::from((Ipv4Addr::UNSPECIFIED, *port)),
                name(*port),
            );
            let is_new = !before.contains_key(&Address::Tcp(local));
            let opened = match before.remove(&Address::Tcp(local)) {
                _ if self.reserved.contains(port) => Err(io::Error::other("reserved for Pintle")),
                Some(socket) => {
                    self.owners.confirm(&name, Claimant::Gateway);
                    Ok(socket)
                }
                None => self.owners.claim(&name, Claimant::Gateway, || bind(local)),
            };
            let kept = opened.map(|socket| sockets.insert(Address::Tcp(local), socket));
            if kept.is_ok()
                && let Err(error) = self.add_ipv6(*port, &mut before, sockets)
                && is_new
                && Errno::from_io_error(&error) != Some(Errno::AFNOSUPPORT)
            {
                tracing::warn!(port, %error, "failed to open the gateway's port for IPv6");
            }
            (
                *port,
                kept.err().map(|it| it.to_string()).unwrap_or_default(),
            )
        };
        wanted.iter().map(open).collect()
    }

    fn add_ipv6(&self, port: u16, before: &mut Sockets, sockets: &mut Sockets) -> io::Result<()> {
        let local = SocketAddr::from((Ipv6Addr::UNSPECIFIED, port));
        let socket = match before.remove(&Address::Tcp(local)) {
            Some(socket) => socket,
            None => self
                .owners
                .claim(&format!("TCP6/{port}"), Claimant::Gateway, || bind(local))?,
        };
        sockets.insert(Address::Tcp(local), socket);
        Ok(())
    }

    /// Gives up the ports that are not open, once the proxy has closed them too.
    pub(crate) fn release(&self, report: &PortReport) {
        let open = report.iter().filter(|it| it.1.is_empty());
        let open: BTreeSet<String> = open.map(|it| name(*it.0)).collect();
        self.owners
            .retain(Claimant::Gateway, |port| open.contains(port));
    }
}

/// Whether a port is open for IPv4 alone, on a host that has IPv6.
pub(crate) fn lacks_ipv6(sockets: &Sockets) -> bool {
    let lacks =
        |port: u16| !sockets.contains_key(&Address::Tcp((Ipv6Addr::UNSPECIFIED, port).into()));
    sockets
        .keys()
        .any(|it| matches!(it, Address::Tcp(local) if lacks(local.port())))
        && TcpSocket::new_v6().is_ok()
}

fn name(port: u16) -> String {
    format!("TCP/{port}")
}

fn bind(address: SocketAddr) -> io::Result<Socket> {
    let socket = if address.is_ipv6() {
        let socket = TcpSocket::new_v6()?;
        rustix::net::sockopt::set_ipv6_v6only(&socket, true)?;
        socket
    } else {
        TcpSocket::new_v4()?
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(Socket::new(socket.listen(BACKLOG)?.into_std()?)?.1)
}
