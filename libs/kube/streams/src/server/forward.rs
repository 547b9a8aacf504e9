//! The port-forward protocol server: yields a data stream and an error stream for each forwarded connection.

use std::collections::HashMap;

use futures::FutureExt as _;
use http::request::Parts;
use tokio::io::AsyncWriteExt as _;

use super::tunnel::{TUNNEL, tunnel};
use super::{take_upgrade, upgraded};
use crate::pipe::{Duplex, Writer};
use crate::spdy::{Connection, Role, Stream};
use crate::upgrade::{self, Taken};
use crate::websocket::{self, Channels, Coding};

/// The protocol name over SPDY.
const PROTOCOL: &str = "portforward.k8s.io";
/// The legacy WebSocket protocols, in which the request lists the ports.
const SUBPROTOCOLS: [&str; 3] = ["", "v4.channel.k8s.io", "v4.base64.channel.k8s.io"];

/// A connection to a port.
#[derive(Debug)]
pub struct Forward {
    /// The target port in the pod.
    pub port: u16,
    /// The forwarded data.
    pub data: Duplex,
    /// The error stream; it stays empty unless forwarding fails.
    pub errors: Writer,
}

/// The incoming forwarded connections. Dropping it aborts them all.
pub struct Forwards(Source);

enum Source {
    Spdy {
        connection: Connection,
        /// Data or error streams whose counterpart is not open yet, by request ID.
        halves: HashMap<String, Stream>,
    },
    WebSocket {
        channels: Channels,
        ready: std::vec::IntoIter<Forward>,
    },
}

impl std::fmt::Debug for Forwards {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Forwards").finish_non_exhaustive()
    }
}

impl Forwards {
    fn new(connection: Connection) -> Self {
        let halves = HashMap::new();
        Self(Source::Spdy { connection, halves })
    }

    /// Returns the next forwarded connection, or `None` once the client has disconnected.
    pub async fn next(&mut self) -> Option<Forward> {
        match &mut self.0 {
            Source::Spdy { connection, halves } => loop {
                if let Some(forward) = paired(halves, connection.accept().await?) {
                    return Some(forward);
                }
            },
            Source::WebSocket { channels, ready } => {
                if let Some(forward) = ready.next() {
                    return Some(forward);
                }
                channels.gone().cancelled().await;
                None
            }
        }
    }
}

/// Registers a stream, and returns the connection once both of its streams are open.
fn paired(halves: &mut HashMap<String, Stream>, stream: Stream) -> Option<Forward> {
    let port = port(&stream)?;
    let is_data = match stream.headers.get("streamtype") {
        "data" => true,
        "error" => false,
        kind => {
            tracing::debug!(kind, "ignoring stream of unknown type");
            return None;
        }
    };
    let request = match stream.headers.get("requestid") {
        // Old clients send no request ID: they open the error stream, then the data stream.
        "" => stream
            .id
            .wrapping_sub(if is_data { 2 } else { 0 })
            .to_string(),
        request => request.to_owned(),
    };
    let Some(other) = halves.remove(&request) else {
        halves.insert(request, stream);
        return None;
    };
    let (data, errors) = match is_data {
        true => (stream, other),
        false => (other, stream),
    };
    Some(Forward {
        port,
        data: data.io,
        errors: errors.io.writer,
    })
}

fn port(stream: &Stream) -> Option<u16> {
    let port = stream.headers.get("port").parse();
    let port = port.ok().filter(|port| *port > 0);
    if port.is_none() {
        tracing::debug!("ignoring stream without a valid port header");
    }
    port
}

/// Accepts a port-forward request. Connections arrive once the caller has sent the response. `ports`, from the query,
/// apply to clients that do not name a port per stream.
///
/// # Errors
/// The request is not an upgrade, or offers no supported protocol.
pub fn forward(parts: &mut Parts, ports: &[u16]) -> Taken<Forwards> {
    if !upgrade::is_websocket(&parts.headers) {
        let (response, _) = upgrade::spdy(&parts.headers, &[PROTOCOL])?;
        let upgrade = take_upgrade(parts);
        let forwards = async move {
            let io = upgraded(upgrade).await?;
            Ok(Forwards::new(Connection::start(io, Role::Server)))
        };
        return Ok((response, forwards.boxed()));
    }
    if upgrade::subprotocols(&parts.headers).any(|it| it == TUNNEL) {
        let (response, io) = tunnel(parts)?;
        let forwards = async move { Ok(Forwards::new(Connection::start(io.await?, Role::Server))) };
        return Ok((response, forwards.boxed()));
    }
    let (response, protocol) = upgrade::websocket(&parts.headers, &SUBPROTOCOLS)?;
    let coding = match protocol {
        "v4.base64.channel.k8s.io" => Coding::Base64,
        _ => Coding::Plain,
    };
    let upgrade = take_upgrade(parts);
    // Each port needs two channels, and a channel number is one byte.
    let ports: Vec<u16> = ports.iter().copied().take(127).collect();
    let forwards = async move {
        let socket = websocket::accepted(upgraded(upgrade).await?).await;
        let count = u8::try_from(2 * ports.len()).expect("there are at most 127");
        let (carrier, channels) = Channels::start(socket, coding, count);
        let mut channels = channels.into_iter();
        let mut ready = Vec::new();
        for port in ports {
            let pair = (channels.next(), channels.next());
            let (Some(mut data), Some(mut errors)) = pair else {
                break;
            };
            // Both channels start with the port number.
            data.writer.write_all(&port.to_le_bytes()).await?;
            errors.writer.write_all(&port.to_le_bytes()).await?;
            ready.push(Forward {
                port,
                data,
                errors: errors.writer,
            });
        }
        Ok(Forwards(Source::WebSocket {
            channels: carrier,
            ready: ready.into_iter(),
        }))
    };
    Ok((response, forwards.boxed()))
}
