//! OCI distribution API client for one repository at one registry endpoint.
//!
//! (The `oci-client` crate panics on a host without trusted CAs, authenticates again before every request, and hides
//! why a registry rejected the credentials.)

use std::io::{self, Read};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use parking_lot::Mutex;
use proto::cri::AuthConfig;
use reqwest::header::{ACCEPT, AUTHORIZATION, HeaderMap, HeaderName, HeaderValue, RANGE};
use reqwest::{Certificate, Client, Response, StatusCode};
use tokio::sync::mpsc;
use webpki_root_certs::TLS_SERVER_ROOT_CERTS;

use super::access::{Credentials, authorize};
use super::hosts::Endpoint;
use crate::image::Error;
use crate::image::digest::Digest;
use crate::image::manifest::Descriptor;
use crate::image::reference::{Reference, Version};

/// How long a registry may be silent.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// The largest manifest or configuration, as containerd has it.
const DOCUMENT: usize = 8 << 20;
/// How often in a row a connection may break without having brought anything.
const MAX_RETRIES: usize = 4;
const MANIFESTS: &str = "application/vnd.docker.distribution.manifest.v2+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, \
    application/vnd.oci.image.manifest.v1+json, application/vnd.oci.image.index.v1+json, */*";

/// A client for one repository at one registry endpoint.
pub(super) struct Remote {
    client: Client,
    /// `https://host/v2/repository`
    url: String,
    repository: String,
    /// The registry that this one stands for.
    stands_for: Option<String>,
    login: Credentials,
    /// What let us in last.
    authorization: Mutex<Option<String>>,
}

impl Remote {
    /// Tries the endpoints in order until one has the manifest or index of this reference.
    pub(super) async fn resolve(
        reference: &Reference,
        endpoints: &[Endpoint],
        auth: &AuthConfig,
    ) -> Result<(Self, Bytes), Error> {
        let mut worst: Option<Error> = None;
        for endpoint in endpoints {
            if !endpoint.resolves && matches!(reference.version, Version::Tag(_)) {
                continue;
            }
            let asked = async {
                let remote = Self::new(reference, endpoint, auth)?;
                let document = match &reference.version {
                    Version::Tag(tag) => remote.document(&format!("manifests/{tag}")).await,
                    Version::Digest(digest) => remote.manifest(digest).await,
                };
                Ok((remote, document?))
            };
            match asked.await {
                Ok(found) => return Ok(found),
                Err(error) => {
                    tracing::debug!(url = endpoint.url, %error, "failed to fetch manifest from registry endpoint");
                    // A refusal says more than an absence, and that more than silence.
                    if worst
                        .as_ref()
                        .is_none_or(|worst| weight(&error) > weight(worst))
                    {
                        worst = Some(error);
                    }
                }
            }
        }
        Err(match worst {
            Some(Error::Missing(_)) => Error::Missing(reference.to_string()),
            Some(error) => error,
            None => Error::Registry("no resolve endpoints available".to_owned()),
        })
    }

    fn new(reference: &Reference, endpoint: &Endpoint, auth: &AuthConfig) -> Result<Self, Error> {
        Ok(Self {
            client: client(endpoint)?,
            url: format!("{}/{}", endpoint.url, reference.repository),
            repository: reference.repository.clone(),
            stands_for: endpoint.mirror.then(|| reference.host.clone()),
            login: Credentials::of(auth, &endpoint.host)?,
            authorization: Mutex::default(),
        })
    }

    /// The manifest with this digest.
    pub(super) async fn manifest(&self, digest: &Digest) -> Result<Bytes, Error> {
        let bytes = self.document(&format!("manifests/{digest}")).await?;
        Error::compare(&Digest::of(&bytes), digest)?;
        Ok(bytes)
    }

