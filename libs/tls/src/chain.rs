//! Chain verification by the rules of Go's `crypto/x509`, for certificates that webpki rejects for their form.
//!
//! Go accepts a leaf of version 1 (what `openssl x509 -req` makes without extensions), a leaf that is marked
//! as a CA, and critical certificate policies. Name and policy constraints are not evaluated here, so a chain
//! that has any counts only if webpki accepts it.

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, UnixTime};
use x509_parser::extensions::{ParsedExtension, X509Extension};
use x509_parser::oid_registry::{
    OID_X509_EXT_NAME_CONSTRAINTS, OID_X509_EXT_POLICY_CONSTRAINTS, OID_X509_EXT_POLICY_MAPPINGS,
};
use x509_parser::prelude::{FromDer as _, X509Certificate, X509Version};

use crate::signature::is_signed_by;

/// Signatures that are checked for one chain at most; Go has the same bound.
const SIGNATURES_MAX: usize = 100;

/// The purpose for which a certificate is verified.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Usage {
    Client,
    Server,
}

/// Whether a client certificate chains to one of `roots` by Go's rules. A fallback after webpki: a chain with name or
/// policy constraints is never accepted.
#[must_use]
pub fn is_client_of(
    roots: &[CertificateDer<'_>],
    leaf: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    now: UnixTime,
) -> bool {
    verify(roots, leaf, intermediates, now, Usage::Client).is_ok()
}

/// Looks for a path from `leaf` to one of `roots`. Host names are not checked.
pub(crate) fn verify(
    roots: &[CertificateDer<'_>],
    leaf: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    now: UnixTime,
    usage: Usage,
) -> Result<(), CertificateError> {
    let parsed = Certificate::parse(leaf).ok_or(CertificateError::BadEncoding)?;
    let search = Search {
        roots: roots.iter().filter_map(Certificate::parse).collect(),
        intermediates: intermediates
            .iter()
            .filter_map(Certificate::parse)
            .collect(),
        now: i64::try_from(now.as_secs()).unwrap_or(i64::MAX),
        usage,
    };
    search.check(&parsed.x509)?;
    let mut budget = SIGNATURES_MAX;
    match search.reaches_root(&parsed, 0, &mut budget) {
        true => Ok(()),
        false => Err(CertificateError::UnknownIssuer),
    }
}

struct Certificate<'a> {
    der: &'a [u8],
    x509: X509Certificate<'a>,
}

impl<'a> Certificate<'a> {
    fn parse(der: &'a CertificateDer<'_>) -> Option<Self> {
        let (rest, x509) = X509Certificate::from_der(der).ok()?;
        let is_sound = rest.is_empty()
            && x509.extensions_map().is_ok()
            && (x509.version() == X509Version::V3 || x509.extensions().is_empty())
            && x509.signature == x509.signature_algorithm;
        is_sound.then_some(Self { der, x509 })
    }
}

struct Search<'a> {
    roots: Vec<Certificate<'a>>,
    intermediates: Vec<Certificate<'a>>,
    now: i64,
    usage: Usage,
}

impl Search<'_> {
    /// `depth` counts the intermediates from the leaf up to and including `child`. The budget also ends cycles.
    fn reaches_root(&self, child: &Certificate<'_>, depth: usize, budget: &mut usize) -> bool {
        let roots = self.roots.iter().map(|root| (root, true));
        let intermediates = self.intermediates.iter().map(|other| (other, false));
        for (parent, is_root) in roots.chain(intermediates) {
            if parent.x509.subject().as_raw() != child.x509.issuer().as_raw()
                || parent.der == child.der && !is_root
                || !may_sign(&parent.x509, is_root, depth)
                || self.check(&parent.x509).is_err()
            {
                continue;
            }
            let Some(left) = budget.checked_sub(1) else {
                return false;
            };
            *budget = left;
            if is_signed_by(child.der, parent.x509.public_key().raw)
                && (is_root || self.reaches_root(parent, depth + 1, budget))
            {
                return true;
            }
        }
        false
    }

    /// The checks for every certificate of a path, including the root.
    fn check(&self, certificate: &X509Certificate<'_>) -> Result<(), CertificateError> {
        let validity = certificate.validity();
        if self.now < validity.not_before.timestamp() {
            return Err(CertificateError::NotValidYet);
        }
        if self.now > validity.not_after.timestamp() {
            return Err(CertificateError::Expired);
        }
        if !certificate.extensions().iter().all(is_handled) {
            return Err(CertificateError::UnhandledCriticalExtension);
        }
        let purposes = certificate.extended_key_usage();
        let purposes = purposes.map_err(|_| CertificateError::BadEncoding)?;
        let fits = purposes.is_none_or(|purposes| match self.usage {
            Usage::Client => purposes.value.any || purposes.value.client_auth,
            Usage::Server => purposes.value.any || purposes.value.server_auth,
        });
        fits.then_some(()).ok_or(CertificateError::InvalidPurpose)
    }
}

/// Whether `issuer` may stand above so many intermediates.
fn may_sign(issuer: &X509Certificate<'_>, is_root: bool, intermediates: usize) -> bool {
    let is_ca = match issuer.basic_constraints() {
        Ok(Some(found)) => {
            let max = found.value.path_len_constraint;
            found.value.ca && max.is_none_or(|max| intermediates <= max as usize)
        }
        // Only explicit trust makes a CA of a certificate that cannot say that it is one.
        Ok(None) => is_root && issuer.version() != X509Version::V3,
        Err(_) => false,
    };
    let usage = issuer.key_usage();
    is_ca && usage.is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()))
}

fn is_handled(extension: &X509Extension<'_>) -> bool {
    let constraints = [
        OID_X509_EXT_NAME_CONSTRAINTS,
        OID_X509_EXT_POLICY_CONSTRAINTS,
        OID_X509_EXT_POLICY_MAPPINGS,
    ];
    match extension.parsed_extension() {
        _ if constraints.contains(&extension.oid) => false,
        ParsedExtension::BasicConstraints(_)
        | ParsedExtension::KeyUsage(_)
        | ParsedExtension::ExtendedKeyUsage(_)
        | ParsedExtension::SubjectAlternativeName(_)
        | ParsedExtension::CertificatePolicies(_)
        | ParsedExtension::CRLDistributionPoints(_) => true,
        _ => !extension.critical,
    }
}
