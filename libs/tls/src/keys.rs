//! Certificate and key hot reloading: when the files change, the next connection presents the new certificate. Two files
//! are not replaced at once, so the earlier pair stays until both can be read and fit together.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::files::{self, Stamp};
use crate::{Error, signature};

/// A certificate and its private key, reloaded when their files change.
#[derive(Debug)]
pub(crate) struct Keys {
    cert: PathBuf,
    key: PathBuf,
    provider: Arc<CryptoProvider>,
    kept: Mutex<([Stamp; 2], Arc<CertifiedKey>)>,
    /// The files of the last warning.
    reported: Mutex<Option<Option<[Stamp; 2]>>>,
}

impl Keys {
    /// Loads the certificate and key files.
    pub(crate) fn open(
        cert: &Path,
        key: &Path,
        provider: Arc<CryptoProvider>,
    ) -> Result<Arc<Self>, Error> {
        let kept = (stamps(cert, key)?, read(cert, key, &provider)?);
        Ok(Arc::new(Self {
            cert: cert.to_owned(),
            key: key.to_owned(),
            provider,
            kept: Mutex::new(kept),
            reported: Mutex::new(None),
        }))
    }

    /// The key pair, reloaded if its files have changed.
    fn current(&self) -> Result<Arc<CertifiedKey>, Error> {
        let stamps = stamps(&self.cert, &self.key)?;
        let mut kept = self.kept.lock();
        if kept.0 != stamps {
            *kept = (stamps, read(&self.cert, &self.key, &self.provider)?);
        }
        Ok(kept.1.clone())
    }

    fn presented(&self) -> Option<Arc<CertifiedKey>> {
        Some(self.current().unwrap_or_else(|error| {
            let stamps = stamps(&self.cert, &self.key).ok();
            if self.reported.lock().replace(stamps) != Some(stamps) {
                tracing::warn!(
                    "cert-file" = %self.cert.display(),
                    "key-file" = %self.key.display(),
                    %error,
                    "failed to reload a certificate; keeping the earlier one"
                );
            }
            self.kept.lock().1.clone()
        }))
    }
}

impl ResolvesServerCert for Keys {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.presented()
    }
}

impl ResolvesClientCert for Keys {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.presented()
    }

    fn has_certs(&self) -> bool {
        true
    }
}

fn stamps(cert: &Path, key: &Path) -> Result<[Stamp; 2], Error> {
    Ok([files::stamp(cert)?, files::stamp(key)?])
}

/// Loads a certificate chain and its key.
pub(crate) fn read(
    cert: &Path,
    key: &Path,
    provider: &CryptoProvider,
) -> Result<Arc<CertifiedKey>, Error> {
    certified(files::chain(cert)?, files::key(key)?, provider).map(Arc::new)
}

/// Parses a certificate chain and its key.
pub(crate) fn of_pem(
    cert: &[u8],
    key: &[u8],
    provider: &CryptoProvider,
) -> Result<CertifiedKey, Error> {
    let chain: Vec<_> = CertificateDer::pem_slice_iter(cert).flatten().collect();
    if chain.is_empty() {
        return Err(Error::NoCertificate {
            instead: Vec::new(),
        });
    }
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| Error::NoKey {
        instead: Vec::new(),
    })?;
    certified(chain, key, provider)
}

fn certified(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, Error> {
    let key = provider.key_provider.load_private_key(key)?;
    // Not `CertifiedKey::from_der`, which cannot read a certificate of version 1.
    let certified = chain.first().map(signature::public_key).transpose()?;
    if key.public_key() != certified {
        return Err(Error::WrongKey);
    }
    Ok(CertifiedKey::new(chain, key))
}
