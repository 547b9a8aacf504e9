//! Certificate revocation lists (CRLs), for `--client-crl-file` and `--peer-crl-file`.
//!
//! As in etcd, only the serial numbers are used: a CRL's signature and validity period are not checked.

use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer};
use x509_parser::prelude::{CertificateRevocationList, FromDer as _, X509Certificate};

use crate::files::{self, Stamp};
use crate::{Error, Rejected};

type Serials = HashSet<Vec<u8>>;

/// A CRL, reloaded when its file changes.
#[derive(Debug)]
pub(crate) struct Revoked {
    path: PathBuf,
    kept: Mutex<Option<(Stamp, Arc<Serials>)>>,
}

impl Revoked {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self {
            path,
            kept: Mutex::new(None),
        }
    }

    /// Rejects a chain with a revoked certificate, and every chain if the CRL is unreadable.
    pub(crate) fn check(&self, chain: &[CertificateDer<'_>]) -> Result<(), Rejected> {
        let serials = self.current().map_err(Rejected::Unreadable)?;
        for der in chain {
            let Ok((_, certificate)) = X509Certificate::from_der(der) else {
                continue;
            };
            let serial = plain(certificate.raw_serial());
            if serials.contains(serial) {
                return Err(Rejected::Revoked(data_encoding::HEXLOWER.encode(serial)));
            }
        }
        Ok(())
    }

    fn current(&self) -> Result<Arc<Serials>, Error> {
        let stamp = files::stamp(&self.path)?;
        let mut kept = self.kept.lock();
        if let Some((of, serials)) = &*kept
            && *of == stamp
        {
            return Ok(serials.clone());
        }
        let serials = Arc::new(self.read()?);
        *kept = Some((stamp, serials.clone()));
        Ok(serials)
    }

    fn read(&self) -> Result<Serials, Error> {
        let bytes = osutil::fs::read(&self.path).map_err(Error::read(&self.path))?;
        // etcd accepts only DER. PEM, which most tools write, is unambiguous and accepted too.
        let der = match CertificateRevocationListDer::from_pem_slice(&bytes) {
            Ok(der) => der.to_vec(),
            Err(_) => bytes,
        };
        let (_, list) = CertificateRevocationList::from_der(&der)
            .map_err(|why| Error::malformed(&self.path, why))?;
        let revoked = list.iter_revoked_certificates();
        Ok(revoked
            .map(|one| plain(one.raw_serial()).to_vec())
            .collect())
    }
}

/// Strips leading zero bytes.
fn plain(serial: &[u8]) -> &[u8] {
    let zeros = serial.iter().take_while(|byte| **byte == 0).count();
    serial.get(zeros..).unwrap_or_default()
}
