//! TLS handshake of an accepted connection, and logging of rejected ones.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::time::timeout;
use tokio_util::either::Either;

use tls::{Rejected, Server, ServerStream};

use super::listen::{Security, Traffic};
use super::sniff::SNIFF_TIMEOUT;
use super::socket::{Plain, Socket};

/// A peer redials every second, so its rejection is logged only this often.
const PEER_WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Performs a listener's TLS handshakes and logs rejections.
pub(super) struct Guard {
    security: Security,
    traffic: Traffic,
    /// Whether a client certificate's SANs must match the remote address.
    checks_address: bool,
    /// When a peer's rejection was last logged, by its address and the error.
    warned: Mutex<HashMap<(Option<IpAddr>, String), Instant>>,
}

impl Guard {
    pub(super) fn new(security: Security, traffic: Traffic, checks_address: bool) -> Self {
        Self {
            security,
            traffic,
            checks_address,
            warned: Mutex::default(),
        }
    }

    /// Performs the handshake. Returns `None` for a rejected connection, which is logged.
    pub(super) async fn pass(&self, socket: Plain) -> Option<Socket> {
        let server = match &self.security {
            Security::Plain => return Some(Either::Left(socket)),
            Security::Tls(server) => server,
            Security::Either(server) => match timeout(SNIFF_TIMEOUT, socket.begins_tls()).await {
                Ok(Ok(true)) => server,
                Ok(Ok(false)) => return Some(Either::Left(socket)),
                Ok(Err(_)) | Err(_) => return None,
            },
        };
        let remote = socket.remote();
        match self.accept_tls(server, socket).await {
            Ok(stream) => Some(Either::Right(Box::new(stream))),
            Err(error) => {
                self.log_rejection(remote, &error);
                None
            }
        }
    }

    async fn accept_tls(
        &self,
        server: &Server,
        socket: Plain,
    ) -> Result<ServerStream<Plain>, Rejected> {
        let remote = socket.remote().map(|address| address.ip());
        let stream = server.accept(socket).await?;
        if let (true, Some(remote)) = (self.checks_address, remote) {
            Server::check_address(&stream, remote).await?;
        }
        Ok(stream)
    }

    /// Logs a rejected connection, unless it was only a port probe.
    fn log_rejection(&self, remote: Option<SocketAddr>, error: &Rejected) {
        let is_peer = self.traffic == Traffic::Peer;
        let message = match is_peer {
            true => "rejected connection on peer endpoint",
            false => "rejected connection on client endpoint",
        };
        let is_quiet = error.is_end() || (is_peer && self.is_repeated(remote, error));
        let remote = remote.map_or_else(String::new, |address| address.to_string());
        match is_quiet {
            true => tracing::debug!("remote-addr" = remote, %error, "{message}"),
            false => tracing::warn!("remote-addr" = remote, %error, "{message}"),
        }
    }

    fn is_repeated(&self, remote: Option<SocketAddr>, error: &Rejected) -> bool {
        let mut warned = self.warned.lock();
        warned.retain(|_, at| at.elapsed() < PEER_WARNING_INTERVAL);
        let key = (remote.map(|address| address.ip()), error.to_string());
        let is_repeated = warned.contains_key(&key);
        warned.entry(key).or_insert_with(Instant::now);
        is_repeated
    }
}
