//! How members and clients reach each other: in plain text, or with TLS and a password.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use etcd_client::{Client, ConnectOptions};
use hyper_util::rt::TokioIo;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::pki_types::ServerName;
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::transport::Endpoint;

use super::HOSTS;
use crate::Network;

/// The only user, and its role.
pub(super) const USER: &str = "root";
pub(super) const PASSWORD: &str = "failure-table";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// A certificate authority, and one certificate for all hosts.
pub(super) struct Certificates {
    dir: TempDir,
    connector: TlsConnector,
}

impl Certificates {
    pub(super) fn new() -> anyhow::Result<Certificates> {
        let dir = TempDir::with_prefix("pintle-certificates-")?;
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = CertifiedIssuer::self_signed(params, KeyPair::generate()?)?;
        let hosts = (0..HOSTS).map(Network::host);
        let addresses = hosts.flat_map(|host| [host.client, host.peer].map(|a| a.ip().to_string()));
        let mut params = CertificateParams::new(addresses.collect::<Vec<_>>())?;
        params.distinguished_name.push(DnType::CommonName, "member");
        let key = KeyPair::generate()?;
        fs::write(dir.path().join("ca.pem"), ca.pem())?;
        fs::write(
            dir.path().join("cert.pem"),
            params.signed_by(&key, &ca)?.pem(),
        )?;
        fs::write(dir.path().join("key.pem"), key.serialize_pem())?;

        let mut roots = rustls::RootCertStore::empty();
        roots.add(ca.der().clone())?;
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let mut config = rustls::ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        config.alpn_protocols = vec![b"h2".to_vec()];
        let connector = TlsConnector::from(Arc::new(config));
        Ok(Certificates { dir, connector })
    }

    pub(super) fn ca(&self) -> PathBuf {
        self.dir.path().join("ca.pem")
    }

    /// The members' flags: peers show certificates, and clients log in.
    pub(super) fn flags(&self) -> Vec<String> {
        let dir = self.dir.path().display();
        vec![
            format!("--cert-file={dir}/cert.pem"),
            format!("--key-file={dir}/key.pem"),
            format!("--peer-cert-file={dir}/cert.pem"),
            format!("--peer-key-file={dir}/key.pem"),
            format!("--peer-trusted-ca-file={dir}/ca.pem"),
            "--peer-client-cert-auth".to_owned(),
            // Dozens of clients log in at once, and share the CPU with the members.
            "--bcrypt-cost=4".to_owned(),
        ]
    }
}

/// A client of one member, which reconnects by itself, and logs in if `login` is set.
///
/// TLS comes through a connector, since etcd-client's own would add features to the tonic that the whole workspace uses.
pub(super) async fn connect(
    member: usize,
    tls: Option<&Certificates>,
    login: bool,
) -> anyhow::Result<Client> {
    let address = Network::host(member).client;
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?;
    let endpoint = endpoint.connect_timeout(CONNECT_TIMEOUT);
    let channel = match tls.map(|tls| tls.connector.clone()) {
        None => endpoint.connect_lazy(),
        Some(connector) => endpoint.connect_with_connector_lazy(tower::service_fn(move |_| {
            let connector = connector.clone();
            async move {
                let stream = TcpStream::connect(address).await?;
                stream.set_nodelay(true)?;
                let name = ServerName::from(*address.ip());
                io::Result::Ok(TokioIo::new(connector.connect(name, stream).await?))
            }
        })),
    };
    let mut options = ConnectOptions::new().with_require_leader(true);
    if login {
        options = options
            .with_user(USER, PASSWORD)
            .with_auto_token_refresh(true);
    }
    Ok(Client::from_channel(etcd_client::Channel::Tonic(channel), Some(options)).await?)
}
