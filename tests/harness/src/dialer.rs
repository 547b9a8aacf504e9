//! Finds the process that opened a local TCP connection, through procfs.
//!
//! A local connection appears twice in `/proc/net/tcp`, once for each end, with that end's socket inode; and
//! `/proc/<pid>/fd` lists the sockets of a process. So a proxy that all members dial can identify them without their
//! cooperation.

#[cfg(test)]
mod tests;

use std::fs;
use std::net::SocketAddrV4;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// A listing can skip a row while other connections come and go.
const LISTING_ATTEMPTS: usize = 3;

/// The socket whose own address is `local` and whose other end is `remote`; None if it is closed.
pub(crate) fn socket(local: SocketAddrV4, remote: SocketAddrV4) -> Option<u64> {
    // A listing takes tens of milliseconds, so concurrent lookups share one that began after them.
    static LISTING: Mutex<(Option<Instant>, String)> = Mutex::new((None, String::new()));
    (0..LISTING_ATTEMPTS).find_map(|_| {
        let requested_at = Some(Instant::now());
        let mut listing = LISTING.lock().unwrap_or_else(PoisonError::into_inner);
        if listing.0 < requested_at {
            let began = Some(Instant::now());
            *listing = (began, fs::read_to_string("/proc/net/tcp").ok()?);
        }
        socket_of(&listing.1, local, remote)
    })
}

/// Which of `processes` owns a socket.
pub(crate) fn owner(socket: u64, processes: &[u32]) -> Option<u32> {
    let wanted = format!("socket:[{socket}]");
    let owns = |pid: &&u32| {
        let Ok(descriptors) = fs::read_dir(format!("/proc/{pid}/fd")) else {
            return false;
        };
        // A descriptor can be closed meanwhile.
        let mut targets = descriptors.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
        targets.any(|target| target.as_os_str() == wanted.as_str())
    };
    processes.iter().find(owns).copied()
}

/// Finds the socket's inode in a table like `/proc/net/tcp`:
///
/// ```text
///   sl  local_address rem_address   st tx_queue:rx_queue tr:when retrnsmt uid timeout inode ...
///    0: 0100007F:1F90 0100007F:C350 01 00000000:00000000 00:00000000 00000000 0 0 123456 ...
/// ```
fn socket_of(table: &str, local: SocketAddrV4, remote: SocketAddrV4) -> Option<u64> {
    let (local, remote) = (in_table(local), in_table(remote));
    let mut candidates = table.lines().filter(|line| line.contains(&local));
    let row = candidates.find_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        (fields.len() > 9 && fields[1] == local && fields[2] == remote).then(|| fields[9].parse())
    });
    // Closed connections have inode 0.
    row?.ok().filter(|socket| *socket != 0)
}

/// Formats an address as the table does, in host byte order.
fn in_table(address: SocketAddrV4) -> String {
    let ip = u32::from_ne_bytes(address.ip().octets());
    format!("{ip:08X}:{:04X}", address.port())
}
