//! The header of the PROXY protocol, versions 1 and 2. No byte after it is consumed.

use std::io;
use std::net::IpAddr;

use ppp::{v1, v2};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use super::body::BoxError;

const V1_PREFIX: &[u8] = b"PROXY ";
const V1_MAX_LENGTH: usize = 107;
/// It ends with the length of the rest.
const V2_FIXED_LENGTH: usize = 16;

/// The client's address; `None` for a connection of the proxy itself, such as a health check.
pub(super) async fn read(stream: &mut TcpStream) -> Result<Option<IpAddr>, BoxError> {
    let mut header = Vec::new();
    append(stream, &mut header, v2::PROTOCOL_PREFIX.len()).await?;
    if header.starts_with(V1_PREFIX) {
        return read_v1(stream, header).await;
    }
    if header != v2::PROTOCOL_PREFIX {
        return Err("the connection has no PROXY header".into());
    }
    append(
        stream,
        &mut header,
        V2_FIXED_LENGTH - v2::PROTOCOL_PREFIX.len(),
    )
    .await?;
    let rest = u16::from_be_bytes([header[V2_FIXED_LENGTH - 2], header[V2_FIXED_LENGTH - 1]]);
    append(stream, &mut header, rest.into()).await?;
    let parsed = v2::Header::try_from(&header[..])?;
    Ok(match (parsed.command, parsed.addresses) {
        (v2::Command::Proxy, v2::Addresses::IPv4(it)) => Some(it.source_address.into()),
        (v2::Command::Proxy, v2::Addresses::IPv6(it)) => Some(it.source_address.into()),
        _ => None,
    })
}

async fn read_v1(stream: &mut TcpStream, mut header: Vec<u8>) -> Result<Option<IpAddr>, BoxError> {
    let mut ahead = [0; V1_MAX_LENGTH];
    while !header.ends_with(b"\n") && header.len() < V1_MAX_LENGTH {
        let available = stream.peek(&mut ahead).await?;
        let line = ahead[..available].split_inclusive(|it| *it == b'\n').next();
        let length = line.ok_or("the PROXY header is incomplete")?.len();
        append(stream, &mut header, length).await?;
    }
    Ok(match v1::Header::try_from(&header[..])?.addresses {
        v1::Addresses::Tcp4(it) => Some(it.source_address.into()),
        v1::Addresses::Tcp6(it) => Some(it.source_address.into()),
        v1::Addresses::Unknown => None,
    })
}

async fn append(stream: &mut TcpStream, header: &mut Vec<u8>, count: usize) -> io::Result<()> {
    let start = header.len();
    header.resize(start + count, 0);
    stream.read_exact(&mut header[start..]).await.map(drop)
}
