//! A minimal HTTP/1.1 client over TLS that sends exactly the given bytes, even malformed ones.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use harness::DEADLINE;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::Value;

/// Shorter than the read timeout, because a flood ends with it if the server stops reading.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// A certificate and its key, PEM.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(crate) cert: String,
    pub(crate) key: String,
}

/// A server address with credentials.
#[derive(Clone)]
pub(crate) struct Client {
    config: Arc<ClientConfig>,
    address: String,
    /// Headers for every request.
    headers: Vec<String>,
}

/// One connection.
pub(crate) struct Wire {
    stream: StreamOwned<ClientConnection, TcpStream>,
    /// Buffered, unparsed bytes.
    rest: Vec<u8>,
}

/// An HTTP response.
#[derive(Debug, Default)]
pub(crate) struct Reply {
    pub(crate) code: u16,
    /// Names in lower case, and values.
    pub(crate) headers: Vec<(String, String)>,
    /// The body, with chunked encoding removed.
    pub(crate) body: Vec<u8>,
}

impl Client {
    /// A client that trusts the CA `ca`, with an optional client certificate.
    pub(crate) fn new(address: &str, ca: &str, identity: Option<&Identity>) -> Self {
        Self::with_protocol(address, ca, identity, b"http/1.1")
    }

    /// A client that negotiates another ALPN protocol, such as `h2`.
    pub(crate) fn with_protocol(
        address: &str,
        ca: &str,
        identity: Option<&Identity>,
        protocol: &[u8],
    ) -> Self {
        let mut roots = RootCertStore::empty();
        let ca = CertificateDer::from_pem_slice(ca.as_bytes()).unwrap();
        roots.add(ca).unwrap();
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots);
        let mut config = match identity {
            None => config.with_no_client_auth(),
            Some(identity) => {
                let chain = CertificateDer::pem_slice_iter(identity.cert.as_bytes());
                let chain = chain.map(Result::unwrap).collect();
                let key = PrivateKeyDer::from_pem_slice(identity.key.as_bytes()).unwrap();
                config.with_client_auth_cert(chain, key).unwrap()
            }
        };
        config.alpn_protocols = vec![protocol.to_vec()];
        Self {
            config: Arc::new(config),
            address: address.to_owned(),
            headers: Vec::new(),
        }
    }

    /// A copy with one more header: `Name: value`.
    pub(crate) fn with(&self, header: impl Into<String>) -> Self {
        let mut client = self.clone();
        client.headers.push(header.into());
        client
    }

    /// A copy with a bearer token.
    pub(crate) fn with_token(&self, token: &str) -> Self {
        self.with(format!("Authorization: Bearer {token}"))
    }

    /// Opens a connection. The first write does the TLS handshake, for which the server waits only ten seconds.
    pub(crate) fn connect(&self) -> io::Result<Wire> {
        let socket = TcpStream::connect(&self.address)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(DEADLINE))?;
        socket.set_write_timeout(Some(WRITE_TIMEOUT))?;
        let name = ServerName::try_from("127.0.0.1").unwrap();
        let connection = ClientConnection::new(self.config.clone(), name);
        let connection = connection.map_err(io::Error::other)?;
        Ok(Wire {
            stream: StreamOwned::new(connection, socket),
            rest: Vec::new(),
        })
    }

    /// The bytes of a request.
    pub(crate) fn request(&self, method: &str, path: &str, more: &[&str], body: &[u8]) -> Vec<u8> {
        let mut text = format!("{method} {path} HTTP/1.1\r\nHost: {}\r\n", self.address);
        for header in self
            .headers
            .iter()
            .map(String::as_str)
            .chain(more.iter().copied())
        {
            text += header;
            text += "\r\n";
        }
        if !body.is_empty() {
            text += &format!("Content-Length: {}\r\n", body.len());
        }
        text += "\r\n";
        let mut bytes = text.into_bytes();
        bytes.extend_from_slice(body);
        bytes
    }

    /// Sends one request on a connection of its own.
    pub(crate) fn send(&self, method: &str, path: &str, more: &[&str], body: &[u8]) -> Reply {
        let mut wire = self.connect().unwrap();
        wire.write(&self.request(method, path, more, body)).unwrap();
        wire.reply(method).unwrap()
    }

    pub(crate) fn get(&self, path: &str) -> Reply {
        self.send("GET", path, &[], b"")
    }

    /// A request with a JSON body.
    pub(crate) fn json(&self, method: &str, path: &str, body: &Value) -> Reply {
        let media = match method {
            "PATCH" => "Content-Type: application/merge-patch+json",
            _ => "Content-Type: application/json",
        };
        self.send(method, path, &[media], body.to_string().as_bytes())
    }

    /// Creates an object and returns the result. Panics on failure.
    pub(crate) fn make(&self, path: &str, object: &Value) -> Value {
        let reply = self.json("POST", path, object);
        assert!(
            matches!(reply.code, 200 | 201),
            "{path}: {reply:?} {}",
            reply.text()
        );
        reply.value()
    }
}

