//! A KMS v2 plugin on a Unix socket, whose "encryption" reverses the bytes.

use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use http::{HeaderMap, Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use parking_lot::Mutex;
use prost::Message;
use tokio::net::UnixListener;

/// The first three fields of every message of the protocol are strings or bytes.
#[derive(Message)]
struct Fields {
    #[prost(bytes = "vec", tag = "1")]
    first: Vec<u8>,
    #[prost(string, tag = "2")]
    second: String,
    #[prost(string, tag = "3")]
    third: String,
}

#[derive(Default)]
struct State {
    /// `None` while the plugin fails.
    key_id: Option<&'static str>,
    encrypt_calls: usize,
    failed_decrypt_calls: usize,
}

#[derive(Clone)]
pub(super) struct Plugin(Arc<Mutex<State>>);

impl Plugin {
    /// Serves until the test's runtime ends.
    pub(super) fn start(socket: &Path) -> Self {
        let plugin = Self(Arc::default());
        plugin.recover_with_key("first");
        let (listener, serving) = (UnixListener::bind(socket).unwrap(), plugin.clone());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let plugin = serving.clone();
                let service = service_fn(move |request: Request<Incoming>| {
                    let plugin = plugin.clone();
                    async move {
                        let (parts, body) = request.into_parts();
                        let body = body.collect().await.unwrap().to_bytes();
                        let (status, frame) = plugin.call(parts.uri.path(), &body);
                        let mut trailers = HeaderMap::new();
                        trailers.insert("grpc-status", status.into());
                        let body = Full::new(frame).with_trailers(async { Some(Ok(trailers)) });
                        let response =
                            Response::builder().header("content-type", "application/grpc");
                        Ok::<_, Infallible>(response.body(body).unwrap())
                    }
                });
                let server = http2::Builder::new(TokioExecutor::new());
                tokio::spawn(server.serve_connection(TokioIo::new(stream), service));
            }
        });
        plugin
    }

    /// Makes all calls fail, and returns a function that counts the failed calls of Decrypt.
    pub(super) fn fail(&self) -> impl Fn() -> usize {
        self.0.lock().key_id = None;
        || self.0.lock().failed_decrypt_calls
    }

    pub(super) fn recover_with_key(&self, key_id: &'static str) {
        self.0.lock().key_id = Some(key_id);
    }

    pub(super) fn encrypt_calls(&self) -> usize {
        self.0.lock().encrypt_calls
    }

    /// Returns the gRPC status and the response's frame.
    fn call(&self, path: &str, frame: &[u8]) -> (u16, Bytes) {
        let method = path.strip_prefix("/v2.KeyManagementService/").unwrap();
        let mut state = self.0.lock();
        let Some(key_id) = state.key_id else {
            state.failed_decrypt_calls += usize::from(method == "Decrypt");
            return (tonic::Code::Unavailable as u16, Bytes::new());
        };
        let mut reversed = Fields::decode(&frame[5..]).unwrap().first;
        reversed.reverse();
        state.encrypt_calls += usize::from(method == "Encrypt");
        let (first, second, third) = match method {
            "Status" => (b"v2".to_vec(), "ok", key_id),
            "Encrypt" => (reversed, key_id, ""),
            _ => (reversed, "", ""),
        };
        let response = Fields {
            first,
            second: second.to_owned(),
            third: third.to_owned(),
        };
        let length = u32::try_from(response.encoded_len()).unwrap().to_be_bytes();
        (
            0,
            [&[0][..], &length, &response.encode_to_vec()]
                .concat()
                .into(),
        )
    }
}
