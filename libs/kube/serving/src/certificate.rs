//! The serving certificate of a component: that of its flags, or a self-signed one on disk or in memory.

use std::fs::File;
use std::io::Write as _;
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;

use rcgen::{CertificateParams, DnType, KeyPair};
use reconcile::process::Failure;
use rustix::fs::{MemfdFlags, memfd_create};

use crate::error::PathFlagError;
use crate::flags::ServingFlags;

/// A TLS acceptor that requests client certificates.
pub(crate) struct Acceptor {
    tls: tls::Server,
    /// The acceptor reads its certificate through this descriptor, since a container may have no writable directory.
    _memory: Option<File>,
}

impl Acceptor {
    pub(crate) fn new(flags: &ServingFlags, component: &str) -> Result<Self, Failure> {
        let mut memory = None;
        let given = flags
            .tls_cert_file
            .clone()
            .zip(flags.tls_private_key_file.clone());
        let (cert, key) = match (given, &flags.cert_dir) {
            (Some(given), _) => given,
            (None, Some(dir)) => {
                let [cert, key] = ["crt", "key"].map(|it| dir.join(format!("{component}.{it}")));
                if !cert.exists() || !key.exists() {
                    let (cert_pem, key_pem) = self_signed(flags)?;
                    osutil::fs::create_private_dir(dir)
                        .and_then(|()| osutil::fs::write_private(&key, key_pem.as_bytes()))
                        .and_then(|()| osutil::fs::write_private(&cert, cert_pem.as_bytes()))
                        .map_err(|error| PathFlagError::new("cert-dir", dir, error))?;
                }
                (cert, key)
            }
            (None, None) => {
                let (cert_pem, key_pem) = self_signed(flags)?;
                let file = memory.insert(File::from(memfd_create("serving", MemfdFlags::CLOEXEC)?));
                file.write_all((cert_pem + &key_pem).as_bytes())?;
                let path = PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()));
                (path.clone(), path)
            }
        };
        let suites = tls::parse_suites(flags.tls_cipher_suites.iter().map(String::as_str));
        let is_tls13 = flags.tls_min_version.as_deref() == Some("VersionTLS13");
        let settings = tls::Settings {
            cert,
            key,
            suites: suites.map_err(|error| format!("--tls-cipher-suites: {error}"))?,
            min: is_tls13.then_some(tls::Version::Tls13),
            ..tls::Settings::default()
        };
        let tls = tls::Server::with_unverified_client_cert(&settings);
        Ok(Self {
            tls: tls.map_err(|error| format!("failed to load the serving certificate: {error}"))?,
            _memory: memory,
        })
    }

    /// The acceptor, which works for as long as `self` exists.
    pub(crate) fn tls(&self) -> tls::Server {
        self.tls.clone()
    }
}

/// A certificate for loopback and the bind address, and its key, in PEM.
fn self_signed(flags: &ServingFlags) -> Result<(String, String), rcgen::Error> {
    let mut names = vec!["localhost".to_owned(), "127.0.0.1".to_owned()];
    let address = flags.bind_address.to_string();
    if !flags.bind_address.is_unspecified() && !names.contains(&address) {
        names.push(address);
    }
    let mut params = CertificateParams::new(names)?;
    params
        .distinguished_name
        .push(DnType::CommonName, "localhost");
    let key = KeyPair::generate()?;
    Ok((params.self_signed(&key)?.pem(), key.serialize_pem()))
}
