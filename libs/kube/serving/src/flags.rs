//! The flags of the HTTPS port that the controller manager and the scheduler have in common.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Args};
use gocompat::duration::parse_non_negative as duration;
use unenforced::{Rule, Warnings, accepted};

/// The flags of both components that have no effect.
#[rustfmt::skip]
const RULES: [Rule; 7] = [
    accepted("profiling", "/debug/pprof is not served").unless("false"),
    accepted("feature-gates emulated-version", "no feature can be switched on or off"),
    accepted("leader-elect-resource-lock", "the lock is a Lease").unless("leases"),
    accepted("permit-address-sharing permit-port-sharing", "the port is not shared").unless("false"),
    accepted("disable-http2-serving", "HTTP/1.1 and HTTP/2 are served").unless("false"),
    accepted("http2-max-streams-per-connection", "the limit is fixed").unless("0"),
    accepted("authentication-tolerate-lookup-failure", "a failed lookup of the client CAs is retried with the next request").unless("true"),
];

/// The flags of the HTTPS port for health checks and metrics.
#[derive(Clone, Debug, Args)]
#[command(about = None, long_about = None)]
pub struct ServingFlags {
    /// IP address of the HTTPS port for health checks and metrics
    #[arg(long, default_value = "0.0.0.0")]
    pub(crate) bind_address: IpAddr,
    /// HTTPS port for health checks and metrics; 0 disables it [default: 10257 for the controller manager, 10259 for the scheduler]
    #[arg(long)]
    pub(crate) secure_port: Option<u16>,
    /// PEM serving certificate, reloaded when it changes [default: self-signed]
    #[arg(long, requires = "tls_private_key_file")]
    pub(crate) tls_cert_file: Option<PathBuf>,
    /// PEM private key of --tls-cert-file
    #[arg(long, requires = "tls_cert_file")]
    pub(crate) tls_private_key_file: Option<PathBuf>,
    /// Directory that keeps the self-signed certificate [default: it is kept in memory]
    #[arg(long)]
    pub(crate) cert_dir: Option<PathBuf>,
    /// Minimum TLS version
    #[arg(long, value_parser = ["VersionTLS10", "VersionTLS11", "VersionTLS12", "VersionTLS13"])]
    pub(crate) tls_min_version: Option<String>,
    /// TLS 1.2 cipher suites to offer, comma-separated
    #[arg(long, value_delimiter = ',')]
    pub(crate) tls_cipher_suites: Vec<String>,

    /// Kubeconfig for checking bearer tokens by TokenReview [default: the in-cluster configuration, if any]
    #[arg(long)]
    pub(crate) authentication_kubeconfig: Option<PathBuf>,
    /// Do not read missing client CAs from the ConfigMap extension-apiserver-authentication
    #[arg(long, default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub(crate) authentication_skip_lookup: bool,
    /// Time for which TokenReviews are cached
    #[arg(long, default_value = "10s", value_parser = duration)]
    pub(crate) authentication_token_webhook_cache_ttl: Duration,
    /// CA bundle for verifying client certificates
    #[arg(long)]
    pub(crate) client_ca_file: Option<PathBuf>,
    /// CA bundle for verifying a front proxy, which names the user in request headers
    #[arg(long)]
    pub(crate) requestheader_client_ca_file: Option<PathBuf>,
    /// Common names that the front proxy's certificate may have [default: any]
    #[arg(long, value_delimiter = ',')]
    pub(crate) requestheader_allowed_names: Vec<String>,
    /// Headers in which the front proxy sends the user name
    #[arg(long, value_delimiter = ',', default_value = "x-remote-user")]
    pub(crate) requestheader_username_headers: Vec<String>,
    /// Headers in which the front proxy sends the user's UID
    #[arg(long, value_delimiter = ',')]
    pub(crate) requestheader_uid_headers: Vec<String>,
    /// Headers in which the front proxy sends the user's groups
    #[arg(long, value_delimiter = ',', default_value = "x-remote-group")]
    pub(crate) requestheader_group_headers: Vec<String>,
    /// Prefixes of the headers in which the front proxy sends extra attributes
    #[arg(long, value_delimiter = ',', default_value = "x-remote-extra-")]
    pub(crate) requestheader_extra_headers_prefix: Vec<String>,

    /// Kubeconfig for authorizing requests by SubjectAccessReview [default: the in-cluster configuration, if any]
    #[arg(long)]
    pub(crate) authorization_kubeconfig: Option<PathBuf>,
    /// Paths that need no authorization, comma-separated; a final * matches any suffix
    #[arg(long, value_delimiter = ',', default_value = "/healthz,/readyz,/livez")]
    pub(crate) authorization_always_allow_paths: Vec<String>,
    /// Time for which approvals are cached
    #[arg(long, default_value = "10s", value_parser = duration)]
    pub(crate) authorization_webhook_cache_authorized_ttl: Duration,
    /// Time for which denials are cached
    #[arg(long, default_value = "10s", value_parser = duration)]
    pub(crate) authorization_webhook_cache_unauthorized_ttl: Duration,
}

/// A component's own rules, with those of the flags that both have.
#[must_use]
pub fn rules(own: &[Rule]) -> Vec<Rule> {
    [
        own,
        &RULES,
        &unenforced::COMPONENT_FLAGS,
        &unenforced::CLIENT_FLAGS,
    ]
    .concat()
}

impl ServingFlags {
    /// Adds the warnings that depend on values and on other flags.
    pub fn check(&self, warnings: &mut Warnings) {
        if self.secure_port == Some(0) {
            return warnings.add_given(
                "bind-address tls-cert-file cert-dir client-ca-file requestheader-client-ca-file \
                 authentication-kubeconfig authorization-kubeconfig",
                "with --secure-port=0 health checks and metrics are not served",
            );
        }
        if let Some(old @ ("VersionTLS10" | "VersionTLS11")) = self.tls_min_version.as_deref() {
            warnings.add(
                format_args!("--tls-min-version={old}"),
                "the oldest version served is TLS 1.2",
            );
        }
        for name in &self.tls_cipher_suites {
            if tls::is_known_but_not_offered(name) {
                warnings.add(
                    format_args!("--tls-cipher-suites={name}"),
                    "this suite is never offered",
                );
            }
        }
        if self.requestheader_client_ca_file.is_none() {
            warnings.add_given(
                "requestheader-allowed-names requestheader-username-headers requestheader-uid-headers \
                 requestheader-group-headers requestheader-extra-headers-prefix",
                "without --requestheader-client-ca-file the API server's front proxy settings apply",
            );
        }
    }
}
