//! The administrator's client of the API server, and accessors for the JSON that it returns.

use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use reqwest::{Certificate, Identity, Method, Response};
use serde_json::Value;

pub(crate) const JSON: &str = "application/json";
const TIMEOUT: Duration = Duration::from_secs(90);

pub(crate) struct Client {
    http: reqwest::Client,
    url: String,
}

impl Client {
    pub(crate) fn new(url: String, source: IpAddr, pki: &Path) -> anyhow::Result<Self> {
        // It fails only if a provider is installed already.
        drop(rustls::crypto::ring::default_provider().install_default());
        let read = |name| fs::read(pki.join(name));
        let http = reqwest::Client::builder()
            .tls_certs_only([Certificate::from_pem(&read("ca.crt")?)?])
            .identity(Identity::from_pem(
                &[read("admin.crt")?, read("admin.key")?].concat(),
            )?)
            .local_address(source)
            .no_proxy()
            .user_agent("clusterdiff")
            .build()?;
        Ok(Self { http, url })
    }

    /// The status code and body of the response. A null body is not sent.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        content_type: &str,
        body: &Value,
    ) -> anyhow::Result<(u16, String)> {
        let mut request = self.http.request(method, format!("{}{path}", self.url));
        if !body.is_null() {
            request = request
                .header("content-type", content_type)
                .body(body.to_string());
        }
        let response = request.timeout(TIMEOUT).send().await?;
        Ok((response.status().as_u16(), response.text().await?))
    }

    pub(crate) async fn get(&self, path: &str) -> anyhow::Result<(u16, String)> {
        self.send(Method::GET, path, JSON, &Value::Null).await
    }

    /// A request that must succeed. A patch is a strategic merge patch.
    pub(crate) async fn call(
        &self,
        method: Method,
        path: &str,
        body: &Value,
    ) -> anyhow::Result<Value> {
        let content_type = match method {
            Method::PATCH => "application/strategic-merge-patch+json",
            _ => JSON,
        };
        let (code, body) = self.send(method, path, content_type, body).await?;
        ensure!(code < 300, "{path}: {body}");
        Ok(serde_json::from_str(&body)?)
    }

    pub(crate) async fn watch(&self, path: &str, version: &str) -> anyhow::Result<Response> {
        let url = format!("{}{path}?watch=true&resourceVersion={version}", self.url);
        Ok(self.http.get(url).send().await?.error_for_status()?)
    }
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn name(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}
