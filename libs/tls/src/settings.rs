//! TLS settings from flags, for either client or peer connections.

use std::path::PathBuf;

use crate::Suite;

/// A version of TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Version {
    /// TLS 1.2.
    Tls12,
    /// TLS 1.3.
    Tls13,
}

/// Restrictions on a peer's certificate, beyond being signed by the CA.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Allowed {
    /// Any name is allowed.
    #[default]
    All,
    /// It must have one of these common names.
    CommonNames(Vec<String>),
    /// It must be valid for one of these hosts.
    Hosts(Vec<String>),
}

/// TLS settings for client or peer connections. Paths are empty where there is no such file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Settings {
    /// The serving certificate; also the client certificate, unless `client_cert` is set.
    pub cert: PathBuf,
    /// The private key file of the certificate.
    pub key: PathBuf,
    /// The client certificate.
    pub client_cert: PathBuf,
    /// The private key file of the client certificate.
    pub client_key: PathBuf,
    /// The CA bundle that verifies peers.
    pub trusted_ca: PathBuf,
    /// Whether clients must present a certificate. Setting `trusted_ca` implies it.
    pub client_cert_auth: bool,
    /// The certificate revocation list.
    pub crl: PathBuf,
    /// The names that the remote side's certificate may have.
    pub allowed: Allowed,
    /// Whether to skip checking the client's address against its certificate's SANs.
    pub skip_client_san: bool,
    /// Whether the certificate is auto-generated, in which case those of other members cannot be verified.
    pub is_self_signed: bool,
    /// The TLS 1.2 cipher suites, if restricted. Those of TLS 1.3 are not configurable, as in Go.
    pub suites: Vec<Suite>,
    /// The minimum TLS version; 1.2 by default.
    pub min: Option<Version>,
    /// The maximum TLS version.
    pub max: Option<Version>,
}

impl Settings {
    /// Whether there is no certificate.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.cert.as_os_str().is_empty() && self.key.as_os_str().is_empty()
    }
}
