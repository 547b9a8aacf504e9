//! Handshakes between a server and clients of this crate, with certificates made for the test.

use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyIdMethod, KeyPair, RevocationReason, RevokedCertParams, SerialNumber,
};
use tempfile::TempDir;

use super::*;

/// A CA, and a directory for its certificates.
struct Authority {
    dir: TempDir,
    issuer: CertifiedIssuer<'static, KeyPair>,
}

impl Authority {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
            .distinguished_name
            .push(DnType::CommonName, "authority");
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        fs::write(dir.path().join("ca.pem"), issuer.pem()).unwrap();
        Self { dir, issuer }
    }

    fn ca(&self) -> PathBuf {
        self.dir.path().join("ca.pem")
    }

    /// Issues a certificate for a common name and hosts, in files named after `file`.
    fn sign(&self, file: &str, name: &str, hosts: &[&str], serial: u64) -> (PathBuf, PathBuf) {
        let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
        let mut params = CertificateParams::new(hosts).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.serial_number = Some(SerialNumber::from(serial));
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        let pair = KeyPair::generate().unwrap();
        let signed = params.signed_by(&pair, &self.issuer).unwrap();
        let cert = self.dir.path().join(format!("{file}.pem"));
        let key = self.dir.path().join(format!("{file}-key.pem"));
        fs::write(&cert, signed.pem()).unwrap();
        fs::write(&key, pair.serialize_pem()).unwrap();
        (cert, key)
    }

    /// Server or client settings with a certificate from this CA.
    fn settings(&self, file: &str, name: &str, hosts: &[&str], serial: u64) -> Settings {
        let (cert, key) = self.sign(file, name, hosts, serial);
        Settings {
            cert,
            key,
            trusted_ca: self.ca(),
            ..Settings::default()
        }
    }

    /// Writes a DER CRL with these serial numbers.
    fn revoke(&self, path: &Path, serials: &[u64]) {
        let now = std::time::SystemTime::now();
        let revoked = serials.iter().map(|serial| RevokedCertParams {
            serial_number: SerialNumber::from(*serial),
            revocation_time: now.into(),
            reason_code: Some(RevocationReason::KeyCompromise),
            invalidity_date: None,
        });
        let list = rcgen::CertificateRevocationListParams {
            this_update: now.into(),
            next_update: (now + std::time::Duration::from_secs(3600)).into(),
            crl_number: SerialNumber::from(serials.len() as u64),
            issuing_distribution_point: None,
            revoked_certs: revoked.collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        let list = list.signed_by(&self.issuer).unwrap();
        fs::write(path, list.der()).unwrap();
    }
}

/// Runs a handshake, and returns the errors of the server and the client.
async fn handshake(server: &Server, client: &Settings) -> (Option<String>, Option<String>) {
    let client = Client::new(client, Trust::Checked).unwrap();
    handshake_as(server, &client, "localhost").await
}

async fn handshake_as(
    server: &Server,
    client: &Client,
    host: &str,
) -> (Option<String>, Option<String>) {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let (near, far) = tokio::io::duplex(64 * 1024);
    let serving = async {
        let mut stream = server.accept(far).await?;
        let _ = stream.write_all(b"x").await;
        Ok::<_, Rejected>(())
    };
    let connecting = async {
        let mut stream = client.connect(host, near).await?;
        // With TLS 1.3, a client sees a rejection only on its first read.
        stream.read_u8().await.map_err(Rejected::Handshake)?;
        Ok::<_, Rejected>(())
    };
    let (served, name) = tokio::join!(serving, connecting);
    let text = |result: Result<(), Rejected>| result.err().map(|error| error.to_string());
    (text(served), text(name))
}

