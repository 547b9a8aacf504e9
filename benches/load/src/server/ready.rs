//! Readiness probe over raw HTTP/1.1, so that no client library's startup is measured.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// The polling interval during startup, and so the resolution of its timings.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Sleeps until the next poll, or fails after the deadline.
pub(super) async fn await_next_poll(deadline: Instant) -> anyhow::Result<()> {
    if Instant::now() > deadline {
        bail!("timed out waiting for the server to become ready");
    }
    tokio::time::sleep(POLL_INTERVAL).await;
    Ok(())
}

/// Whether the port accepts connections.
pub(super) async fn accepts(address: SocketAddr) -> bool {
    TcpStream::connect(address).await.is_ok()
}

/// Whether `/readyz` returns 200.
pub(super) async fn is_ready(address: SocketAddr) -> bool {
    matches!(get(address, "/readyz").await, Ok((200, _)))
}

/// The status and body of one GET.
pub(super) async fn get(address: SocketAddr, path: &str) -> anyhow::Result<(u16, String)> {
    let mut stream = TcpStream::connect(address).await?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut reply = String::new();
    stream.read_to_string(&mut reply).await?;
    let status = reply
        .strip_prefix("HTTP/1.1 ")
        .and_then(|rest| rest.get(..3))
        .and_then(|code| code.parse().ok())
        .with_context(|| format!("no HTTP status in the reply to GET {path}"))?;
    let body = reply.split_once("\r\n\r\n").map_or("", |(_, body)| body);
    Ok((status, body.trim().to_owned()))
}
