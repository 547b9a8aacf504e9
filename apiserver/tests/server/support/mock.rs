//! An HTTPS server on loopback that stands in for a webhook, an OIDC issuer or a kubelet.

use std::sync::Arc;

use apiserver::serve::{self, Body, Handler};
use base64::Engine as _;
use bytes::Bytes;
use http::{Request, Response};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use serde_json::Value;
use tokio::sync::watch;

/// A running mock. It stops when it is dropped.
pub(crate) struct Mock {
    pub(crate) port: u16,
    /// Its self-signed certificate.
    pub(crate) ca_pem: String,
    _stop: watch::Sender<bool>,
    _directory: tempfile::TempDir,
}

struct Function<F>(F);

impl<F, R> Handler for Function<F>
where
    F: Fn(Request<Bytes>) -> R + Send + Sync + 'static,
    R: Future<Output = Response<Body>> + Send,
{
    async fn answer(self: Arc<Self>, request: Request<Incoming>) -> Response<Body> {
        let (parts, body) = request.into_parts();
        let body = body.collect().await.map(|body| body.to_bytes());
        self.0(Request::from_parts(parts, body.unwrap_or_default())).await
    }
}

impl Mock {
    /// Serves `handle` with a certificate for 127.0.0.1, localhost and `names`.
    pub(crate) async fn start<F, R>(names: &[&str], handle: F) -> Self
    where
        F: Fn(Request<Bytes>) -> R + Send + Sync + 'static,
        R: Future<Output = Response<Body>> + Send,
    {
        let directory = tempfile::tempdir().unwrap();
        let names = ["127.0.0.1", "localhost"].iter().chain(names);
        let names: Vec<String> = names.map(|name| (*name).to_owned()).collect();
        let result = rcgen::generate_simple_self_signed(names).unwrap();
        let settings = tls::Settings {
            cert: directory.path().join("tls.crt"),
            key: directory.path().join("tls.key"),
            ..tls::Settings::default()
        };
        std::fs::write(&settings.cert, result.cert.pem()).unwrap();
        std::fs::write(&settings.key, result.signing_key.serialize_pem()).unwrap();
        let listener = serve::bind(([127, 0, 0, 1], 0).into())
            .and_then(serve::listen)
            .unwrap();
        let port = listener.local_addr().unwrap().port();
        let (stop, stopped) = watch::channel(false);
        let tls = tls::Server::with_unverified_client_cert(&settings).unwrap();
        tokio::spawn(serve::serve(
            listener,
            Some(tls),
            Arc::new(Function(handle)),
            stopped,
        ));
        Self {
            port,
            ca_pem: result.cert.pem(),
            _stop: stop,
            _directory: directory,
        }
    }

    /// Serves a function from the path and JSON body of a request to the JSON body of a response.
    pub(crate) async fn json(
        handle: impl Fn(&str, Value) -> Value + Send + Sync + 'static,
    ) -> Self {
        Self::start(&[], move |request| {
            let body = serde_json::from_slice(request.body()).unwrap_or_default();
            let body = handle(request.uri().path(), body).to_string();
            std::future::ready(apiserver::response::bytes(200, "application/json", body))
        })
        .await
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("https://127.0.0.1:{}{path}", self.port)
    }

    /// The certificate as a `caBundle` field holds it.
    pub(crate) fn ca_bundle(&self) -> String {
        base64::engine::general_purpose::STANDARD.encode(&self.ca_pem)
    }
}
