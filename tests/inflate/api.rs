//! A blocking HTTP client for the API server, as one user.

use std::time::Duration;

use bytes::Bytes;
use http::Method;
use http_body_util::Full;
use hyper::client::conn::http2::handshake;
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::Value;
use tokio::net::TcpStream;

use crate::trial::Fault;

pub(crate) const GRPC: &str = "application/grpc";

/// A response with its whole body.
pub(crate) struct Response {
    pub(crate) code: u16,
    pub(crate) warnings: usize,
    pub(crate) body: Vec<u8>,
}

impl Response {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// The start of the body.
    pub(crate) fn excerpt(&self) -> String {
        String::from_utf8_lossy(&self.body[..self.body.len().min(400)]).into_owned()
    }
}

pub(crate) struct Api {
    runtime: tokio::runtime::Runtime,
    http: reqwest::Client,
    url: String,
    token: String,
}

impl Api {
    pub(crate) fn new(url: &str, ca: &[u8], token: &str, limit: Duration) -> Self {
        // Only the first call installs it.
        drop(rustls::crypto::ring::default_provider().install_default());
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let http = reqwest::Client::builder()
            .tls_certs_only([reqwest::Certificate::from_pem(ca).unwrap()])
            .no_proxy()
            .pool_idle_timeout(Duration::from_secs(5))
            .timeout(limit);
        Self {
            runtime: runtime.enable_all().build().unwrap(),
            http: http.build().unwrap(),
            url: url.to_owned(),
            token: token.to_owned(),
        }
    }

    pub(crate) fn get(&self, path: &str) -> Result<Response, Fault> {
        self.send(Method::GET, path, "application/json", Vec::new())
    }

    /// The metadata of the objects of a collection.
    pub(crate) fn list(&self, path: &str) -> Result<Vec<Value>, Fault> {
        let accept = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";
        let mut list = self.send(Method::GET, path, accept, Vec::new())?.json();
        let items = list["items"].as_array_mut().into_iter().flatten();
        Ok(items.map(|item| item["metadata"].take()).collect())
    }

    pub(crate) fn post(&self, path: &str, body: &[u8]) -> Result<Response, Fault> {
        self.send(Method::POST, path, "application/json", body.to_vec())
    }

    pub(crate) fn apply(&self, path: &str, body: &[u8]) -> Result<Response, Fault> {
        let path = format!("{path}?fieldManager=applier&force=true");
        let media = "application/apply-patch+yaml";
        self.send(Method::PATCH, &path, media, body.to_vec())
    }

    pub(crate) fn merge(&self, path: &str, patch: &Value) -> Result<Response, Fault> {
        let media = "application/merge-patch+json";
        self.send(Method::PATCH, path, media, patch.to_string().into())
    }

    pub(crate) fn delete(&self, path: &str) -> Result<Response, Fault> {
        let path = format!("{path}?gracePeriodSeconds=0&propagationPolicy=Background");
        self.send(Method::DELETE, &path, "application/json", Vec::new())
    }

    /// `media` is the type of the body, or of the response if there is no body.
    pub(crate) fn send(
        &self,
        method: Method,
        path: &str,
        media: &str,
        body: Vec<u8>,
    ) -> Result<Response, Fault> {
        if media == GRPC {
            return Ok(self.runtime.block_on(self.call(path, body)));
        }
        let header = match body.is_empty() {
            true => "accept",
            false => "content-type",
        };
        let request = self.http.request(method, format!("{}{path}", self.url));
        let request = request.bearer_auth(&self.token).header(header, media);
        self.runtime.block_on(async {
            let response = request.body(body).send().await?;
            Ok(Response {
                code: response.status().as_u16(),
                warnings: response.headers().get_all("warning").iter().count(),
                body: response.bytes().await?.into(),
            })
        })
    }

    /// A gRPC call without TLS. Its refusal is in the headers, and becomes the body.
    async fn call(&self, path: &str, frames: Vec<u8>) -> Response {
        let socket = TcpStream::connect(self.url.trim_start_matches("http://"));
        let socket = TokioIo::new(socket.await.unwrap());
        let (mut sender, connection) = handshake(TokioExecutor::new(), socket).await.unwrap();
        tokio::spawn(connection);
        let request = http::Request::post(format!("{}{path}", self.url));
        let request = request.header("content-type", GRPC);
        let request = request.body(Full::new(Bytes::from(frames))).unwrap();
        let response = sender.send_request(request).await.unwrap();
        Response {
            code: response.status().as_u16(),
            warnings: 0,
            body: response.headers()["grpc-message"].as_bytes().into(),
        }
    }
}
