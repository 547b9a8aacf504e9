//! Settings of the `--discovery-*` flags: the v3 discovery service and DNS SRV discovery.

use std::path::PathBuf;
use std::time::Duration;

use super::settings::Settings;

/// How the members of a new cluster find each other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Discovery {
    /// Through the v3 discovery service.
    Service(Box<Service>),
    /// Through DNS SRV records.
    Dns {
        /// `--discovery-srv`.
        domain: String,
        /// `--discovery-srv-name`.
        suffix: String,
    },
}

/// Connection settings of the etcd cluster that acts as discovery service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    /// `--discovery-token`, which identifies the cluster.
    pub token: String,
    /// `--discovery-endpoints`.
    pub endpoints: Vec<String>,
    /// The dial timeout.
    pub dial_timeout: Duration,
    /// The request timeout.
    pub request_timeout: Duration,
    /// Idle time before a keepalive ping.
    pub keepalive_time: Duration,
    /// The timeout of a keepalive ping.
    pub keepalive_timeout: Duration,
    /// The TLS settings, if TLS is used.
    pub tls: Option<tls::Settings>,
    /// Whether to skip verifying the server's certificate.
    pub skips_verification: bool,
    /// User name and password.
    pub login: Option<(String, String)>,
}

/// Reads the discovery flags; `None` for static bootstrap.
pub(super) fn of(settings: &Settings) -> Option<Discovery> {
    let text = |name| settings.text(name).to_owned();
    let domain = text("discovery-srv");
    if !domain.is_empty() {
        let suffix = text("discovery-srv-name");
        return Some(Discovery::Dns { domain, suffix });
    }
    let endpoints = settings.list("discovery-endpoints").to_vec();
    if endpoints.is_empty() {
        return None;
    }
    let nanos = |name| Duration::from_nanos(u64::try_from(settings.int(name)).unwrap_or(0));
    Some(Discovery::Service(Box::new(Service {
        token: text("discovery-token"),
        dial_timeout: nanos("discovery-dial-timeout"),
        request_timeout: nanos("discovery-request-timeout"),
        keepalive_time: nanos("discovery-keepalive-time"),
        keepalive_timeout: nanos("discovery-keepalive-timeout"),
        tls: tls(settings, &endpoints),
        skips_verification: settings.bool("discovery-insecure-skip-tls-verify"),
        login: login(text("discovery-user"), text("discovery-password")),
        endpoints,
    })))
}

/// The first endpoint's scheme decides whether TLS is used; without one, the flags do.
fn tls(settings: &Settings, endpoints: &[String]) -> Option<tls::Settings> {
    let path = |name| PathBuf::from(settings.text(name));
    let files = tls::Settings {
        cert: path("discovery-cert"),
        key: path("discovery-key"),
        trusted_ca: path("discovery-cacert"),
        ..tls::Settings::default()
    };
    let has_files = !files.is_empty() || !files.trusted_ca.as_os_str().is_empty();
    let is_requested = has_files || !settings.bool("discovery-insecure-transport");
    let first = endpoints.first().map_or("", String::as_str);
    let uses_tls = match first.split_once(':').map(|(scheme, _)| scheme) {
        Some("https" | "unixs") => true,
        Some("http") => false,
        _ => is_requested,
    };
    uses_tls.then_some(files)
}

/// Also accepts `user:password`.
fn login(user: String, password: String) -> Option<(String, String)> {
    match (user.is_empty(), password.is_empty()) {
        (true, _) => None,
        (false, false) => Some((user, password)),
        (false, true) => match user.split_once(':') {
            Some((user, password)) => Some((user.to_owned(), password.to_owned())),
            None => Some((user, String::new())),
        },
    }
}