#[tokio::test]
async fn mutual_authentication() {
    let authority = Authority::new();
    let settings = authority.settings("server", "server", &["localhost"], 1);
    let server = Server::new(&settings).unwrap();
    let client = authority.settings("client", "client", &[], 2);
    assert_eq!(handshake(&server, &client).await, (None, None));

    let anonymous = Settings {
        trusted_ca: authority.ca(),
        ..Settings::default()
    };
    let (served, name) = handshake(&server, &anonymous).await;
    assert_eq!(served.unwrap(), "tls: client didn't provide a certificate");
    assert_eq!(name.unwrap(), "remote error: tls: certificate required");

    let other = Authority::new();
    let untrusted = Settings {
        trusted_ca: authority.ca(),
        ..other.settings("client", "client", &[], 2)
    };
    let (served, _) = handshake(&server, &untrusted).await;
    assert_eq!(
        served.unwrap(),
        "tls: failed to verify certificate: x509: certificate signed by unknown authority"
    );

    // A CA bundle can also be passed as bytes.
    let pem = fs::read(authority.ca()).unwrap();
    let others = fs::read(other.ca()).unwrap();
    let trusting = |pem| Client::new(&client, Trust::Those(pem)).unwrap();
    let met = handshake_as(&server, &trusting(&pem), "localhost").await;
    assert_eq!(met, (None, None));
    let (_, name) = handshake_as(&server, &trusting(&others), "localhost").await;
    assert!(name.is_some());

    let client = Client::new(&client, Trust::Checked).unwrap();
    let (_, name) = handshake_as(&server, &client, "elsewhere").await;
    assert!(name.unwrap().contains("not valid for name"));
}

#[tokio::test]
async fn a_wildcard_stands_for_one_label_of_any_domain() {
    let authority = Authority::new();
    let settings = authority.settings("server", "server", &["*.etcd", "Plain"], 1);
    let server = Server::new(&settings).unwrap();
    let client = Client::new(&settings, Trust::Checked).unwrap();
    for (host, is_valid) in [
        ("a.etcd", true),
        ("A.ETCD.", true),
        ("plain", true),
        ("etcd", false),
        ("a.b.etcd", false),
        ("a.etcd.other", false),
        ("server", false),
        ("127.0.0.1", false),
    ] {
        let (_, name) = handshake_as(&server, &client, host).await;
        assert_eq!(name.is_none(), is_valid, "{host}: {name:?}");
    }
}

#[test]
fn files_emptied_by_a_power_cut_are_generated_again() {
    let dir = tempfile::tempdir().unwrap();
    for file in ["cert.pem", "key.pem"] {
        self_signed::in_directory(dir.path(), &[], 1).unwrap();
        fs::write(dir.path().join(file), "").unwrap();
        Server::new(&self_signed::in_directory(dir.path(), &[], 1).unwrap()).unwrap();
    }
}

