//! TCP connections to a name with several addresses, which are tried with overlapping attempts (RFC 8305).
//!
//! hyper-util's connector overlaps only the two address families, so a dead address would hold up the next of its family.

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;

/// How long an attempt runs before the next one starts beside it.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Returns the first connection that one of the addresses accepts. `source` is the local address for those of its family.
///
/// # Errors
/// All attempts failed: the last address in the list, and its error. `None` if the list is empty.
pub async fn connect(
    addresses: impl IntoIterator<Item = SocketAddr>,
    source: Option<IpAddr>,
) -> Result<TcpStream, Option<(SocketAddr, io::Error)>> {
    let mut untried = interleave(addresses);
    let last = untried.back().copied();
    let mut attempts = JoinSet::new();
    let mut failure = None;
    loop {
        if let Some(address) = untried.pop_front() {
            attempts.spawn(async move { (address, attempt(address, source).await) });
        }
        tokio::select! {
            ended = attempts.join_next() => match ended {
                Some(Ok((_, Ok(stream)))) => return Ok(stream),
                Some(Ok((address, Err(error)))) if Some(address) == last => failure = Some((address, error)),
                Some(_) => {}
                None => return Err(failure),
            },
            () = tokio::time::sleep(ATTEMPT_DELAY), if !untried.is_empty() => {}
        }
    }
}

async fn attempt(address: SocketAddr, source: Option<IpAddr>) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if let Some(source) = source.filter(|source| source.is_ipv4() == address.is_ipv4()) {
        socket.bind(SocketAddr::new(source, 0))?;
    }
    socket.connect(address).await
}

/// Alternates the address families, starting with the resolver's first choice.
fn interleave(addresses: impl IntoIterator<Item = SocketAddr>) -> VecDeque<SocketAddr> {
    let mut addresses = addresses.into_iter().peekable();
    let prefers_ipv4 = addresses.peek().is_some_and(SocketAddr::is_ipv4);
    let (mut first, mut second): (VecDeque<_>, VecDeque<_>) =
        addresses.partition(|address| address.is_ipv4() == prefers_ipv4);
    let mut interleaved = VecDeque::new();
    while !first.is_empty() || !second.is_empty() {
        interleaved.extend(first.pop_front());
        interleaved.extend(second.pop_front());
    }
    interleaved
}

#[cfg(test)]
mod tests;
