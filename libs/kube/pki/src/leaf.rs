//! Leaf certificates for servers and clients: issuing and renewal.

use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, SystemTime};

use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, KeyPair,
    KeyUsagePurpose, PublicKeyData as _, SanType,
};

use crate::authority::{Authority, serial};
use crate::inspect::{CLOCK_SKEW, CertificateInfo, is_signed};
use crate::pair::Pair;
use crate::{PkiError, files};

/// How long a certificate of a server or client counts by default, as kubeadm has it.
pub(crate) const VALIDITY: Duration = Duration::from_secs(365 * 24 * 3600);

/// The subject, SANs and usages that a certificate must have.
#[derive(Debug, Clone, Default)]
pub(crate) struct CertificateSpec {
    /// The relative file name without the extension.
    pub(crate) stem: &'static str,
    pub(crate) common_name: String,
    pub(crate) organization: Option<String>,
    pub(crate) hosts: Vec<String>,
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) is_server: bool,
    pub(crate) is_client: bool,
}

/// Loads the certificate from its files. Issues a new one if it is missing, does not match the spec, is about to
/// expire, lasts longer than `lifetime`, or was signed by another CA.
pub(crate) fn ensure(
    dir: &Path,
    spec: &CertificateSpec,
    authority: &Authority,
    now: SystemTime,
    lifetime: Duration,
) -> Result<Pair, PkiError> {
    let cert = dir.join(format!("{}.crt", spec.stem));
    let key = dir.join(format!("{}.key", spec.stem));
    let found = files::read(&cert)?.zip(files::read(&key)?);
    let kept = found.filter(|(cert, key)| is_reusable(cert, key, spec, authority, now, lifetime));
    let (cert_pem, key_pem) = match kept {
        Some(kept) => kept,
        None => {
            let (cert_pem, key_pem) = make(spec, authority, now, lifetime)?;
            // The key is written first, so that a certificate never exists without it.
            files::write(&key, &key_pem)?;
            files::write(&cert, &cert_pem)?;
            tracing::info!(path = %cert.display(), "issued certificate");
            (cert_pem, key_pem)
        }
    };
    Ok(Pair {
        cert,
        key,
        cert_pem,
        key_pem,
    })
}

fn is_reusable(
    cert: &str,
    key: &str,
    spec: &CertificateSpec,
    authority: &Authority,
    now: SystemTime,
    lifetime: Duration,
) -> bool {
    let (Ok(facts), Ok(pair)) = (CertificateInfo::of(cert), KeyPair::from_pem(key)) else {
        return false;
    };
    let mut hosts = spec.hosts.clone();
    hosts.sort_unstable();
    let mut addresses = spec.addresses.clone();
    addresses.sort_unstable();
    !facts.is_at_end(now)
        && facts.not_after() <= now + lifetime + CLOCK_SKEW
        && facts.common_name == spec.common_name
        && facts.organization == spec.organization
        && facts.hosts == hosts
        && facts.addresses == addresses
        && facts.public_key == pair.subject_public_key_info()
        && is_signed(cert, &authority.pair.cert_pem)
}

fn make(
    spec: &CertificateSpec,
    authority: &Authority,
    now: SystemTime,
    lifetime: Duration,
) -> Result<(String, String), PkiError> {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    if let Some(organization) = &spec.organization {
        let name = &mut params.distinguished_name;
        name.push(DnType::OrganizationName, organization);
    }
    let name = &mut params.distinguished_name;
    name.push(DnType::CommonName, &spec.common_name);
    params.not_before = (now - CLOCK_SKEW).into();
    params.not_after = (now + lifetime).into();
    params.serial_number = Some(serial(spec.stem)?);
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::KeyEncipherment,
    ];
    if spec.is_server {
        params
            .extended_key_usages
            .push(ExtendedKeyUsagePurpose::ServerAuth);
    }
    if spec.is_client {
        params
            .extended_key_usages
            .push(ExtendedKeyUsagePurpose::ClientAuth);
    }
    for host in &spec.hosts {
        let host = host.as_str().try_into();
        let host = host.map_err(PkiError::make(spec.stem))?;
        params.subject_alt_names.push(SanType::DnsName(host));
    }
    let addresses = spec.addresses.iter().copied().map(SanType::IpAddress);
    params.subject_alt_names.extend(addresses);
    let key = KeyPair::generate().map_err(PkiError::make(spec.stem))?;
    let issued = params.signed_by(&key, &authority.issuer);
    let issued = issued.map_err(PkiError::make(spec.stem))?;
    Ok((issued.pem(), key.serialize_pem()))
}
