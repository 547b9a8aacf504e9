//! The gRPC client: its settings, its login, and unary and server-streaming calls.
//!
//! Every call and stream goes through [`failover`], which picks the endpoint, retries and logs in again. Each failed
//! attempt of a unary call logs one warning to stderr, as etcd's own client does.

use std::io::{self, Write};
use std::time::Duration;

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use dial::{Connection, Target};
use http::header::{AUTHORIZATION, HOST};
use http::{HeaderValue, Request, Response, Uri};
use http_body_util::{BodyExt as _, Full};
use prost::Message;
use tokio::time::Instant;
use tonic::metadata::AsciiMetadataValue;
use tonic::{Status, Streaming};

pub(crate) use self::doubt::Doubt;
use self::failover::{Call, Policy, Retry};
pub(crate) use self::method::Method;
use self::transport::Transport;
use crate::globals::Globals;
use crate::io::Clock;

mod doubt;
mod endpoints;
mod failover;
pub(crate) mod keep_alive;
pub(crate) mod method;
pub(crate) mod queue;
pub(crate) mod status;
mod transport;
pub(crate) mod watch;

pub(crate) type HttpRequest = Request<Full<Bytes>>;

/// The request that GETs a path.
pub(crate) fn get(path: &'static str) -> HttpRequest {
    let mut request = HttpRequest::default();
    *request.uri_mut() = Uri::from_static(path);
    request
}

/// A client of one cluster. A clone starts with the same connection and token, and fails over by itself.
#[derive(Clone)]
pub(crate) struct Client {
    globals: Globals,
    clock: Clock,
    live: Option<Connection>,
    /// Whether the member behind `live` was probed before a write.
    is_probed: bool,
    /// The endpoint that failed last, which is dialled after the others.
    failed: Option<Target>,
    token: Option<AsciiMetadataValue>,
    /// Whether the server rejected `token`.
    needs_login: bool,
    /// The `logger` of warning lines.
    pub(crate) logger: &'static str,
}

impl Client {
    pub(crate) fn new(globals: Globals, clock: Clock) -> Self {
        let token = globals.token.as_ref().and_then(|t| t.parse().ok());
        Self {
            globals,
            clock,
            live: None,
            is_probed: false,
            failed: None,
            token,
            needs_login: false,
            logger: "etcd-client",
        }
    }

    /// Returns a client with the same settings for a single endpoint.
    pub(crate) fn at(&self, endpoint: &str) -> Self {
        let mut client = self.independent();
        client.globals.endpoints = vec![endpoint.to_owned()];
        client
    }

    /// Returns a copy of the client with its own connection.
    pub(crate) fn independent(&self) -> Self {
        Self {
            live: None,
            is_probed: false,
            failed: None,
            ..self.clone()
        }
    }

    /// Makes the first call log in. Otherwise a server would take the name in the client's certificate.
    pub(crate) fn with_login(self) -> Self {
        Self {
            needs_login: true,
            ..self
        }
    }

    /// The token of the last login.
    pub(crate) fn token(&self) -> Option<&str> {
        self.token.as_ref()?.to_str().ok()
    }

    /// Reads `/metrics` from the member that answered the last call.
    pub(crate) async fn metrics(&self) -> anyhow::Result<String> {
        let live = self.live.as_ref().context("no member is connected")?;
        let response = self.exchange(&live.target, get("/metrics")).await?;
        Ok(String::from_utf8_lossy(response.body()).into_owned())
    }

    /// Sends an HTTP request to one endpoint, with the user's password for the v2 API.
    pub(crate) async fn http(
        &self,
        endpoint: &str,
        request: HttpRequest,
    ) -> anyhow::Result<Response<Bytes>> {
        self.exchange(&endpoints::target(endpoint), request).await
    }

    async fn exchange(
        &self,
        target: &Target,
        mut request: HttpRequest,
    ) -> anyhow::Result<Response<Bytes>> {
        let host = match target {
            Target::Tcp(address) => address.as_str(),
            Target::Unix(_) => "localhost",
        };
        request
            .headers_mut()
            .insert(HOST, HeaderValue::from_str(host)?);
        let is_v2 = request.uri().path().starts_with("/v2/");
        if let Some(login) = self.credentials().filter(|_| is_v2) {
            let pair = STANDARD.encode(format!("{}:{}", login.name, login.password));
            let basic = HeaderValue::from_str(&format!("Basic {pair}"))?;
            request.headers_mut().insert(AUTHORIZATION, basic);
        }
        let stream = target.stream(self.globals.tls.as_ref()).await?;
        let (head, body) = dial::http::send(stream, request).await?.into_parts();
        Ok(Response::from_parts(head, body.collect().await?.to_bytes()))
    }

    /// Fetches a token if a user is named; a server without authentication needs none.
    pub(crate) async fn log_in(&mut self, stderr: &mut (dyn Write + Send)) -> Result<(), Status> {
        let Some(request) = self.credentials() else {
            return Ok(());
        };
        let timeout = Some(self.globals.dial_timeout);
        let reply = self.unary(&method::AUTHENTICATE, request, timeout, stderr);
        let reply = reply.await;
        self.accept_login(reply)
    }

    /// One unary call, retried as far as its method allows. Without `timeout` it waits for a server for ever.
    pub(crate) async fn unary<Q, R>(
        &mut self,
        method: &Method<Q, R>,
        request: Q,
        timeout: Option<Duration>,
        stderr: &mut (dyn Write + Send),
    ) -> Result<R, Status>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        let policy = Policy::of(method, timeout.map(|t| Instant::now() + t));
        self.run(&mut Unary(method, request), policy, stderr).await
    }

    /// One unary call of a long-running command, retried until a member responds. The caller ensures that the request
    /// may take effect more than once.
    pub(crate) async fn unary_with_retry<Q, R>(
        &mut self,
        method: &Method<Q, R>,
        request: Q,
        stderr: &mut (dyn Write + Send),
    ) -> Result<R, Status>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        let policy = Policy {
            retry: Retry::Forever,
            ..Policy::of(method, None)
        };
        self.run(&mut Unary(method, request), policy, stderr).await
    }

    /// Opens a stream of replies to one request; failures are not logged, as in etcd's own client.
    pub(crate) async fn server_stream<Q, R>(
        &mut self,
        method: &Method<Q, R>,
        request: Q,
        deadline: Option<Instant>,
    ) -> Result<Streaming<R>, Status>
    where
        Q: Message + Clone + 'static,
        R: Message + Default + 'static,
    {
        let mut call = ServerStream(method, request);
        let policy = Policy::of(method, deadline);
        self.run(&mut call, policy, &mut io::sink()).await
    }
}

struct Unary<'a, Q, R>(&'a Method<Q, R>, Q);

impl<Q, R> Call for Unary<'_, Q, R>
where
    Q: Message + Clone + 'static,
    R: Message + Default + 'static,
{
    type Output = R;

    async fn attempt(&mut self, transport: Transport) -> Result<R, Status> {
        transport.unary(self.0, self.1.clone()).await
    }
}

struct ServerStream<'a, Q, R>(&'a Method<Q, R>, Q);

impl<Q, R> Call for ServerStream<'_, Q, R>
where
    Q: Message + Clone + 'static,
    R: Message + Default + 'static,
{
    type Output = Streaming<R>;

    async fn attempt(&mut self, transport: Transport) -> Result<Streaming<R>, Status> {
        transport.server_stream(self.0, self.1.clone()).await
    }
}
