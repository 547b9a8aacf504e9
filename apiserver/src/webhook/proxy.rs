//! The HTTP proxy through which a webhook or an OIDC issuer is reached: a kubeconfig's `proxy-url`, or `HTTPS_PROXY`.

use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use tokio::net::TcpStream;
use tower::ServiceExt as _;

use super::error::TunnelError;
use super::{ClientConfig, is_loopback};

/// `None` for one that cannot be used. Calls then fail, rather than go around it.
#[derive(Clone)]
pub(super) struct Proxy(Option<Intercept>);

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
            None if config.proxy_url.is_empty() => None,
            proxy => Some(Self(
                proxy.filter(|it| it.uri().scheme_str() == Some("http")),
            )),
        }
    }

    /// Opens a tunnel to a `host:port`.
    pub(super) async fn connect(&self, address: Uri) -> Result<TcpStream, TunnelError> {
        let proxy = self.0.as_ref().ok_or(TunnelError::Unsupported)?;
        let mut tunnel = Tunnel::new(proxy.uri().clone(), HttpConnector::new());
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        match tunnel.oneshot(address).await {
            Ok(stream) => Ok(stream.into_inner()),
            Err(error) => Err(TunnelError::Failed {
                proxy: proxy.uri().clone(),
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
        proxy.map(|proxy| {
            proxy
                .0
                .map_or("unusable".to_owned(), |it| it.uri().to_string())
        })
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
        for url in ["socks5://other.example", "https://other.example", "no url"] {
            let proxy = selected("https://issuer.example/", &config(url));
            assert_eq!(proxy.unwrap(), "unusable", "{url}");
        }
    }
}
