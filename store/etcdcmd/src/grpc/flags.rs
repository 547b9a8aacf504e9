//! The flags of `etcd grpc-proxy start`, and their validation.

use std::path::PathBuf;
use std::time::Duration;

use tls::{Settings, Version};
use unenforced::Warnings;

use crate::error::StartError;
use crate::flags::{Members, duration, path};

/// Command-line flags of the gRPC proxy.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Flags {
    /// Address (`host:port`) on which the proxy accepts clients
    #[arg(long, global = true, default_value = "127.0.0.1:23790")]
    pub(super) listen_addr: String,
    #[command(flatten)]
    pub(super) members: Members,
    /// URL of a second listener that serves only metrics and health checks; none by default
    #[arg(long, global = true, default_value = "", hide_default_value = true)]
    pub(super) metrics_addr: String,
    /// How often to replace --endpoints by the client URLs in the member list; 0 never does
    #[arg(long, global = true, value_parser = duration, default_value = "0s")]
    pub(super) endpoints_auto_sync_interval: Duration,
    /// Interval of HTTP/2 pings from the proxy to members; 0 sends none
    #[arg(long, global = true, value_parser = duration, default_value = "0s")]
    pub(super) dial_keepalive_time: Duration,
    /// Drop the connection to a member that leaves a ping unacknowledged for this long
    #[arg(long, global = true, value_parser = duration, default_value = "20s")]
    pub(super) dial_keepalive_timeout: Duration,
    /// Also ping members while no request is open
    #[arg(long, global = true)]
    permit_without_stream: bool,
    /// Address at which clients reach this proxy, published in member lists and under --resolver-prefix
    #[arg(long, global = true, default_value = "127.0.0.1:23790")]
    pub(super) advertise_client_url: String,
    /// Key prefix under which proxies register and discover each other; give all of them the same one
    #[arg(long, global = true, default_value = "", hide_default_value = true)]
    pub(super) resolver_prefix: String,
    /// Lifetime in seconds of the lease on this proxy's registration; required with --resolver-prefix
    #[arg(long, global = true, default_value_t = 0)]
    pub(super) resolver_ttl: i64,
    /// Confine clients to the keys with this prefix, which is added to requests and stripped from responses
    #[arg(long, global = true, default_value = "", hide_default_value = true)]
    pub(super) namespace: String,
    /// Serve Go runtime profiles at /debug/pprof
    #[arg(long, global = true)]
    enable_pprof: bool,
    /// Directory that holds the certificates created by --auto-tls
    #[arg(long, global = true, default_value = "default.proxy")]
    pub(super) data_dir: PathBuf,
    /// Largest request, in bytes, that the proxy forwards to a member
    #[arg(long, global = true, default_value_t = 1536 * 1024)]
    max_send_bytes: i64,
    /// Largest response, in bytes, that the proxy accepts from a member
    #[arg(long, global = true, default_value_t = i64::from(i32::MAX))]
    max_recv_bytes: i64,
    /// Shortest interval at which a client may ping the proxy
    #[arg(long, global = true, value_parser = duration, default_value = "5s")]
    pub(super) grpc_keepalive_min_time: Duration,
    /// Interval of HTTP/2 pings from the proxy to clients; 0 sends none
    #[arg(long, global = true, value_parser = duration, default_value = "2h")]
    pub(super) grpc_keepalive_interval: Duration,
    /// Drop the connection of a client that leaves a ping unacknowledged for this long
    #[arg(long, global = true, value_parser = duration, default_value = "20s")]
    pub(super) grpc_keepalive_timeout: Duration,
    /// Client certificate (PEM) that the proxy presents to members
    #[arg(long, global = true, value_parser = path, default_value = "", hide_default_value = true)]
    cert: PathBuf,
    /// Private key (PEM) for --cert
    #[arg(long, global = true, value_parser = path, default_value = "", hide_default_value = true)]
    key: PathBuf,
    /// CA certificates (PEM) that must have signed the members' certificates
    #[arg(long, global = true, value_parser = path, default_value = "", hide_default_value = true)]
    pub(super) cacert: PathBuf,
    /// Accept any certificate from members. Insecure: it allows a man in the middle
    #[arg(long, global = true)]
    pub(super) insecure_skip_tls_verify: bool,
    /// Server certificate (PEM) that the proxy presents to clients
    #[arg(long, global = true, value_parser = path, default_value = "", hide_default_value = true)]
    cert_file: PathBuf,
    /// Private key (PEM) for --cert-file
    #[arg(long, global = true, value_parser = path, default_value = "", hide_default_value = true)]
    key_file: PathBuf,
    /// CA certificates (PEM) that must have signed the clients' certificates
    #[arg(long, global = true, value_parser = path, default_value = "", hide_default_value = true)]
    trusted_ca_file: PathBuf,
    /// TLS 1.2 cipher suites offered to clients, separated by commas; all supported ones by default
    #[arg(long, global = true, value_delimiter = ',')]
    listen_cipher_suites: Vec<String>,
    /// Serve clients over TLS with a self-signed certificate, created in --data-dir
    #[arg(long, global = true)]
    pub(super) auto_tls: bool,
    /// Reject clients whose certificate is on this revocation list (CRL)
    #[arg(long, global = true, value_parser = path, default_value = "", hide_default_value = true)]
    client_crl_file: PathBuf,
    /// Years until the certificate created by --auto-tls expires
    #[arg(long, global = true, default_value_t = 1)]
    pub(super) self_signed_cert_validity: u64,
    /// Oldest protocol version accepted from clients: TLS1.2 or TLS1.3
    #[arg(long, global = true, default_value = "TLS1.2")]
    tls_min_version: String,
    /// Newest protocol version accepted from clients: TLS1.2 or TLS1.3 (the default)
    #[arg(long, global = true, default_value = "", hide_default_value = true)]
    tls_max_version: String,
    /// Retry a serializable read on another member if its revision is older than one already returned
    #[arg(long, global = true)]
    pub(super) experimental_serializable_ordering: bool,
    /// Not supported: the proxy does not start if this is set
    #[arg(long, global = true, default_value = "", hide_default_value = true)]
    experimental_leasing_prefix: String,
    /// Not supported: the proxy does not start if this is set
    #[arg(long, global = true)]
    experimental_enable_grpc_logging: bool,
    /// Log debug messages too
    #[arg(long, global = true)]
    pub(crate) debug: bool,
    /// Limit on the HTTP/2 streams open at once on one client connection
    #[arg(long, global = true, default_value_t = u32::MAX)]
    pub(super) max_concurrent_streams: u32,
}

