//! The bound sockets of this network namespace and their processes, from `/proc`.

use std::collections::BTreeSet;

use procfs::net::{TcpNetEntries, TcpState, UdpNetEntries, UdpState};
use procfs::process::{FDTarget, Process, all_processes};
use procfs::{FromReadSI, current_system_info};

/// A socket's port and inode.
pub type Bound = (u16, u64);

/// The listening TCP sockets.
#[must_use]
pub fn listeners() -> Vec<Bound> {
    let sockets = read::<TcpNetEntries>(["tcp", "tcp6"]).flat_map(|it| it.0);
    let listening = sockets.filter(|it| it.state == TcpState::Listen);
    listening
        .map(|it| (it.local_address.port(), it.inode))
        .collect()
}

/// The UDP sockets that are not connected.
pub(super) fn udp() -> Vec<Bound> {
    let sockets = read::<UdpNetEntries>(["udp", "udp6"]).flat_map(|it| it.0);
    let unconnected = sockets.filter(|it| it.state == UdpState::Close);
    unconnected
        .map(|it| (it.local_address.port(), it.inode))
        .collect()
}

/// The ports of those sockets that a process has.
#[must_use]
pub fn ports_of(pid: u32, sockets: &[Bound]) -> BTreeSet<u16> {
    let descriptors = Process::new(pid.cast_signed()).and_then(|it| it.fd());
    let descriptors = descriptors.into_iter().flatten().flatten();
    let found = descriptors.filter_map(|it| match it.target {
        FDTarget::Socket(inode) => sockets.iter().find(|socket| socket.1 == inode),
        _ => None,
    });
    found.map(|(port, _)| *port).collect()
}

/// The ID and the name of the process that has a port, as far as this one may see.
#[must_use]
pub fn program(port: u16, sockets: &[Bound]) -> Option<(u32, String)> {
    let sockets = Vec::from_iter(sockets.iter().filter(|it| it.0 == port).copied());
    sockets.first()?;
    let mut processes = all_processes().into_iter().flatten().flatten();
    let process = processes.find(|it| !ports_of(it.pid.cast_unsigned(), &sockets).is_empty())?;
    let name = process.stat().map(|it| it.comm).unwrap_or_default();
    Some((process.pid.cast_unsigned(), name))
}

/// A kernel without IPv6 lacks the second table.
fn read<T: FromReadSI>(tables: [&'static str; 2]) -> impl Iterator<Item = T> {
    let read = |name| {
        T::from_file(
            format!("/proc/thread-self/net/{name}"),
            current_system_info(),
        )
    };
    tables.into_iter().flat_map(read)
}
