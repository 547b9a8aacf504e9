//! The CRI streaming server: `Exec`, `Attach` and `PortForward` return a URL, at which the client opens the streams over
//! SPDY or WebSocket.
//!
//! The server listens on loopback only. A URL contains an unguessable token, can be used once, and expires after a
//! minute.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use proto::cri::{AttachRequest, ExecRequest, PortForwardRequest};
use streams::server::Wanted;
use tokio::net::TcpListener;

use super::{Error, Runtime, now};

/// How long a streaming URL is valid.
const URL_TTL: Duration = Duration::from_secs(60);

/// The maximum number of unused streaming URLs.
const PENDING_MAX: usize = 1000;

/// The exec, attach or port-forward request that a streaming URL stands for.
#[derive(Clone, Debug)]
enum StreamRequest {
    Exec(ExecRequest),
    Attach(AttachRequest),
    Forward(PortForwardRequest),
}

/// The streaming server's address and pending requests.
#[derive(Debug, Default)]
pub(super) struct Streams {
    address: OnceLock<SocketAddr>,
    pending: Mutex<BTreeMap<String, (Instant, StreamRequest)>>,
}

impl Runtime {
    pub(super) fn exec_url(&self, request: ExecRequest) -> Result<String, Error> {
        self.running(&request.container_id)?;
        if request.tty && request.stderr {
            return Err(Error::invalid("tty and stderr cannot both be true"));
        }
        if !request.stdin && !request.stdout && !request.stderr {
            let text = "one of stdin, stdout, or stderr must be set";
            return Err(Error::invalid(text));
        }
        self.streams.register("exec", StreamRequest::Exec(request))
    }

    pub(super) fn attach_url(&self, request: AttachRequest) -> Result<String, Error> {
        self.running(&request.container_id)?;
        self.streams
            .register("attach", StreamRequest::Attach(request))
    }

    pub(super) fn port_forward_url(&self, request: PortForwardRequest) -> Result<String, Error> {
        if !self.pod(&request.pod_sandbox_id)?.record.lock().ready {
            return Err(Error::failed("sandbox container is not running"));
        }
        self.streams
            .register("portforward", StreamRequest::Forward(request))
    }

    /// Starts the streaming server.
    pub(crate) async fn serve_streams(self: &Arc<Self>) -> std::io::Result<()> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        self.streams.address.get_or_init(|| address);
        let runtime = Arc::downgrade(self);
        tokio::spawn(async move {
            loop {
                let (connection, _) =
                    osutil::open_files::accept("streams", || listener.accept()).await;
                let Some(runtime) = runtime.upgrade() else {
                    return;
                };
                tokio::spawn(serve(runtime, connection));
            }
        });
        Ok(())
    }

    fn handle(self: &Arc<Self>, request: Request<Incoming>) -> Response<Full<Bytes>> {
        let token = request.uri().path().rsplit('/').next().unwrap_or_default();
        let Some(stream_request) = self.streams.take(token) else {
            let mut response = Response::new(Full::from("404 page not found\n"));
            *response.status_mut() = StatusCode::NOT_FOUND;
            return response;
        };
        let (mut parts, _) = request.into_parts();
        let runtime = self.clone();
        let upgraded = match stream_request {
            StreamRequest::Exec(wanted) => {
                let streams = Wanted {
                    stdin: wanted.stdin,
                    stdout: wanted.stdout,
                    stderr: wanted.stderr,
                    tty: wanted.tty,
                };
                let upgraded = streams::server::exec(&mut parts, streams);
                upgraded.map(|(response, session)| {
                    tokio::spawn(async move { runtime.exec_session(wanted, session.await?).await });
                    response
                })
            }
            StreamRequest::Attach(wanted) => {
                let streams = Wanted {
                    stdin: wanted.stdin,
                    stdout: wanted.stdout,
                    stderr: wanted.stderr && !wanted.tty,
                    tty: wanted.tty,
                };
                let upgraded = streams::server::exec(&mut parts, streams);
                upgraded.map(|(response, session)| {
                    tokio::spawn(
                        async move { runtime.attach_session(wanted, session.await?).await },
                    );
                    response
                })
            }
            StreamRequest::Forward(wanted) => {
                let ports = wanted
                    .port
                    .iter()
                    .filter_map(|port| u16::try_from(*port).ok());
                let ports: Vec<u16> = ports.collect();
                let upgraded = streams::server::forward(&mut parts, &ports);
                upgraded.map(|(response, forwards)| {
                    let pod = wanted.pod_sandbox_id;
                    tokio::spawn(
                        async move { runtime.forward_session(&pod, forwards.await?).await },
                    );
                    response
                })
            }
        };
        upgraded.unwrap_or_else(streams::Refused::response)
    }
}

impl Streams {
    fn register(&self, kind: &str, stream_request: StreamRequest) -> Result<String, Error> {
        let Some(address) = self.address.get() else {
            return Err(Error::failed("streaming server is not running"));
        };
        let token = super::new_id();
        let mut pending = self.pending.lock();
        pending.retain(|_, (created_at, _)| created_at.elapsed() < URL_TTL);
        if pending.len() >= PENDING_MAX {
            return Err(Error::failed(
                "maximum number of in-flight requests exceeded",
            ));
        }
        pending.insert(token.clone(), (Instant::now(), stream_request));
        Ok(format!("http://{address}/{kind}/{token}"))
    }

    fn take(&self, token: &str) -> Option<StreamRequest> {
        let (created_at, stream_request) = self.pending.lock().remove(token)?;
        (created_at.elapsed() < URL_TTL).then_some(stream_request)
    }
}

async fn serve(runtime: Arc<Runtime>, connection: tokio::net::TcpStream) {
    // Nagle's algorithm delays interactive input.
    let _ = connection.set_nodelay(true);
    let service = hyper::service::service_fn(move |request| {
        let response = runtime.handle(request);
        async move { Ok::<_, Infallible>(response) }
    });
    let served = hyper::server::conn::http1::Builder::new()
        // The kubelet passes on as many as it accepts.
        .max_headers(4096)
        .max_buf_size(1 << 20)
        .serve_connection(TokioIo::new(connection), service)
        .with_upgrades()
        .await;
    if let Err(error) = served {
        tracing::debug!(%error, at = now(), "streaming connection failed");
    }
}