    /// A small blob, whole.
    pub(super) async fn blob(&self, descriptor: &Descriptor) -> Result<Vec<u8>, Error> {
        let bytes = self
            .document(&format!("blobs/{}", descriptor.digest))
            .await?;
        Error::compare(&Digest::of(&bytes), &descriptor.digest)?;
        Ok(bytes.into())
    }

    async fn document(&self, path: &str) -> Result<Bytes, Error> {
        let mut response = self.get(path, 0).await?;
        let mut bytes = Vec::new();
        while let Some(piece) = response.chunk().await.map_err(|error| silent(&error))? {
            if bytes.len() + piece.len() > DOCUMENT {
                return Err(Error::Unusable(format!(
                    "{path} exceeds the size limit for manifests and configs"
                )));
            }
            bytes.extend_from_slice(&piece);
        }
        Ok(bytes.into())
    }

    /// Sends a GET for a path of the repository, from an offset, and authenticates if challenged.
    async fn get(&self, path: &str, from: u64) -> Result<Response, Error> {
        let mut believed = false;
        loop {
            let mut request = self.client.get(format!("{}/{path}", self.url));
            if let Some(registry) = &self.stands_for {
                request = request.query(&[("ns", registry)]);
            }
            if path.starts_with("manifests/") {
                request = request.header(ACCEPT, MANIFESTS);
            }
            if from > 0 {
                request = request.header(RANGE, format!("bytes={from}-"));
            }
            if let Some(authorization) = self.authorization.lock().clone() {
                request = request.header(AUTHORIZATION, authorization);
            }
            let response = request.send().await.map_err(|error| silent(&error))?;
            match response.status() {
                StatusCode::UNAUTHORIZED if !believed => {
                    believed = true;
                    let refusal = response.headers();
                    let new = authorize(&self.client, refusal, &self.login, &self.repository);
                    let new = new.await?;
                    *self.authorization.lock() = Some(new);
                }
                status if status.is_success() => return Ok(response),
                _ => return Err(unexpected(response).await),
            }
        }
    }

    /// Streams a blob in chunks to the unpacker, which verifies it. Stops early if the unpacker stops reading.
    pub(super) async fn send(
        &self,
        descriptor: &Descriptor,
        sender: mpsc::Sender<Option<Bytes>>,
    ) -> Result<(), Error> {
        let mut sent = 0;
        let mut tries = 0;
        loop {
            let before = sent;
            match self.send_from(descriptor, &mut sent, &sender).await {
                Ok(()) => break,
                Err(_) if sender.is_closed() => return Ok(()),
                Err(error) => {
                    tries = if sent > before { 0 } else { tries + 1 };
                    if tries == MAX_RETRIES || !matches!(error, Error::Silent(_)) {
                        return Err(error);
                    }
                    tracing::debug!(digest = %descriptor.digest, sent, %error, "layer download interrupted, resuming");
                    if tries > 0 {
                        tokio::time::sleep(Duration::from_millis(100 << (2 * tries))).await;
                    }
                }
            }
        }
        // Whoever reads knows by this that nothing is missing.
        let _ = sender.send(None).await;
        Ok(())
    }

    async fn send_from(
        &self,
        descriptor: &Descriptor,
        sent: &mut u64,
        sender: &mpsc::Sender<Option<Bytes>>,
    ) -> Result<(), Error> {
        let response = self
            .get(&format!("blobs/{}", descriptor.digest), *sent)
            .await?;
        // Not all can begin in the middle.
        let mut skip = match response.status() {
            StatusCode::PARTIAL_CONTENT => 0,
            _ => *sent,
        };
        let mut stream = response.bytes_stream();
        while let Some(piece) = stream.next().await {
            let mut piece = piece.map_err(|error| silent(&error))?;
            let known = skip.min(piece.len() as u64);
            skip -= known;
            let piece = piece.split_off(known as usize);
            if piece.is_empty() {
                continue;
            }
            let length = piece.len() as u64;
            if sender.send(Some(piece)).await.is_err() {
                return Err(Error::Silent("layer unpacker stopped reading".to_owned()));
            }
            *sent += length;
        }
        Ok(())
    }
}

