//! Certificate name checks: the common name, and matching subject alternative names (SANs) against a host or address.

use std::net::IpAddr;
use std::path::Path;

use rustls::pki_types::CertificateDer;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::{Error, Rejected, files};

/// The subject's common name; the last of several, as in Go.
pub(crate) fn common_name(der: &CertificateDer<'_>) -> Option<String> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let names = certificate.subject().iter_common_name();
    let last = names.last()?.as_str().ok()?;
    Some(last.to_owned())
}

/// The common name in a file's first certificate; nothing if it names none.
///
/// # Errors
/// The file cannot be read, or holds no certificate.
pub fn common_name_in(path: &Path) -> Result<Option<String>, Error> {
    Ok(files::chain(path)?.first().and_then(common_name))
}

/// Whether a certificate is valid for a host, be it a name or an address.
pub(crate) fn is_for_host(der: &CertificateDer<'_>, host: &str) -> bool {
    let names = Names::of(der);
    match host.parse::<IpAddr>() {
        Ok(address) => {
            let mut addresses = names.addresses.iter();
            addresses.any(|known| known.to_canonical() == address.to_canonical())
        }
        Err(_) => names.hosts.iter().any(|pattern| matches(pattern, host)),
    }
}

/// A wildcard stands for exactly one leftmost label. Unlike webpki, Go allows one such as `*.etcd`.
fn matches(pattern: &str, host: &str) -> bool {
    let host = host.strip_suffix('.').unwrap_or(host);
    match (pattern.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((label, rest))) => {
            !label.is_empty() && !domain.is_empty() && domain.eq_ignore_ascii_case(rest)
        }
        _ => !host.is_empty() && pattern.eq_ignore_ascii_case(host),
    }
}

/// The IP and DNS SANs of a certificate.
#[derive(Debug, Default)]
pub(crate) struct Names {
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) hosts: Vec<String>,
}

impl Names {
    pub(crate) fn of(der: &CertificateDer<'_>) -> Self {
        let mut names = Self::default();
        let Ok((_, certificate)) = X509Certificate::from_der(der) else {
            return names;
        };
        let Ok(Some(alternatives)) = certificate.subject_alternative_name() else {
            return names;
        };
        for name in &alternatives.value.general_names {
            match name {
                GeneralName::DNSName(host) => names.hosts.push((*host).to_owned()),
                GeneralName::IPAddress(bytes) => names.addresses.extend(address(bytes)),
                _ => {}
            }
        }
        names
    }

    /// Rejects a client whose address no SAN covers. A certificate without SANs is accepted from any address.
    pub(crate) async fn check(self, remote: IpAddr) -> Result<(), Rejected> {
        let remote = remote.to_canonical();
        if self.addresses.is_empty() && self.hosts.is_empty() || self.addresses.contains(&remote) {
            return Ok(());
        }
        if self.hosts.is_empty() {
            let valid: Vec<String> = self.addresses.iter().map(IpAddr::to_string).collect();
            return Err(Rejected::Name(format!(
                "x509: certificate is valid for {}, not {remote}",
                valid.join(", ")
            )));
        }
        let hosts = self.hosts.clone();
        let lookup = tokio::task::spawn_blocking(move || is_among(remote, &hosts));
        match lookup.await {
            Ok(true) => Ok(()),
            _ => {
                let hosts: Vec<String> =
                    self.hosts.iter().map(|host| format!("{host:?}")).collect();
                Err(Rejected::Name(format!(
                    "tls: \"{remote}\" does not match any of DNSNames [{}]",
                    hosts.join(" ")
                )))
            }
        }
    }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    match bytes.len() {
        4 => <[u8; 4]>::try_from(bytes).ok().map(IpAddr::from),
        _ => <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from),
    }
}

/// Whether an address matches a DNS SAN, by reverse lookup (with wildcards) or by forward lookup.
fn is_among(address: IpAddr, hosts: &[String]) -> bool {
    if let Ok(name) = dns_lookup::lookup_addr(&address) {
        let name = name.trim_end_matches('.');
        let is_named = |host: &String| match host.strip_prefix('*') {
            Some(domain) if domain.starts_with('.') => name.ends_with(domain),
            _ => host == name,
        };
        if hosts.iter().any(is_named) {
            return true;
        }
    }
    let plain = hosts.iter().filter(|host| !host.starts_with("*."));
    plain
        .filter_map(|host| dns_lookup::lookup_host(host).ok())
        .any(|found| {
            found
                .into_iter()
                .any(|one: IpAddr| one.to_canonical() == address)
        })
}
