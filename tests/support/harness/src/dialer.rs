//! Finds the process that opened a local TCP connection.
//!
//! The kernel reports the inode of a connection's socket through sock_diag(7), and `/proc/<pid>/fd` lists the sockets of
//! a process. So a proxy that all members dial can identify them without their cooperation. `/proc/net/tcp` has the
//! inodes too, but reading it takes time for every connection of the machine, including those in TIME_WAIT.

#[cfg(test)]
mod tests;

use std::net::SocketAddrV4;
use std::{fs, io};

use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLMSG_ERROR: u16 = 2;
const NLM_F_REQUEST: u16 = 1;
const AF_INET: u8 = 2;
const IPPROTO_TCP: u8 = 6;
const TCP_LISTEN: u8 = 10;

/// The sizes of `nlmsghdr`, and of it together with `inet_diag_req_v2`.
const HEADER_BYTES: usize = 16;
const REQUEST_BYTES: u32 = 72;
/// Offsets in a reply: of `nlmsg_type`, and of `idiag_state` and `idiag_inode` in `inet_diag_msg`.
const TYPE_OFFSET: usize = 4;
const STATE_OFFSET: usize = HEADER_BYTES + 1;
const INODE_OFFSET: usize = HEADER_BYTES + 68;

/// The socket whose own address is `local` and whose other end is `remote`; None if it is closed.
pub(crate) fn socket(local: SocketAddrV4, remote: SocketAddrV4) -> io::Result<Option<u64>> {
    let kernel = rustix::net::socket_with(
        AddressFamily::NETLINK,
        SocketType::DGRAM,
        SocketFlags::CLOEXEC,
        Some(netlink::SOCK_DIAG),
    )?;
    rustix::net::send(&kernel, &request(local, remote), SendFlags::empty())?;
    let mut reply = [0; 256];
    rustix::net::recv(&kernel, &mut reply, RecvFlags::empty())?;

    if u16::from_ne_bytes(field(&reply, TYPE_OFFSET)) == NLMSG_ERROR {
        let code = i32::from_ne_bytes(field(&reply, HEADER_BYTES));
        return match Errno::from_raw_os_error(-code) {
            Errno::NOENT => Ok(None),
            other => Err(other.into()),
        };
    }
    // Without such a connection, the kernel reports a socket that listens on `local`.
    let is_listener = reply[STATE_OFFSET] == TCP_LISTEN;
    let inode = u32::from_ne_bytes(field(&reply, INODE_OFFSET));
    // Closed connections have inode 0.
    Ok((!is_listener && inode != 0).then_some(inode.into()))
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

/// The netlink message that asks for one connection.
fn request(local: SocketAddrV4, remote: SocketAddrV4) -> Vec<u8> {
    let mut message = Vec::new();
    message.extend(REQUEST_BYTES.to_ne_bytes());
    message.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    message.extend(NLM_F_REQUEST.to_ne_bytes());
    message.resize(HEADER_BYTES, 0);
    // No extensions, and all states.
    message.extend([AF_INET, IPPROTO_TCP, 0, 0]);
    message.extend(u32::MAX.to_ne_bytes());
    message.extend(local.port().to_be_bytes());
    message.extend(remote.port().to_be_bytes());
    for address in [local, remote] {
        // Each has room for an IPv6 address.
        message.extend(address.ip().octets());
        message.extend([0; 12]);
    }
    // Any interface, and any cookie.
    message.extend(0_u32.to_ne_bytes());
    message.extend(u64::MAX.to_ne_bytes());
    message
}

fn field<const BYTES: usize>(reply: &[u8], offset: usize) -> [u8; BYTES] {
    std::array::from_fn(|index| reply[offset + index])
}
