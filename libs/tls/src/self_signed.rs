//! Self-signed certificates for `--auto-tls` and `--peer-auto-tls`. They provide encryption but no authentication.

use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, SystemTime};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose, SanType,
};

use crate::{Error, Settings};

/// A year as etcd defines it.
const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

/// Returns the certificate in `dir`, and generates it if it is missing. `hosts` become IP or DNS SANs.
///
/// # Errors
/// The files cannot be written, or a certificate cannot be made.
pub fn in_directory(dir: &Path, hosts: &[String], years: u64) -> Result<Settings, Error> {
    if years == 0 {
        return Err(Error::Validity);
    }
    let (cert, key) = (dir.join("cert.pem"), dir.join("key.pem"));
    // Earlier releases did not sync these files, so a power cut may have left them empty.
    let is_written = |path: &Path| fs::metadata(path).is_ok_and(|file| file.len() > 0);
    if !is_written(&cert) || !is_written(&key) {
        make(dir, &cert, &key, hosts, years)?;
    }
    Ok(Settings {
        cert: cert.clone(),
        key: key.clone(),
        client_cert: cert,
        client_key: key,
        is_self_signed: true,
        ..Settings::default()
    })
}

fn make(dir: &Path, cert: &Path, key: &Path, hosts: &[String], years: u64) -> Result<(), Error> {
    // As private as the data directory that contains it.
    osutil::fs::create_private_dir(dir).map_err(Error::write(dir))?;
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::OrganizationName, "etcd");
    let now = SystemTime::now();
    let end = u32::try_from(years)
        .ok()
        .and_then(|years| YEAR.checked_mul(years))
        .and_then(|validity| now.checked_add(validity));
    // The date overflows.
    let end = end.ok_or(Error::Validity)?;
    params.not_before = now.into();
    params.not_after = end.into();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![
        KeyUsagePurpose::KeyEncipherment,
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::CrlSign,
    ];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    for host in hosts {
        let name = match host.parse::<IpAddr>() {
            Ok(address) => SanType::IpAddress(address),
            Err(_) => SanType::DnsName(host.as_str().try_into()?),
        };
        if !params.subject_alt_names.contains(&name) {
            params.subject_alt_names.push(name);
        }
    }
    tracing::warn!("automatically generate certificates");
    let pair = KeyPair::generate()?;
    let result = params.self_signed(&pair)?;
    // The key is written first, so that a certificate never exists without it.
    if fs::remove_file(cert).is_ok() {
        osutil::fs::sync_name(cert).map_err(Error::write(cert))?;
    }
    osutil::fs::write_private(key, pair.serialize_pem().as_bytes()).map_err(Error::write(key))?;
    tracing::info!(path = %key.display(), "created key file");
    osutil::fs::write_private(cert, result.pem().as_bytes()).map_err(Error::write(cert))?;
    tracing::info!(path = %cert.display(), "created cert file");
    Ok(())
}
