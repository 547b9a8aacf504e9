//! PEM file loading: certificates, private keys and CA bundles.

use std::fs;
use std::path::Path;
use std::time::SystemTime;

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::Error;

/// File metadata for detecting changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    modified: SystemTime,
    length: u64,
    inode: u64,
}

/// The stamp of a file as it is now.
pub(crate) fn stamp(path: &Path) -> Result<Stamp, Error> {
    use std::os::unix::fs::MetadataExt as _;
    let metadata = fs::metadata(path).map_err(Error::read(path))?;
    Ok(Stamp {
        modified: metadata.modified().map_err(Error::read(path))?,
        length: metadata.len(),
        inode: metadata.ino(),
    })
}

/// The certificates in a file, in its order.
pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let pem = osutil::fs::read(path).map_err(Error::read(path))?;
    CertificateDer::pem_slice_iter(&pem)
        .collect::<Result<_, _>>()
        .map_err(|why| Error::malformed(path, why))
}

/// Reads a certificate chain, which must not be empty.
pub(crate) fn chain(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let found = certificates(path)?;
    if found.is_empty() {
        let pem = osutil::fs::read(path).map_err(Error::read(path))?;
        return Err(Error::NoCertificate {
            instead: kinds(&pem),
        });
    }
    Ok(found)
}

/// The types of the blocks in a PEM file.
fn kinds(pem: &[u8]) -> Vec<String> {
    let text = String::from_utf8_lossy(pem);
    let begin = |line: &str| {
        let rest = line.trim_end().strip_prefix("-----BEGIN ")?;
        rest.strip_suffix("-----").map(str::to_owned)
    };
    text.lines().filter_map(begin).collect()
}

/// The first key in a file.
pub(crate) fn key(path: &Path) -> Result<PrivateKeyDer<'static>, Error> {
    use rustls::pki_types::pem::Error as Pem;
    let pem = osutil::fs::read(path).map_err(Error::read(path))?;
    PrivateKeyDer::from_pem_slice(&pem).map_err(|why| match why {
        Pem::NoItemsFound => Error::NoKey {
            instead: kinds(&pem),
        },
        why => Error::malformed(path, why),
    })
}

/// A CA bundle, as rustls' root store and as DER. The latter is for peers that present a root itself.
pub(crate) type Authorities = (RootCertStore, Vec<CertificateDer<'static>>);

/// Loads a CA bundle, or the system's if the path is empty.
pub(crate) fn roots(path: &Path) -> Result<Authorities, Error> {
    if path.as_os_str().is_empty() {
        let mut store = RootCertStore::empty();
        let found = rustls_native_certs::load_native_certs().certs;
        store.add_parsable_certificates(found.iter().cloned());
        return Ok((store, found));
    }
    root_store(certificates(path)?, path)
}

/// Parses a PEM CA bundle.
pub(crate) fn authorities(pem: &[u8]) -> Result<Authorities, Error> {
    let path = Path::new("authorities");
    let found = CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>();
    root_store(found.map_err(|why| Error::malformed(path, why))?, path)
}

fn root_store(found: Vec<CertificateDer<'static>>, path: &Path) -> Result<Authorities, Error> {
    let mut store = RootCertStore::empty();
    for certificate in &found {
        store
            .add(certificate.clone())
            .map_err(|why| Error::malformed(path, why))?;
    }
    Ok((store, found))
}