#[tokio::test]
async fn configured_versions_and_suites_are_used() {
    let authority = Authority::new();
    let settings = authority.settings("server", "server", &["localhost"], 1);
    let old = Settings {
        max: Some(Version::Tls12),
        suites: parse_suites(["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"]).unwrap(),
        ..settings.clone()
    };
    let server = Server::new(&old).unwrap();
    assert_eq!(handshake(&server, &old).await, (None, None));
    let new = Settings {
        min: Some(Version::Tls13),
        ..settings
    };
    let (served, name) = handshake(&server, &new).await;
    assert!(served.is_some() && name.is_some());
    let problem = parse_suites(["TLS_AES_128_GCM_SHA256", "x"]).unwrap_err();
    assert_eq!(problem.to_string(), r#"unexpected TLS cipher suite "x""#);
    assert!(parse_suites(["TLS_RSA_WITH_AES_128_CBC_SHA"]).is_ok());
}

#[tokio::test]
async fn only_allowed_names_pass() {
    let authority = Authority::new();
    let settings = authority.settings("server", "server", &["localhost"], 1);
    let client = authority.settings("client", "c1", &["a.example", "127.0.0.1"], 2);
    let refused = Some("client certificate authentication failed".to_owned());
    let rules = [
        (Allowed::CommonNames(vec!["c0".into(), "c1".into()]), true),
        (Allowed::CommonNames(vec!["a.example".into()]), false),
        (Allowed::Hosts(vec!["a.example".into()]), true),
        (Allowed::Hosts(vec!["127.0.0.1".into()]), true),
        (Allowed::Hosts(vec!["c1".into()]), false),
    ];
    for (allowed, passes) in rules {
        let server = Server::new(&Settings {
            allowed: allowed.clone(),
            ..settings.clone()
        });
        let (served, client_error) = handshake(&server.unwrap(), &client).await;
        let expected = match passes {
            true => (None, None),
            false => (
                refused.clone(),
                Some("remote error: tls: bad certificate".to_owned()),
            ),
        };
        assert_eq!((served, client_error), expected, "{allowed:?}");
    }
}

#[tokio::test]
async fn a_revoked_certificate_is_rejected_at_once() {
    let authority = Authority::new();
    let crl = authority.dir.path().join("crl.der");
    let settings = Settings {
        crl: crl.clone(),
        ..authority.settings("server", "server", &["localhost"], 1)
    };
    let server = Server::new(&settings).unwrap();
    let client = authority.settings("client", "client", &[], 0x2a);
    let (served, _) = handshake(&server, &client).await;
    assert!(served.unwrap().contains("no such file or directory"));
    authority.revoke(&crl, &[7]);
    assert_eq!(handshake(&server, &client).await.0, None);
    authority.revoke(&crl, &[7, 0x2a]);
    let (served, _) = handshake(&server, &client).await;
    assert_eq!(served.unwrap(), "transport: certificate serial 2a revoked");
}

#[tokio::test]
async fn a_renewed_certificate_is_shown_to_the_next_client() {
    let authority = Authority::new();
    let settings = authority.settings("server", "server", &["localhost"], 1);
    let server = Server::new(&settings).unwrap();
    let client = authority.settings("client", "client", &[], 2);
    assert_eq!(handshake(&server, &client).await, (None, None));
    authority.sign("server", "server", &["elsewhere"], 3);
    assert!(handshake(&server, &client).await.1.is_some());
    let client = Client::new(&client, Trust::Checked).unwrap();
    assert_eq!(
        handshake_as(&server, &client, "elsewhere").await,
        (None, None)
    );
    fs::write(&settings.key, "nonsense").unwrap();
    // The earlier pair stays while the files do not make one.
    assert_eq!(
        handshake_as(&server, &client, "elsewhere").await,
        (None, None)
    );
}

#[test]
fn faulty_files_are_named() {
    let authority = Authority::new();
    let good = authority.settings("good", "good", &[], 1);
    let other = authority.settings("other", "other", &[], 2);
    let text = |settings: Settings| Server::new(&settings).unwrap_err().to_string();
    let missing = Settings {
        cert: "/nowhere/cert.pem".into(),
        ..good.clone()
    };
    assert_eq!(
        text(missing),
        "open /nowhere/cert.pem: no such file or directory"
    );
    let swapped = Settings {
        key: other.key,
        ..good.clone()
    };
    assert_eq!(text(swapped), "tls: private key does not match public key");
    let empty = authority.dir.path().join("empty");
    fs::write(&empty, "").unwrap();
    let no_cert = Settings {
        cert: empty.clone(),
        ..good.clone()
    };
    assert_eq!(
        text(no_cert),
        "tls: failed to find any PEM data in certificate input"
    );
    let no_key = Settings {
        key: empty,
        ..good.clone()
    };
    assert_eq!(
        text(no_key),
        "tls: failed to find any PEM data in key input"
    );
    let half = Settings {
        client_cert: good.cert.clone(),
        ..good
    };
    assert!(text(half).starts_with("ClientKeyFile and ClientCertFile must both be present"));
}

#[tokio::test]
async fn a_self_signed_certificate_is_generated_once() {
    use std::os::unix::fs::PermissionsExt as _;
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().join("fixtures").join("peer");
    let hosts = ["127.0.0.1".to_owned(), "localhost".to_owned()];
    let generated = self_signed::in_directory(&dir, &hosts, 1).unwrap();
    let first = fs::read(&generated.cert).unwrap();
    let mode = fs::metadata(&generated.key).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let mode = fs::metadata(&dir).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o700);
    assert_eq!(
        self_signed::in_directory(&dir, &hosts, 1).unwrap(),
        generated
    );
    assert_eq!(fs::read(&generated.cert).unwrap(), first);
    // No CA has signed it, and a client with the same settings does not verify it.
    let server = Server::new(&generated).unwrap();
    assert_eq!(handshake(&server, &generated).await, (None, None));
    // A client that has it in its CA bundle can verify it.
    let checking = Settings {
        trusted_ca: generated.cert.clone(),
        ..Settings::default()
    };
    assert_eq!(handshake(&server, &checking).await, (None, None));
    let error = self_signed::in_directory(&dir, &hosts, 0).unwrap_err();
    assert!(error.to_string().contains("should be greater than 0"));
}

