//! The HTTP proxy through which a webhook or an OIDC issuer is reached: a kubeconfig's `proxy-url`, or `HTTPS_PROXY`.

use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use tokio::net::TcpStream;
use tower::ServiceExt as _;

use super::{ClientConfig, is_loopback};

#[derive(Clone)]
pub(super) struct Proxy(Intercept);

/// The proxy was unreachable, or refused the tunnel. The prefix is Go's.
#[derive(Debug, thiserror::Error)]
#[error("proxyconnect tcp: {proxy}: {}", super::error::describe(.source.as_ref()))]
pub(super) struct TunnelError {
    proxy: Uri,
    source: tower::BoxError,
}

impl Proxy {
    /// Returns the proxy for a URL. `variable` reads the environment, which never applies to loopback or a Service.
    pub(super) fn select(
        target: &Uri,
        config: &ClientConfig,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Option<Self> {
        let either = |names: [&str; 2]| {
            let mut values = names.into_iter().filter_map(&variable);
            values.find(|value| !value.is_empty()).unwrap_or_default()
        };
        let matcher = match &*config.proxy_url {
            "" if config.is_service || is_loopback(target.host()?) => return None,
            "" => Matcher::builder()
                .https(either(["HTTPS_PROXY", "https_proxy"]))
                .no(either(["NO_PROXY", "no_proxy"])),
            url => Matcher::builder().all(url),
        };
        match matcher.build().intercept(target) {
            Some(proxy) if proxy.uri().scheme_str() == Some("http") => Some(Self(proxy)),
            None if config.proxy_url.is_empty() => None,
            _ => {
                let error = "only http:// proxies are supported";
                tracing::warn!(%target, error, "failed to use the proxy, connecting directly");
                None
            }
        }
    }

    /// Opens a tunnel to a `host:port`.
    pub(super) async fn connect(&self, address: Uri) -> Result<TcpStream, TunnelError> {
        let mut tunnel = Tunnel::new(self.0.uri().clone(), HttpConnector::new());
        if let Some(credentials) = self.0.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        match tunnel.oneshot(address).await {
            Ok(stream) => Ok(stream.into_inner()),
            Err(error) => Err(TunnelError {
                proxy: self.0.uri().clone(),
                source: error.into(),
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(target: &str, config: &ClientConfig) -> Option<String> {
        let variable = |name: &str| match name {
            "https_proxy" => Some("user:secret@proxy.example:3128".to_owned()),
            "NO_PROXY" => Some(".internal,10.0.0.0/8".to_owned()),
            _ => Some(String::new()),
        };
        let proxy = Proxy::select(&target.parse().unwrap(), config, variable);
        proxy.map(|proxy| proxy.0.uri().to_string())
    }

    #[test]
    fn the_environment_spares_loopback_services_and_no_proxy() {
        let config = ClientConfig::default();
        let proxy = selected("https://issuer.example/keys", &config);
        assert_eq!(proxy.unwrap(), "http://proxy.example:3128/");
        for host in [
            "localhost:1",
            "127.0.0.2",
            "[::1]",
            "a.internal",
            "10.1.2.3",
        ] {
            assert_eq!(selected(&format!("https://{host}/"), &config), None);
        }
        let service = ClientConfig {
            is_service: true,
            ..config
        };
        assert_eq!(selected("https://a.b.svc/", &service), None);
    }

    #[test]
    fn a_proxy_url_overrides_the_environment() {
        let config = |url: &str| ClientConfig {
            proxy_url: url.to_owned(),
            ..ClientConfig::default()
        };
        let proxy = selected("https://a.internal/", &config("http://other.example"));
        assert_eq!(proxy.unwrap(), "http://other.example/");
        let socks = config("socks5://other.example");
        assert_eq!(selected("https://issuer.example/", &socks), None);
    }
}