impl Flags {
    /// Rejects invalid combinations of flags, with etcd's messages and in its order.
    ///
    /// # Errors
    /// The first violation.
    pub(super) fn check(&self) -> Result<(), StartError> {
        let invalid = |text: &str| Err(StartError::Invalid(text.to_owned()));
        let (prefix, ttl) = (self.resolver_prefix.as_str(), self.resolver_ttl);
        if !prefix.is_empty() && ttl < 1 {
            return invalid(&format!("invalid resolver-ttl {ttl}"));
        }
        if prefix.is_empty() && ttl > 0 {
            return invalid(&format!("invalid resolver-prefix {prefix:?}"));
        }
        if !prefix.is_empty() && self.advertise_client_url.is_empty() {
            return invalid("invalid advertise-client-url \"\"");
        }
        if self.auto_tls && self.self_signed_cert_validity == 0 {
            let text = "selfSignedCertValidity is invalid,it should be greater than 0";
            return invalid(text);
        }
        let min = version(&self.tls_min_version)
            .map_err(|why| StartError::Invalid(format!("tls-min-version is invalid: {why}")))?;
        let max = version(&self.tls_max_version)
            .map_err(|why| StartError::Invalid(format!("tls-max-version is invalid: {why}")))?;
        if let (Some(min), Some(max)) = (min, max)
            && min > max
        {
            return invalid(&format!(
                "min version ({}) is greater than max version ({})",
                self.tls_min_version, self.tls_max_version
            ));
        }
        if min == Some(Version::Tls13) && self.names_suites() {
            let text = "cipher suites cannot be configured when only TLS1.3 is enabled";
            return invalid(text);
        }
        if !self.experimental_leasing_prefix.is_empty() {
            return invalid("--experimental-leasing-prefix is not supported yet");
        }
        if self.experimental_enable_grpc_logging {
            return invalid("--experimental-enable-grpc-logging is not supported yet");
        }
        Ok(())
    }

