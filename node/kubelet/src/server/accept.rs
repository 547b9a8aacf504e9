//! Accept loops of the kubelet's HTTPS server and of its plain HTTP `/healthz` port.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use faults::Unit;
use http::request::Parts;
use http::{Method, Request, StatusCode, Version};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rustix::net::sockopt;
use serving::server::{HEADER_READ_TIMEOUT, Port, not_found, text};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use super::Server;
use super::reply::{Body, Reply};

/// How long a connection is idle before TCP probes its peer, which ends the streams of a server that has lost power.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(180);

/// Accepts connections until `stop`, and passes each to `on_connection`.
async fn accept<F: Future<Output = ()> + Send + 'static>(
    listener: TcpListener,
    stop: &CancellationToken,
    on_connection: impl Fn(TcpStream) -> F,
) {
    loop {
        let (socket, _) = tokio::select! {
        accepted = osutil::open_files::accept("kubelet", || listener.accept()) => accepted,
                    () = stop.cancelled() => return,
                };
        // Best effort: Nagle's algorithm delays interactive input.
        let _ = socket.set_nodelay(true);
        let _ = sockopt::set_tcp_keepidle(&socket, KEEPALIVE_IDLE);
        let _ = sockopt::set_socket_keepalive(&socket, true);
        let (serving, stop) = (on_connection(socket), stop.clone());
        tokio::spawn(async move {
            tokio::select! {
                () = serving => {}
                () = stop.cancelled() => {}
            }
        });
    }
}

/// Serves the kubelet API.
pub(super) async fn serve(
    listener: TcpListener,
    tls: impl Fn() -> tls::Server,
    server: Arc<Server>,
    stop: CancellationToken,
) {
    accept(listener, &stop, |socket| {
        let (tls, server) = (tls(), server.clone());
        async move {
            let stream = match tls.accept(socket).await {
                Ok(stream) => stream,
                Err(rejected) => {
                    tracing::debug!(%rejected, "TLS handshake error");
                    return;
                }
            };
            let client_chain = Arc::new(tls::Server::peer_chain(&stream));
            let first = tls::FirstRequest::default();
            let requests = first.clone();
            let service = service_fn(move |request: Request<Incoming>| {
                requests.arrived();
                let (server, client_chain) = (server.clone(), client_chain.clone());
                async move {
                    // hyper drops the body of a response to HEAD only in HTTP/1.
                    let is_head =
                        request.method() == Method::HEAD && request.version() == Version::HTTP_2;
                    let line = format!("{} {:.500}", request.method(), request.uri().path());
                    let reply = pin!(server.handle(request, &client_chain));
                    let reply = faults::catch_async(Unit::Request, line, reply).await;
                    let mut response = reply.unwrap_or_else(|_| {
                        Reply::internal("the request caused a panic; see the kubelet's log").into()
                    });
                    if is_head {
                        *response.body_mut() = Body::default();
                    }
                    Ok::<_, Infallible>(response)
                }
            });
            let builder = serving::server::builder();
            let io = TokioIo::new(stream);
            let served = tokio::select! {
                served = builder.serve_connection_with_upgrades(io, service) => served,
                () = first.overdue(HEADER_READ_TIMEOUT) => Ok(()),
            };
            if let Err(error) = served {
                tracing::debug!(%error, "failed to serve connection");
            }
        }
    })
    .await;
}

/// Serves `/healthz` over plain HTTP.
pub(crate) async fn health(listener: TcpListener, stop: CancellationToken) {
    let handle = |request: Parts, _| {
        std::future::ready(match request.uri.path().starts_with("/healthz") {
            true => text(StatusCode::OK, super::ping()),
            false => not_found(),
        })
    };
    stop.run_until_cancelled(Port::from(listener).serve(None, handle))
        .await;
}
