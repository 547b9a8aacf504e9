//! Certificate signing requests (CSRs), for certificates that a remote CA issues.

use std::net::IpAddr;
use std::path::Path;

use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair, SanType};

use crate::{Pair, PkiError, files};

/// A PKCS #10 certificate signing request and its private key.
pub struct Request {
    /// The request, PEM.
    pub pem: String,
    key_pem: String,
}

impl Request {
    /// Creates a CSR for this subject, with a new key.
    ///
    /// # Errors
    /// A name is invalid in a certificate.
    pub fn new(
        common_name: &str,
        organization: Option<&str>,
        hosts: &[String],
        addresses: &[IpAddr],
    ) -> Result<Self, PkiError> {
        Self::with_key(None, common_name, organization, hosts, addresses)
    }

    /// As [`Request::new`], but for the private key in `key_pem` if that is given.
    ///
    /// # Errors
    /// The key is malformed, or a name cannot stand in a certificate.
    pub fn with_key(
        key_pem: Option<&str>,
        common_name: &str,
        organization: Option<&str>,
        hosts: &[String],
        addresses: &[IpAddr],
    ) -> Result<Self, PkiError> {
        let mut params = CertificateParams::new(hosts).map_err(PkiError::make(common_name))?;
        params.distinguished_name = DistinguishedName::new();
        let name = &mut params.distinguished_name;
        if let Some(organization) = organization {
            name.push(DnType::OrganizationName, organization);
        }
        name.push(DnType::CommonName, common_name);
        let addresses = addresses.iter().copied().map(SanType::IpAddress);
        params.subject_alt_names.extend(addresses);
        let key = key_pem.map_or_else(KeyPair::generate, KeyPair::from_pem);
        let key = key.map_err(PkiError::make(common_name))?;
        let result = params.serialize_request(&key);
        let result = result.and_then(|result| result.pem());
        Ok(Self {
            pem: result.map_err(PkiError::make(common_name))?,
            key_pem: key.serialize_pem(),
        })
    }

    /// The private key, in PEM.
    #[must_use]
    pub fn key_pem(&self) -> &str {
        &self.key_pem
    }

    /// Stores the issued certificate and the key as `<stem>.crt` and `<stem>.key`.
    ///
    /// # Errors
    /// A file cannot be written.
    pub fn keep(self, dir: &Path, stem: &str, cert_pem: String) -> Result<Pair, PkiError> {
        files::create_directory(dir)?;
        let (cert, key) = (
            dir.join(format!("{stem}.crt")),
            dir.join(format!("{stem}.key")),
        );
        files::write(&key, &self.key_pem)?;
        files::write(&cert, &cert_pem)?;
        Ok(Pair {
            cert,
            key,
            cert_pem,
            key_pem: self.key_pem,
        })
    }
}