    /// Warns of the TLS flags that have no effect beside the others.
    pub(crate) fn warn_of_unused(&self, warnings: &mut Warnings) {
        if matches!(self.listen_tls(), Ok(None)) && !self.auto_tls {
            warnings.add_given(
                "client-crl-file listen-cipher-suites tls-min-version tls-max-version",
                "without --cert-file or --auto-tls clients are served in plain text",
            );
            return;
        }
        for name in &self.listen_cipher_suites {
            if tls::is_known_but_not_offered(name) {
                warnings.add(
                    format_args!("--listen-cipher-suites={name}"),
                    "this suite is never offered",
                );
            }
        }
    }

    fn names_suites(&self) -> bool {
        self.listen_cipher_suites
            .iter()
            .any(|name| !name.is_empty())
    }

    /// Returns the listener's TLS settings; `None` if no certificate files are given.
    ///
    /// # Errors
    /// A cipher suite is unknown.
    pub(super) fn listen_tls(&self) -> Result<Option<Settings>, StartError> {
        let files = [&self.trusted_ca_file, &self.cert_file, &self.key_file];
        if files.iter().all(|file| file.as_os_str().is_empty()) {
            return Ok(None);
        }
        let settings = Settings {
            cert: self.cert_file.clone(),
            key: self.key_file.clone(),
            trusted_ca: self.trusted_ca_file.clone(),
            ..Settings::default()
        };
        self.with_rules(settings).map(Some)
    }

    /// Adds the cipher suites, TLS versions and CRL to the listener's settings.
    ///
    /// # Errors
    /// A cipher suite is unknown.
    pub(super) fn with_rules(&self, settings: Settings) -> Result<Settings, StartError> {
        let names = self.listen_cipher_suites.iter().map(String::as_str);
        let suites = tls::parse_suites(names.filter(|name| !name.is_empty()));
        Ok(Settings {
            suites: suites?,
            min: version(&self.tls_min_version)?,
            max: version(&self.tls_max_version)?,
            crl: self.client_crl_file.clone(),
            ..settings
        })
    }

    /// Returns the TLS settings for members; `None` if no such flag is set.
    pub(super) fn member_tls(&self) -> Option<Settings> {
        let files = [&self.cacert, &self.cert, &self.key];
        let is_requested = files.iter().any(|file| !file.as_os_str().is_empty());
        (is_requested || self.insecure_skip_tls_verify).then(|| Settings {
            cert: self.cert.clone(),
            key: self.key.clone(),
            trusted_ca: self.cacert.clone(),
            ..Settings::default()
        })
    }

    /// The largest messages to members, and from them.
    pub(super) fn message_bytes_max(&self) -> (usize, usize) {
        let limit = |given: i64, default: usize| match usize::try_from(given) {
            Ok(bytes) if bytes > 0 => bytes,
            _ => default,
        };
        let received = limit(self.max_recv_bytes, i32::MAX as usize);
        (limit(self.max_send_bytes, 2 * 1024 * 1024), received)
    }

    /// The largest request that is received. Up to it, one that cannot be forwarded gets the error that etcd gives.
    pub(super) fn request_bytes_max(&self) -> usize {
        self.message_bytes_max().0.saturating_add(4 << 20)
    }
}

fn version(name: &str) -> Result<Option<Version>, StartError> {
    match name {
        "" => Ok(None),
        "TLS1.2" => Ok(Some(Version::Tls12)),
        "TLS1.3" => Ok(Some(Version::Tls13)),
        other => Err(StartError::TlsVersion(other.to_owned())),
    }
}
