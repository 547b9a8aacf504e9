//! The bound sockets of this network namespace and their processes, from `/proc`.

use std::collections::BTreeSet;
use std::fs;

/// The states in `/proc/net` of a TCP listener and of a UDP socket that is not connected.
const LISTEN: &str = "0A";
const UNCONNECTED: &str = "07";

/// A socket's port, and the target of a descriptor's link to it.
pub type Bound = (u16, String);

/// The listening TCP sockets.
#[must_use]
pub fn listeners() -> Vec<Bound> {
    read(["tcp", "tcp6"], LISTEN)
}

pub(super) fn udp() -> Vec<Bound> {
    read(["udp", "udp6"], UNCONNECTED)
}

/// The ports of those sockets that a process has.
#[must_use]
pub fn ports_of(pid: u32, sockets: &[Bound]) -> BTreeSet<u16> {
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd"))
        .into_iter()
        .flatten()
        .flatten();
    let links = descriptors.filter_map(|entry| fs::read_link(entry.path()).ok());
    let found = links.filter_map(|link| {
        sockets
            .iter()
            .find(|(_, socket)| link.as_os_str() == socket.as_str())
    });
    found.map(|(port, _)| *port).collect()
}

/// The ID and the name of the process that has a port, as far as this one may see.
#[must_use]
pub fn program(port: u16, sockets: &[Bound]) -> Option<(u32, String)> {
    let sockets = Vec::from_iter(sockets.iter().filter(|it| it.0 == port).cloned());
    sockets.first()?;
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut pids = processes.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    let pid = pids.find(|pid| !ports_of(*pid, &sockets).is_empty())?;
    let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    Some((pid, name.trim().to_owned()))
}

fn read(tables: [&str; 2], state: &str) -> Vec<Bound> {
    let read =
        |name| fs::read_to_string(format!("/proc/thread-self/net/{name}")).unwrap_or_default();
    let parse = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let port = u16::from_str_radix(fields.get(1)?.rsplit_once(':')?.1, 16).ok()?;
        let link = format!("socket:[{}]", fields.get(9)?);
        (fields[3] == state).then_some((port, link))
    };
    tables
        .map(read)
        .concat()
        .lines()
        .filter_map(parse)
        .collect()
}
