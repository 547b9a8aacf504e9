//! Queries over UDP and TCP. hickory's own listeners drop the queries in flight when they stop, which a handover must
//! not: these stop reading, and finish what they have read.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use faults::{Unit, catch_async};
use futures::StreamExt as _;
use hickory_server::net::BufDnsStreamHandle;
use hickory_server::net::xfer::Protocol;
use hickory_server::proto::op::{Header, Message, MessageType, ResponseCode};
use hickory_server::proto::serialize::binary::BinDecodable as _;
use hickory_server::server::{Request, ResponseHandle};
use reconcile::FailureLog;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::serve::Handler;

/// The longest query over UDP.
const MAX_DATAGRAM: usize = 4096;
/// The queries that a UDP socket, and the connections that a listener, may have at once. Further ones are dropped.
const MAX_QUERIES: usize = 10_000;
const MAX_CONNECTIONS: usize = 2000;
/// How long a client over TCP may take to send its next query, or to read a response.
const TCP_TIMEOUT: Duration = Duration::from_secs(10);
/// The delay after a failed read or accept, which is usually a lack of memory or file descriptors.
const BACKOFF: Duration = Duration::from_millis(100);

pub(crate) async fn udp(socket: UdpSocket, handler: Arc<Handler>, closed: CancellationToken) {
    let (socket, failures) = (Arc::new(socket), FailureLog::default());
    let (mut queries, mut buffer) = (JoinSet::new(), vec![0; MAX_DATAGRAM]);
    let reading = async {
        loop {
            let (length, client) = match socket.recv_from(&mut buffer).await {
                Ok(received) => received,
                Err(error) => {
                    failures.warn("receive a DNS query over", "UDP", error);
                    sleep(BACKOFF).await;
                    continue;
                }
            };
            let (socket, handler) = (socket.clone(), handler.clone());
            let query = buffer[..length].to_vec();
            while queries.try_join_next().is_some() {}
            // The client asks again.
            if queries.len() >= MAX_QUERIES {
                continue;
            }
            queries.spawn(async move {
                let response = pin!(respond(&handler, query, client, Protocol::Udp));
                if let Ok(Some(response)) = catch_async(Unit::Request, client, response).await
                    && let Err(error) = socket.send_to(&response, client).await
                {
                    tracing::debug!(%client, %error, "failed to send DNS response");
                }
            });
        }
    };
    closed.run_until_cancelled::<_>(reading).await;
    finish(queries).await;
}

pub(crate) async fn tcp(listener: TcpListener, handler: Arc<Handler>, closed: CancellationToken) {
    let mut connections = JoinSet::new();
    loop {
        let accepting = osutil::open_files::accept("DNS", || listener.accept());
        let Some((stream, client)) = closed.run_until_cancelled(accepting).await else {
            break;
        };
        let handler = handler.clone();
        while connections.try_join_next().is_some() {}
        if connections.len() >= MAX_CONNECTIONS {
            continue;
        }
        connections.spawn(async move {
            let serving = pin!(connection(stream, client, &handler));
            if let Ok(Err(error)) = catch_async(Unit::Connection, client, serving).await {
                tracing::debug!(%client, %error, "failed to serve DNS connection");
            }
        });
    }
    drop(listener);
    finish(connections).await;
}

/// Waits for all tasks.
pub(crate) async fn finish(mut tasks: JoinSet<()>) {
    while tasks.join_next().await.is_some() {}
}

/// Each message follows its length (RFC 1035, 4.2.2).
async fn connection(
    mut stream: TcpStream,
    client: SocketAddr,
    handler: &Handler,
) -> io::Result<()> {
    while let Ok(Ok(length)) = timeout(TCP_TIMEOUT, stream.read_u16()).await {
        // It grows with what arrives.
        let (mut query, mut message) = (Vec::new(), (&mut stream).take(length.into()));
        timeout(TCP_TIMEOUT, message.read_to_end(&mut query)).await??;
        if let Some(response) = respond(handler, query, client, Protocol::Tcp).await {
            let length = u16::try_from(response.len()).map_err(io::Error::other)?;
            let framed = [&length.to_be_bytes()[..], &response].concat();
            timeout(TCP_TIMEOUT, stream.write_all(&framed)).await??;
        }
    }
    Ok(())
}

/// What is not a query gets no response, so that two servers cannot be made to answer each other.
async fn respond(
    handler: &Handler,
    query: Vec<u8>,
    client: SocketAddr,
    protocol: Protocol,
) -> Option<Vec<u8>> {
    let header = Header::from_bytes(&query).ok()?.metadata;
    if header.message_type != MessageType::Query {
        return None;
    }
    let (started, length) = (Instant::now(), query.len());
    let Ok(request) = Request::from_bytes(query, client, protocol) else {
        let error = Message::error_msg(header.id, header.op_code, ResponseCode::FormErr);
        return error.to_vec().ok();
    };
    let (sender, mut responses) = BufDnsStreamHandle::with_buffer_size(client, 0);
    let out = ResponseHandle::new(client, sender, protocol);
    let code = handler.handle(&request, out).await;
    let response = responses.next().await?.into_parts().0;
    let metrics = &handler.forwarder.metrics;
    metrics.served(&request, code, [length, response.len()], started);
    Some(response)
}
