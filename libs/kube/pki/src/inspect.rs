//! X.509 certificate inspection: parses the fields that decide whether a certificate must be reissued.

use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use x509_parser::extensions::GeneralName;
use x509_parser::pem::parse_x509_pem;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::PemError;

/// The tolerated clock skew between machines.
pub(crate) const CLOCK_SKEW: Duration = Duration::from_secs(5 * 60);
const END: &str = "-----END CERTIFICATE-----";

/// The parsed fields of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateInfo {
    /// The subject's first common name; empty if it has none.
    pub common_name: String,
    pub(crate) organization: Option<String>,
    /// DNS SANs, sorted.
    pub hosts: Vec<String>,
    /// IP SANs, sorted.
    pub addresses: Vec<IpAddr>,
    pub(crate) is_authority: bool,
    from: SystemTime,
    until: SystemTime,
    /// The subject's public key: the whole structure, DER.
    pub public_key: Vec<u8>,
}

impl CertificateInfo {
    /// Parses the first certificate in a PEM text.
    ///
    /// # Errors
    /// The text does not start with a certificate.
    pub fn of(pem: &str) -> Result<Self, PemError> {
        parsed(pem, |certificate| {
            let subject = certificate.subject();
            let first = |mut found: Box<dyn Iterator<Item = String> + '_>| found.next();
            let common_name = first(Box::new(
                subject
                    .iter_common_name()
                    .filter_map(|name| name.as_str().ok().map(str::to_owned)),
            ));
            let organization = first(Box::new(
                subject
                    .iter_organization()
                    .filter_map(|name| name.as_str().ok().map(str::to_owned)),
            ));
            let (mut hosts, mut addresses) = (Vec::new(), Vec::new());
            if let Ok(Some(names)) = certificate.subject_alternative_name() {
                for name in &names.value.general_names {
                    match name {
                        GeneralName::DNSName(host) => hosts.push((*host).to_owned()),
                        GeneralName::IPAddress(bytes) => addresses.extend(address(bytes)),
                        _ => {}
                    }
                }
            }
            hosts.sort_unstable();
            addresses.sort_unstable();
            let validity = certificate.validity();
            Self {
                common_name: common_name.unwrap_or_default(),
                organization,
                hosts,
                addresses,
                is_authority: certificate.is_ca(),
                from: time(validity.not_before.timestamp()),
                until: time(validity.not_after.timestamp()),
                public_key: certificate.public_key().raw.to_vec(),
            }
        })
    }

    /// When it was issued, given that Pintle and Kubernetes' signer backdate certificates by five minutes.
    #[must_use]
    pub fn issued(&self) -> SystemTime {
        self.from + CLOCK_SKEW
    }

    /// When it expires.
    #[must_use]
    pub fn not_after(&self) -> SystemTime {
        self.until
    }

    /// When a third of its lifetime is left. The time by which certificates are backdated does not count.
    #[must_use]
    pub fn renewal_time(&self) -> SystemTime {
        let whole = self.until.duration_since(self.from).unwrap_or_default();
        self.until - whole.checked_sub(CLOCK_SKEW).unwrap_or(whole) / 3
    }

    /// Whether it is due for renewal, or not valid yet.
    pub(crate) fn is_at_end(&self, now: SystemTime) -> bool {
        now > self.renewal_time() || now < self.from
    }
}

/// Encodes a DER certificate as PEM.
#[must_use]
pub fn certificate_pem(der: &[u8]) -> String {
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    pem::encode_config(&pem::Pem::new("CERTIFICATE", der), config)
}

/// Splits a PEM bundle into its certificates.
pub fn certificates(bundle: &str) -> impl Iterator<Item = &str> {
    let blocks = bundle.split_inclusive(END);
    blocks.filter(|it| it.ends_with(END)).map(str::trim_start)
}

/// Whether the first certificate in `authority` signed the first in `pem`.
#[must_use]
pub fn is_signed(pem: &str, authority: &str) -> bool {
    let by = |authority: X509Certificate<'_>| {
        let key = Some(authority.public_key());
        parsed(pem, |it| it.verify_signature(key).is_ok()) == Ok(true)
    };
    parsed(authority, by) == Ok(true)
}

fn parsed<T>(pem: &str, with: impl FnOnce(X509Certificate<'_>) -> T) -> Result<T, PemError> {
    let (_, pem) =
        parse_x509_pem(pem.as_bytes()).map_err(|why| PemError::Malformed(why.to_string()))?;
    if pem.label != "CERTIFICATE" {
        return Err(PemError::NoCertificate(pem.label));
    }
    let (_, certificate) = X509Certificate::from_der(&pem.contents)
        .map_err(|why| PemError::Malformed(why.to_string()))?;
    Ok(with(certificate))
}

fn time(seconds: i64) -> SystemTime {
    let seconds = u64::try_from(seconds).unwrap_or_default();
    SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    match bytes.len() {
        4 => <[u8; 4]>::try_from(bytes).ok().map(IpAddr::from),
        _ => <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from),
    }
}
