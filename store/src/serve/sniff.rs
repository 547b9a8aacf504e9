//! Protocol detection: distinguishes HTTP/2 from HTTP/1 by a connection's first bytes, which are kept for the next
//! reader.

use bytes::BytesMut;
use h2_authority::PREFACE;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// The timeout for a client's first bytes, equal to etcd's for HTTP/1 headers.
pub(super) const SNIFF_TIMEOUT: Duration = Duration::from_secs(300);

/// A connection's protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Http1,
    Http2,
}

/// Reads until the protocol is known. Returns it with the bytes read.
pub(super) async fn protocol<S>(socket: &mut S) -> io::Result<(Protocol, BytesMut)>
where
    S: AsyncRead + Unpin,
{
    let mut start = BytesMut::with_capacity(1024);
    let read = async {
        loop {
            if !PREFACE.starts_with(&start[..start.len().min(PREFACE.len())]) {
                return Ok::<_, io::Error>(Protocol::Http1);
            }
            if start.len() >= PREFACE.len() {
                return Ok(Protocol::Http2);
            }
            if socket.read_buf(&mut start).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    };
    let protocol = tokio::time::timeout(SNIFF_TIMEOUT, read).await??;
    Ok((protocol, start))
}

#[cfg(test)]
mod tests;
