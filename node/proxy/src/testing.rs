//! What the unit tests of several modules share.

use std::net::SocketAddr;

use rustix::net::{AddressFamily, SendFlags, SocketType, bind, ipproto, sendto, socket};

/// Sends a TCP segment with data and FIN, as a closed socket retransmits it. Conntrack starts no entry for one. A rule
/// that drops it causes `EPERM`.
pub(crate) fn send_last_segment(source: [u8; 4], destination: [u8; 4]) -> rustix::io::Result<()> {
    const FIN_PSH_ACK: u8 = 0x19;
    let mut segment = [0; 24];
    segment[..4].copy_from_slice(&[0x80, 0, 0, 80]);
    // The header has five words.
    segment[12] = 5 << 4;
    segment[13] = FIN_PSH_ACK;
    let raw = socket(AddressFamily::INET, SocketType::RAW, Some(ipproto::TCP))?;
    bind(&raw, &SocketAddr::from((source, 0)))?;
    let target = SocketAddr::from((destination, 0));
    sendto(&raw, &segment, SendFlags::empty(), &target).map(drop)
}
