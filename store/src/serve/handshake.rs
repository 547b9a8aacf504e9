//! TLS handshake of an accepted connection, and logging of rejected ones.

use tokio::time::timeout;
use tokio_util::either::Either;

use tls::{Rejected, Server, ServerStream};

use super::listen::{Security, Traffic};
use super::sniff::SNIFF_TIMEOUT;
use super::socket::{Plain, Socket};

/// Performs a listener's TLS handshakes and logs rejections.
pub(super) struct Guard {
    security: Security,
    traffic: Traffic,
    /// Whether a client's certificate must name the address that it calls from.
    checks_address: bool,
}

impl Guard {
    pub(super) fn new(security: Security, traffic: Traffic, checks_address: bool) -> Self {
        Self {
            security,
            traffic,
            checks_address,
        }
    }

    /// The connection, ready to be read; nothing if it was refused, which is logged.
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
        match self.shake(server, socket).await {
            Ok(stream) => Some(Either::Right(Box::new(stream))),
            Err(error) => {
                let remote = remote.map_or_else(String::new, |address| address.to_string());
                self.log_rejection(&remote, &error);
                None
            }
        }
    }

    async fn shake(&self, server: &Server, socket: Plain) -> Result<ServerStream<Plain>, Rejected> {
        let remote = socket.remote().map(|address| address.ip());
        let stream = server.accept(socket).await?;
        if let (true, Some(remote)) = (self.checks_address, remote) {
            Server::check_address(&stream, remote).await?;
        }
        Ok(stream)
    }

    /// Whoever only looks whether the port is open is not worth a line.
    fn log_rejection(&self, remote: &str, error: &Rejected) {
        let is_peer = self.traffic == Traffic::Peer;
        let message = match is_peer {
            true => "rejected connection on peer endpoint",
            false => "rejected connection on client endpoint",
        };
        match error.is_end() {
            true => tracing::debug!("remote-addr" = remote, %error, "{message}"),
            false => tracing::warn!("remote-addr" = remote, %error, "{message}"),
        }
    }
}
