//! Registries with private CAs and client certificates.

use std::fs;
use std::path::Path;

use proto::cri::AuthConfig;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair};

use super::registry::Registry;
use super::{Pack, TestImage, layer};
use crate::image::{Images, Settings};

/// Writes `<name>.pem` and `<name>.key`: self-signed and marked as a CA, as `openssl req -x509` makes them.
fn self_signed(directory: &Path, name: &str, host: &str) {
    let mut params = CertificateParams::new([host.to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    let certificate = params.self_signed(&key).unwrap();
    fs::write(directory.join(format!("{name}.pem")), certificate.pem()).unwrap();
    fs::write(directory.join(format!("{name}.key")), key.serialize_pem()).unwrap();
}

/// Pulls from a registry that serves the certificate `server`. `files` is the registry's directory in `certs.d`: each
/// is a copy of a generated file, or else has the given text.
async fn pull(server: &str, requires_client: bool, files: &[(&str, &str)]) -> Result<(), String> {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    for (name, host) in [
        ("server", "127.0.0.1"),
        ("misnamed", "other.example"),
        ("client", "client"),
        ("stranger", "127.0.0.1"),
    ] {
        self_signed(root, name, host);
    }
    let mut settings = tls::Settings {
        cert: root.join(format!("{server}.pem")),
        key: root.join(format!("{server}.key")),
        ..tls::Settings::default()
    };
    if requires_client {
        settings.trusted_ca = root.join("client.pem");
    }
    let registry = Registry::default();
    registry.push(
        "1",
        &TestImage::new("x", &[(layer(&[("a", "1")]), Pack::Gzip)]),
    );
    let address = registry
        .start_tls(tls::Server::new(&settings).unwrap())
        .await;
    let directory = root.join(format!("certs.d/{address}"));
    fs::create_dir_all(&directory).unwrap();
    for (name, source) in files {
        let content = fs::read(root.join(source)).unwrap_or_else(|_| source.as_bytes().to_vec());
        fs::write(directory.join(name), content).unwrap();
    }
    let settings = Settings {
        registries: Some(root.join("certs.d")),
        ..Settings::default()
    };
    let images = Images::open(&root.join("images"), settings).await.unwrap();
    let pulled = images
        .pull(&format!("{address}/x:1"), &AuthConfig::default())
        .await;
    pulled.map(drop).map_err(|error| error.to_string())
}

#[tokio::test]
async fn a_self_signed_certificate_is_trusted_where_it_is_configured() {
    let bare = [("ca.crt", "server.pem")];
    assert_eq!(pull("server", false, &bare).await, Ok(()));
    let named = [("own.pem", "server.pem"), ("hosts.toml", "ca = 'own.pem'")];
    assert_eq!(pull("server", false, &named).await, Ok(()));
    let unverified = [("hosts.toml", "skip_verify = true")];
    assert_eq!(pull("server", false, &unverified).await, Ok(()));
}

#[tokio::test]
async fn other_certificates_are_refused() {
    for (server, ca, expected) in [
        (
            "server",
            "stranger.pem",
            "UnknownIssuer; put the registry's CA",
        ),
        ("misnamed", "misnamed.pem", "not valid for name"),
        ("server", "garbage", "ca.crt: tls: "),
    ] {
        let error = pull(server, false, &[("ca.crt", ca)]).await.unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn the_client_certificate_that_the_registry_accepts_is_sent() {
    let mut files = vec![
        ("ca.crt", "server.pem"),
        ("a.cert", "stranger.pem"),
        ("a.key", "stranger.key"),
        ("b.cert", "client.pem"),
        ("b.key", "client.key"),
    ];
    assert_eq!(pull("server", true, &files).await, Ok(()));
    files.push((
        "hosts.toml",
        "ca = 'ca.crt'\nclient = [['b.cert', 'b.key']]",
    ));
    assert_eq!(pull("server", true, &files).await, Ok(()));
}