impl Wire {
    /// Sends bytes as they are.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes)?;
        self.stream.flush()
    }

    /// Sets the read timeout.
    pub(crate) fn wait_for(&self, limit: Duration) {
        self.stream.sock.set_read_timeout(Some(limit)).unwrap();
    }

    /// Reads into the buffer. Returns 0 at EOF.
    fn more(&mut self) -> io::Result<usize> {
        let mut chunk = [0; 16 * 1024];
        let length = match harness::uninterrupted(|| self.stream.read(&mut chunk)) {
            Ok(length) => length,
            // Some servers close without a TLS close_notify.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => 0,
            Err(error) => return Err(error),
        };
        self.rest.extend_from_slice(&chunk[..length]);
        Ok(length)
    }

    fn need(&mut self) -> io::Result<()> {
        match self.more()? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(()),
        }
    }

    fn line(&mut self) -> io::Result<String> {
        loop {
            if let Some(at) = self.rest.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.rest.drain(..=at).collect();
                return Ok(String::from_utf8_lossy(&line).trim_end().to_owned());
            }
            self.need()?;
        }
    }

    pub(crate) fn take(&mut self, length: usize) -> io::Result<Vec<u8>> {
        while self.rest.len() < length {
            self.need()?;
        }
        let rest = self.rest.split_off(length);
        Ok(std::mem::replace(&mut self.rest, rest))
    }

    /// The status and the headers of the next reply.
    pub(crate) fn head(&mut self) -> io::Result<Reply> {
        let line = self.line()?;
        let code = line.strip_prefix("HTTP/1.").and_then(|rest| rest.get(2..5));
        let code = code.and_then(|code| code.parse().ok());
        let code = code.ok_or_else(|| io::Error::other(format!("no status line: {line:?}")))?;
        let mut reply = Reply {
            code,
            ..Reply::default()
        };
        loop {
            let line = self.line()?;
            if line.is_empty() {
                return Ok(reply);
            }
            let (name, value) = line.split_once(':').unwrap_or((&line, ""));
            reply
                .headers
                .push((name.to_ascii_lowercase(), value.trim().to_owned()));
        }
    }

    /// The next chunk of a chunked body; empty at its end.
    pub(crate) fn chunk(&mut self) -> io::Result<Vec<u8>> {
        let line = self.line()?;
        let length = usize::from_str_radix(&line, 16).map_err(io::Error::other)?;
        let chunk = self.take(length)?;
        self.line()?;
        Ok(chunk)
    }

    /// Reads a complete response.
    pub(crate) fn reply(&mut self, method: &str) -> io::Result<Reply> {
        let mut reply = self.head()?;
        while matches!(reply.code, 100 | 102..200) {
            reply = self.head()?;
        }
        if method == "HEAD" || matches!(reply.code, 101 | 204 | 304) {
            return Ok(reply);
        }
        if reply.header("transfer-encoding") == "chunked" {
            loop {
                let chunk = self.chunk()?;
                if chunk.is_empty() {
                    return Ok(reply);
                }
                reply.body.extend_from_slice(&chunk);
            }
        }
        match reply.header("content-length").parse() {
            Ok(length) => reply.body = self.take(length)?,
            Err(_) => {
                while self.more()? > 0 {}
                reply.body = std::mem::take(&mut self.rest);
            }
        }
        Ok(reply)
    }
}

impl Reply {
    /// A header's value, empty without one.
    pub(crate) fn header(&self, name: &str) -> &str {
        let mut found = self.headers.iter().filter(|(known, _)| known == name);
        found.next().map_or("", |(_, value)| value)
    }

    /// The body as text.
    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// The body as JSON.
    pub(crate) fn value(&self) -> Value {
        serde_json::from_slice(&self.body)
            .unwrap_or_else(|error| panic!("{error}: {}", self.text()))
    }

    /// The message of a Status response.
    pub(crate) fn message(&self) -> String {
        self.value()["message"]
            .as_str()
            .unwrap_or_default()
            .to_owned()
    }
}
