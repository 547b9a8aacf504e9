//! Connection settings for one API server.

use anyhow::Context;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kube::config::AuthInfo;
use kube::{Client, Config};
pub(crate) use pki::certificate_pem as pem;
use tokio::net::TcpStream;
use x509_parser::pem::Pem;

/// A certificate and its private key, in PEM.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct KeyPair {
    pub(super) cert: String,
    pub(super) key: String,
}

impl KeyPair {
    pub(crate) fn auth(&self) -> AuthInfo {
        AuthInfo {
            client_certificate_data: Some(STANDARD.encode(&self.cert)),
            client_key_data: Some(STANDARD.encode(&self.key).into()),
            ..AuthInfo::default()
        }
    }

    /// A TLS client with this identity that trusts only the certificates in `ca`.
    pub(crate) fn tls_client(&self, ca: &str) -> Result<tls::Client, tls::Error> {
        let trust = tls::Trust::Those(ca.as_bytes());
        tls::Client::with_identity(self.cert.as_bytes(), self.key.as_bytes(), trust)
    }

    /// Whether a CA of the bundle has signed the certificate.
    pub(crate) fn is_signed_by(&self, bundle: &str) -> bool {
        pki::certificates(bundle).any(|ca| pki::is_signed(&self.cert, ca))
    }

    pub(crate) fn info(&self) -> anyhow::Result<pki::CertificateInfo> {
        pki::CertificateInfo::of(&self.cert).map_err(anyhow::Error::msg)
    }
}

/// A client of the server at `url` that trusts only the certificates in `ca`.
pub(crate) fn connect(url: &str, ca: &str, auth: AuthInfo) -> anyhow::Result<Client> {
    connect_as("pintle", url, ca, auth)
}

/// As [`connect`], with the `User-Agent` of a component.
pub(super) fn connect_as(
    component: &str,
    url: &str,
    ca: &str,
    auth: AuthInfo,
) -> anyhow::Result<Client> {
    let mut config = Config::new(url.parse().with_context(|| format!("invalid URL {url}"))?);
    let blocks = Pem::iter_from_buffer(ca.as_bytes()).map_while(Result::ok);
    config.root_cert = Some(blocks.map(|block| block.contents).collect());
    config.auth_info = auth;
    // kube would resend any request after a 503 or 504, although it may have taken effect.
    config.default_retry = false;
    reconcile::client::set_user_agent(&mut config, component);
    Ok(reconcile::client::connect_multiplexed(config)?)
}

/// The certificates that the server at `url` sends in a handshake, in PEM. It holds the key of the first; nothing else
/// is verified.
pub(super) async fn unverified_chain(url: &str) -> Option<Vec<String>> {
    let (host, port) = host_and_port(url)?;
    let socket = TcpStream::connect((&*host, port)).await.ok()?;
    let tls = tls::Client::new(&tls::Settings::default(), tls::Trust::Anybody).ok()?;
    let stream = tls.connect_http1(&host, socket).await.ok()?;
    let chain = stream.get_ref().1.peer_certificates()?;
    Some(chain.iter().map(|der| pem(der)).collect())
}

/// The host and the port of an HTTPS URL.
pub(crate) fn host_and_port(url: &str) -> Option<(String, u16)> {
    let uri: http::Uri = url.parse().ok()?;
    let host = uri.host()?.trim_matches(['[', ']']);
    Some((host.to_owned(), uri.port_u16().unwrap_or(443)))
}