#[tokio::test]
async fn client_sans_must_cover_the_remote_address() {
    let authority = Authority::new();
    let check = async |hosts: &[&str], remote: &str| {
        let (cert, _) = authority.sign("named", "named", hosts, 9);
        let chain = files::certificates(&cert).unwrap();
        let remote: IpAddr = remote.parse().unwrap();
        let checked = names::Names::of(&chain[0]).check(remote).await;
        checked.map_err(|why| why.to_string())
    };
    assert_eq!(check(&[], "10.0.0.1").await, Ok(()));
    assert_eq!(check(&["10.0.0.1"], "10.0.0.1").await, Ok(()));
    assert_eq!(check(&["10.0.0.1"], "::ffff:10.0.0.1").await, Ok(()));
    assert_eq!(check(&["localhost"], "127.0.0.1").await, Ok(()));
    assert_eq!(
        check(&["10.0.0.1"], "10.0.0.2").await.unwrap_err(),
        "x509: certificate is valid for 10.0.0.1, not 10.0.0.2"
    );
    assert_eq!(
        check(&["localhost"], "127.9.9.9").await.unwrap_err(),
        r#"tls: "127.9.9.9" does not match any of DNSNames ["localhost"]"#
    );
}

#[tokio::test]
async fn a_plaintext_peer_is_recognized() {
    use tokio::io::AsyncWriteExt as _;
    let authority = Authority::new();
    let settings = authority.settings("server", "server", &["localhost"], 1);
    let server = Server::new(&settings).unwrap();
    let (mut near, far) = tokio::io::duplex(1024);
    near.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    let error = server.accept(far).await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "tls: first record does not look like a TLS handshake"
    );
    let (near, far) = tokio::io::duplex(1024);
    drop(near);
    let error = server.accept(far).await.unwrap_err();
    assert!(error.is_end());
    assert_eq!(error.to_string(), "EOF");
}

#[tokio::test]
async fn a_renewed_client_certificate_is_shown_at_the_next_connection() {
    let authority = Authority::new();
    let mut settings = authority.settings("server", "server", &["localhost"], 1);
    settings.allowed = Allowed::CommonNames(vec!["old".to_owned()]);
    let server = Server::new(&settings).unwrap();
    let client = Client::new(&authority.settings("client", "old", &[], 2), Trust::Checked).unwrap();
    assert_eq!(
        handshake_as(&server, &client, "localhost").await,
        (None, None)
    );
    authority.sign("client", "renewed", &[], 3);
    assert!(
        handshake_as(&server, &client, "localhost")
            .await
            .0
            .is_some()
    );
}

#[tokio::test]
async fn a_ca_is_replaced_without_a_restart_and_a_damaged_file_keeps_the_old_one() {
    let (old, new) = (Authority::new(), Authority::new());
    let [old_pem, new_pem] = [&old, &new].map(|it| fs::read_to_string(it.ca()).unwrap());
    let bundle = old.dir.path().join("bundle.pem");
    fs::write(&bundle, &old_pem).unwrap();
    let settings = |authority: &Authority| Settings {
        trusted_ca: bundle.clone(),
        ..authority.settings("both", "both", &["localhost"], 1)
    };
    let [old_side, new_side] = [settings(&old), settings(&new)].map(|it| {
        let client = Client::new(&it, Trust::Checked).unwrap();
        (Server::new(&it).unwrap(), client)
    });
    let both = format!("{old_pem}{new_pem}");
    let failures = crate::failed_reloads();
    // Whether old and new trust themselves, and each other.
    for (content, expected) in [
        (&old_pem[..], [true, false, false]),
        ("", [true, false, false]),
        (&both[..both.len() - 100], [true, false, false]),
        (&both, [true, true, true]),
        (&new_pem, [false, true, false]),
    ] {
        fs::write(old.dir.path().join("next"), content).unwrap();
        fs::rename(old.dir.path().join("next"), &bundle).unwrap();
        let mut found = Vec::new();
        for (server, client) in [
            (&old_side.0, &old_side.1),
            (&new_side.0, &new_side.1),
            (&old_side.0, &new_side.1),
        ] {
            found.push(handshake_as(server, client, "localhost").await == (None, None));
        }
        assert_eq!(found, expected, "{content}");
    }
    assert!(crate::failed_reloads() >= failures + 8);
}
