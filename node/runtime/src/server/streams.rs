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
    promises: Mutex<BTreeMap<String, (Instant, StreamRequest)>>,
}

impl Runtime {
    pub(super) fn exec_address(&self, request: ExecRequest) -> Result<String, Error> {
        self.running(&request.container_id)?;
        if request.tty && request.stderr {
            return Err(Error::invalid("tty and stderr cannot both be true"));
        }
        if !request.stdin && !request.stdout && !request.stderr {
            let text = "one of stdin, stdout, or stderr must be set";
            return Err(Error::invalid(text));
        }
        self.streams.promise("exec", StreamRequest::Exec(request))
    }

    pub(super) fn attach_address(&self, request: AttachRequest) -> Result<String, Error> {
        self.running(&request.container_id)?;
        self.streams
            .promise("attach", StreamRequest::Attach(request))
    }

    pub(super) fn forward_address(&self, request: PortForwardRequest) -> Result<String, Error> {
        if !self.pod(&request.pod_sandbox_id)?.record.lock().ready {
            return Err(Error::failed("sandbox container is not running"));
        }
        self.streams
            .promise("portforward", StreamRequest::Forward(request))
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

    fn answer(self: &Arc<Self>, request: Request<Incoming>) -> Response<Full<Bytes>> {
        let token = request.uri().path().rsplit('/').next().unwrap_or_default();
        let Some(promise) = self.streams.take(token) else {
            let mut response = Response::new(Full::from("404 page not found\n"));
            *response.status_mut() = StatusCode::NOT_FOUND;
            return response;
        };
        let (mut parts, _) = request.into_parts();
        let runtime = self.clone();
        let taken = match promise {
            StreamRequest::Exec(wanted) => {
                let streams = Wanted {
                    stdin: wanted.stdin,
                    stdout: wanted.stdout,
                    stderr: wanted.stderr,
                    tty: wanted.tty,
                };
                let taken = streams::server::exec(&mut parts, streams);
                taken.map(|(response, session)| {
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
                let taken = streams::server::exec(&mut parts, streams);
                taken.map(|(response, session)| {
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
                let taken = streams::server::forward(&mut parts, &ports);
                taken.map(|(response, forwards)| {
                    let pod = wanted.pod_sandbox_id;
                    tokio::spawn(
                        async move { runtime.forward_session(&pod, forwards.await?).await },
                    );
                    response
                })
            }
        };
        taken.unwrap_or_else(streams::Refused::response)
    }
}

impl Streams {
    fn promise(&self, kind: &str, promise: StreamRequest) -> Result<String, Error> {
        let Some(address) = self.address.get() else {
            return Err(Error::failed("streaming server is not running"));
        };
        let token = super::new_id();
        let mut promises = self.promises.lock();
        promises.retain(|_, (made, _)| made.elapsed() < URL_TTL);
        if promises.len() >= PENDING_MAX {
            return Err(Error::failed(
                "maximum number of in-flight requests exceeded",
            ));
        }
        promises.insert(token.clone(), (Instant::now(), promise));
        Ok(format!("http://{address}/{kind}/{token}"))
    }

    fn take(&self, token: &str) -> Option<StreamRequest> {
        let (made, promise) = self.promises.lock().remove(token)?;
        (made.elapsed() < URL_TTL).then_some(promise)
    }
}

async fn serve(runtime: Arc<Runtime>, connection: tokio::net::TcpStream) {
    // Nagle's algorithm delays interactive input.
    let _ = connection.set_nodelay(true);
    let service = hyper::service::service_fn(move |request| {
        let response = runtime.answer(request);
        async move { Ok::<_, Infallible>(response) }
    });
    let served = hyper::server::conn::http1::Builder::new()
        .serve_connection(TokioIo::new(connection), service)
        .with_upgrades()
        .await;
    if let Err(error) = served {
        tracing::debug!(%error, at = now(), "streaming connection failed");
    }
}
