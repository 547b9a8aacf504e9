//! Binds the ports of the table.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use addons::host_ports::{Claimant, HostPorts};
use daemon::{Address, Socket, Sockets};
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
            let opened = match before.remove(&Address::Tcp(local)) {
                _ if self.reserved.contains(port) => Err(io::Error::other("reserved for Pintle")),
                Some(socket) => {
                    self.owners.confirm(&name, Claimant::Gateway);
                    Ok(socket)
                }
                None => self.owners.claim(&name, Claimant::Gateway, || bind(local)),
            };
            let kept = opened.map(|socket| sockets.insert(Address::Tcp(local), socket));
            (
                *port,
                kept.err().map(|it| it.to_string()).unwrap_or_default(),
            )
        };
        wanted.iter().map(open).collect()
    }

    /// Gives up the ports that are not open, once the proxy has closed them too.
    pub(crate) fn release(&self, report: &PortReport) {
        let open = report.iter().filter(|it| it.1.is_empty());
        let open: BTreeSet<String> = open.map(|it| name(*it.0)).collect();
        self.owners
            .retain(Claimant::Gateway, |port| open.contains(port));
    }
}

fn name(port: u16) -> String {
    format!("TCP/{port}")
}

fn bind(address: SocketAddr) -> io::Result<Socket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(Socket::new(socket.listen(BACKLOG)?.into_std()?)?.1)
}
