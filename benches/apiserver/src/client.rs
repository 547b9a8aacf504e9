//! Minimal Kubernetes API client for the load generator: HTTP/2 over TLS, with undecoded response bodies.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use bytes::{Bytes, BytesMut};
use h2::RecvStream;
use h2::client::SendRequest;
use http::{Method, Request, header};
use tls::Client;
use tokio::net::TcpStream;

/// Receive windows, so wide that the server never waits for the generator to acknowledge bytes.
const STREAM_WINDOW: u32 = 64 << 20;
const CONNECTION_WINDOW: u32 = 256 << 20;

/// What is asked.
#[derive(Debug, Clone)]
pub struct Call {
    /// The verb.
    pub method: Method,
    /// Path and query.
    pub path: String,
    /// The body and its media type; none where there is nothing to say.
    pub body: Option<(&'static str, Bytes)>,
}

impl Call {
    /// A read.
    pub fn get(path: impl Into<String>) -> Self {
        Self {
            method: Method::GET,
            path: path.into(),
            body: None,
        }
    }

    /// A write of JSON.
    pub fn json(method: Method, path: impl Into<String>, body: impl Into<Bytes>) -> Self {
        Self {
            method,
            path: path.into(),
            body: Some(("application/json", body.into())),
        }
    }
}

/// What came back whole.
#[derive(Debug)]
pub struct Reply {
    /// The body.
    pub body: Bytes,
    /// From sending the request to the body's end.
    pub took: Duration,
}

/// One connection; clones share it.
#[derive(Debug, Clone)]
pub struct Connection {
    send: SendRequest<Bytes>,
    address: SocketAddr,
}

impl Connection {
    /// Connects and leaves a task behind that moves the frames.
    pub async fn open(address: SocketAddr, tls: &Client) -> anyhow::Result<Self> {
        let tcp = TcpStream::connect(address)
            .await
            .with_context(|| format!("cannot connect to {address}"))?;
        tcp.set_nodelay(true)?;
        let stream = tls
            .connect(&address.ip().to_string(), tcp)
            .await
            .context("TLS")?;
        let (send, connection) = h2::client::Builder::new()
            .initial_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .enable_push(false)
            .handshake(stream)
            .await?;
        // Ends with the last clone of `send`; its errors reach the streams themselves.
        tokio::spawn(connection);
        Ok(Self { send, address })
    }

    /// Asks and waits for the whole answer, which must be a success.
    pub async fn call(&mut self, call: &Call) -> anyhow::Result<Reply> {
        let began = Instant::now();
        let mut stream = self.open_stream(call).await?;
        let mut body = BytesMut::new();
        let mut only = None;
        while let Some(chunk) = stream.next().await? {
            match only.take() {
                None if body.is_empty() => only = Some(chunk),
                first => {
                    body.extend_from_slice(&first.unwrap_or_default());
                    body.extend_from_slice(&chunk);
                }
            }
        }
        Ok(Reply {
            body: only.unwrap_or_else(|| body.freeze()),
            took: began.elapsed(),
        })
    }

    /// Asks and leaves the answer's body, which must be a success's, to be read.
    pub async fn open_stream(&mut self, call: &Call) -> anyhow::Result<Stream> {
        poll_fn(|context| self.send.poll_ready(context)).await?;
        let mut request = Request::builder()
            .method(call.method.clone())
            .uri(format!("https://{}{}", self.address, call.path))
            .header(header::ACCEPT, "application/json")
            .header(header::USER_AGENT, "apiload");
        if let Some((media, _)) = &call.body {
            request = request.header(header::CONTENT_TYPE, *media);
        }
        let (response, mut send) = self
            .send
            .send_request(request.body(())?, call.body.is_none())?;
        if let Some((_, body)) = &call.body {
            send.send_data(body.clone(), true)?;
        }
        let response = response.await?;
        let status = response.status();
        let mut stream = Stream(response.into_body());
        if !status.is_success() {
            let text = stream.next().await?.unwrap_or_default();
            let text = String::from_utf8_lossy(&text).into_owned();
            bail!("{} {}: {status}: {text}", call.method, call.path);
        }
        Ok(stream)
    }
}

/// The body of one answer.
#[derive(Debug)]
pub struct Stream(RecvStream);

impl Stream {
    /// What came next; `None` at the end.
    pub async fn next(&mut self) -> anyhow::Result<Option<Bytes>> {
        let Some(chunk) = self.0.data().await else {
            return Ok(None);
        };
        let chunk = chunk?;
        self.0.flow_control().release_capacity(chunk.len())?;
        Ok(Some(chunk))
    }
}

/// Waits until the server at `address` says that it is ready.
///
/// # Errors
/// It has not within `limit`.
pub async fn ready(address: SocketAddr, tls: &Client, limit: Duration) -> anyhow::Result<()> {
    let began = Instant::now();
    loop {
        let asked = async {
            let mut connection = Connection::open(address, tls).await?;
            connection.call(&Call::get("/readyz")).await
        };
        let Err(error) = asked.await else {
            return Ok(());
        };
        ensure!(began.elapsed() < limit, "not ready: {error:#}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}