/// The other end of [`Remote::send`], for code that blocks.
pub(super) struct Pieces {
    receiver: mpsc::Receiver<Option<Bytes>>,
    current: Bytes,
    ended: bool,
}

impl Pieces {
    pub(super) fn new(receiver: mpsc::Receiver<Option<Bytes>>) -> Self {
        Self {
            receiver,
            current: Bytes::new(),
            ended: false,
        }
    }
}

impl Read for Pieces {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty() && !self.ended {
            match self.receiver.blocking_recv() {
                Some(Some(piece)) => self.current = piece,
                Some(None) => self.ended = true,
                None => {
                    let why = "image pull was aborted";
                    return Err(io::Error::new(io::ErrorKind::UnexpectedEof, why));
                }
            }
        }
        let n = buffer.len().min(self.current.len());
        buffer[..n].copy_from_slice(&self.current.split_to(n));
        Ok(n)
    }
}

fn client(endpoint: &Endpoint) -> Result<Client, Error> {
    // Whoever has set another provider knows why.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let mut authorities = Vec::new();
    for path in &endpoint.authorities {
        let bytes = std::fs::read(path).map_err(Error::io("read", path))?;
        authorities.extend(Certificate::from_pem_bundle(&bytes).map_err(|error| silent(&error))?);
    }
    let mut headers = HeaderMap::new();
    for (name, value) in &endpoint.headers {
        let wrong = || Error::Unusable(format!("invalid HTTP header {name:?}"));
        let name = HeaderName::try_from(name).map_err(|_| wrong())?;
        headers.append(name, HeaderValue::try_from(value).map_err(|_| wrong())?);
    }
    let builder = || {
        Client::builder()
            .danger_accept_invalid_certs(endpoint.skip_verify)
            .default_headers(headers.clone())
            .read_timeout(IDLE_TIMEOUT)
            .connect_timeout(CONNECT_TIMEOUT)
            .user_agent(concat!("pintle/", env!("CARGO_PKG_VERSION")))
    };
    let usual = builder().tls_certs_merge(authorities.clone()).build();
    // A bare machine trusts no authority, and then there is no client, not even one without TLS. Those that
    // browsers trust will do.
    usual
        .or_else(|_| {
            let known = TLS_SERVER_ROOT_CERTS
                .iter()
                .map(|root| Certificate::from_der(root));
            authorities.extend(known.filter_map(Result::ok));
            builder().tls_certs_only(authorities).build()
        })
        .map_err(|error| silent(&error))
}

/// Converts an unexpected response to an error, including the message in the registry's error format.
pub(super) async fn unexpected(response: Response) -> Error {
    let (status, url) = (response.status(), response.url().clone());
    match status {
        StatusCode::NOT_FOUND => return Error::Missing(url.to_string()),
        StatusCode::UNAUTHORIZED => return Error::Denied,
        _ => {}
    }
    let body: serde_json::Value = response.json().await.unwrap_or_default();
    let message = body
        .pointer("/errors/0/message")
        .and_then(|message| message.as_str());
    let message = message
        .map(|message| format!(": {message}"))
        .unwrap_or_default();
    let text = format!("unexpected status from GET request to {url}: {status}{message}");
    if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
        Error::Silent(text)
    } else {
        Error::Registry(text)
    }
}

/// Converts a failed request to an error, including its causes, which name the actual problem.
pub(super) fn silent(error: &reqwest::Error) -> Error {
    let mut text = format!("failed to do request: {error}");
    let mut source = std::error::Error::source(error);
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }
    Error::Silent(text)
}

fn weight(error: &Error) -> u8 {
    match error {
        Error::Silent(_) => 0,
        Error::Missing(_) => 1,
        _ => 2,
    }
}
