//! ICMP echo requests of chosen sizes, which count the IP header, as an MTU does.
//!
//! The socket follows path MTU discovery, as a pod's does. So a size fails only if the path drops it silently.

#[cfg(test)]
mod tests;

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use rustix::net::{AddressFamily, SocketFlags, SocketType, ipproto, socket_with, sockopt};
use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout_at};

/// A size that every path carries.
const SMALL: u16 = 64;
/// The time after which requests are repeated.
const INTERVAL: Duration = Duration::from_millis(250);
/// Before a size counts as lost. Path MTU discovery through a tunnel takes two packets in each direction.
const ATTEMPTS: u32 = 8;
/// The sizes that one step of the search tries at once.
const FAN_OUT: u16 = 16;

/// A raw ICMP socket whose target responds.
pub(super) struct Echo {
    /// Only its generic datagram calls are used.
    socket: UdpSocket,
    target: IpAddr,
    id: u16,
    /// The attempts for a step of the search, which cover the round-trip time.
    search_attempts: u32,
}

impl Echo {
    /// `None` if the target does not respond to small requests, or this user may not send them.
    pub(super) async fn reach(target: IpAddr) -> Option<Self> {
        let mut echo = Self::open(target).await.ok()?;
        while echo.search_attempts < ATTEMPTS {
            echo.search_attempts += 1;
            if echo.largest_of(vec![SMALL], 1).await.is_some() {
                return Some(echo);
            }
        }
        None
    }

    /// The largest size up to `full` that gets a reply.
    pub(super) async fn largest_size(&self, full: u16) -> u16 {
        if self.largest_of(vec![full], ATTEMPTS).await.is_some() {
            return full;
        }
        search(full, |sizes| self.largest_of(sizes, self.search_attempts)).await
    }

    /// The path MTU that the kernel has learned from routers after a packet of the size `full`.
    pub(super) async fn path_mtu(&self, full: u16) -> Option<u32> {
        self.largest_of(vec![full], self.search_attempts).await;
        // A socket keeps the route that it had when it connected.
        let fresh = Self::open(self.target).await.ok()?;
        match self.target {
            IpAddr::V4(_) => sockopt::ip_mtu(&fresh.socket).ok(),
            IpAddr::V6(_) => sockopt::ipv6_mtu(&fresh.socket).ok(),
        }
    }

    async fn open(target: IpAddr) -> io::Result<Self> {
        let (family, protocol) = match target {
            IpAddr::V4(_) => (AddressFamily::INET, ipproto::ICMP),
            IpAddr::V6(_) => (AddressFamily::INET6, ipproto::ICMPV6),
        };
        let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
        let socket = socket_with(family, SocketType::RAW, flags, Some(protocol))?;
        let socket = UdpSocket::from_std(socket.into())?;
        socket.connect((target, 0)).await?;
        Ok(Self {
            socket,
            target,
            id: rand::random(),
            search_attempts: 1,
        })
    }

    /// The largest of the ascending `sizes` that gets a reply.
    async fn largest_of(&self, sizes: Vec<u16>, attempts: u32) -> Option<u16> {
        let (is_ipv6, mut largest) = (self.target.is_ipv6(), None);
        let mut buffer = [0; 128];
        for _ in 0..attempts {
            let deadline = Instant::now() + INTERVAL;
            for size in sizes.iter().filter(|size| Some(**size) > largest) {
                // An error stands for a lost packet: a firewall's verdict, or an earlier ICMP error.
                let packet = request(is_ipv6, self.id, *size);
                let _ = timeout_at(deadline, self.socket.send(&packet)).await;
            }
            while let Ok(received) = timeout_at(deadline, self.socket.recv(&mut buffer)).await {
                let size = replied_size(is_ipv6, self.id, &buffer[..received.unwrap_or(0)]);
                largest = largest.max(size.filter(|size| sizes.contains(size)));
                if largest.as_ref() == sizes.last() {
                    return largest;
                }
            }
        }
        largest
    }
}

/// Narrows down the largest size that passes, between [`SMALL`] and `high`.
async fn search<F: Future<Output = Option<u16>>>(
    mut high: u16,
    largest_of: impl Fn(Vec<u16>) -> F,
) -> u16 {
    let mut low = SMALL;
    while low < high {
        let step = (high - low).div_ceil(FAN_OUT);
        let sizes = (low + step..=high).step_by(step.into());
        low = largest_of(sizes.collect()).await.unwrap_or(low);
        high = high.min(low.saturating_add(step - 1));
    }
    low
}

/// A request whose sequence number is its size, padded with zeros.
fn request(is_ipv6: bool, id: u16, size: u16) -> Vec<u8> {
    let (kind, ip_header): (u16, u16) = if is_ipv6 {
        (128 << 8, 40)
    } else {
        (8 << 8, 20)
    };
    // The kernel replaces the checksum of ICMPv6.
    let sum = [id, size].into_iter().fold(kind, |sum, word| {
        let (sum, carry) = sum.overflowing_add(word);
        sum + u16::from(carry)
    });
    let mut packet = [kind, !sum, id, size].map(u16::to_be_bytes).concat();
    packet.resize(usize::from(size.max(SMALL) - ip_header), 0);
    packet
}

/// The size of the request that a packet replies to. Only IPv4 sockets deliver the IP header.
fn replied_size(is_ipv6: bool, id: u16, packet: &[u8]) -> Option<u16> {
    let (kind, start) = match is_ipv6 {
        true => (129, 0),
        false => (0, usize::from(*packet.first()? & 0xf) * 4),
    };
    let header = packet.get(start..start + 8)?;
    let is_ours = header[0] == kind && header[4..6] == id.to_be_bytes();
    is_ours.then(|| u16::from_be_bytes([header[6], header[7]]))
}
