//! Validation of the certificate chain and the times with which a PodCertificateRequest is issued.

use jiff::Timestamp;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::X509Certificate;

use super::x509;
use crate::pem;
use crate::unstructured::int;
use crate::validate::Host;
use crate::validate::field::Field;

const CHAIN_BYTES_MAX: usize = 100 * 1024;
const MINUTE: i64 = 60;
const NANOS: i64 = 1_000_000_000;

pub(super) fn check(request: &Field<'_>, host: &dyn Host) {
    let chain = request.get("status.certificateChain");
    if !chain.max_bytes(CHAIN_BYTES_MAX) {
        return;
    }
    let blocks = pem::blocks(chain.text());
    let leaf = match leaf(&blocks) {
        Ok(leaf) => leaf,
        Err(reason) => return chain.invalid_text(reason),
    };
    names(&chain, &leaf);
    let stub = request.get("spec.stubPKCS10Request");
    let der = pem::bytes(stub.text());
    let Some(requested) = x509::request(&der) else {
        return stub.invalid_hidden("must be a valid PKCS#10 CSR");
    };
    if requested.certification_request_info.subject_pki.raw != leaf.public_key().raw {
        return chain.invalid("leaf certificate was not issued to the requested public key");
    }
    let status = request.get("status");
    for name in ["notBefore", "notAfter"] {
        status
            .get(name)
            .require("must be present and consistent with the issued certificate");
    }
    let detail = "must be present and in the range [notbefore+10min, notafter-10min]";
    status.get("beginRefreshAt").require(detail);
    if request.error_count() == 0 && times(request, &leaf, host.now()) {
        let fault = blocks[1..].iter().find_map(intermediate_fault);
        fault.into_iter().for_each(|reason| chain.invalid(reason));
    }
}

fn leaf(blocks: &[pem::Block]) -> Result<X509Certificate<'_>, &'static str> {
    let first = blocks.first();
    let first = first.ok_or("issued certificate chain must contain at least one certificate")?;
    if first.label != pem::CERTIFICATE {
        return Err("issued certificate chain must consist entirely of CERTIFICATE PEM blocks");
    }
    x509::certificate(&first.der).ok_or("leaf certificate does not parse as valid X.509")
}

fn intermediate_fault(block: &pem::Block) -> Option<&'static str> {
    if block.label != pem::CERTIFICATE {
        // The misspelling is Kubernetes'.
        return Some("issued certificate chain must consist entirely of CERTFICATE PEM blocks");
    }
    let is_malformed = x509::certificate(&block.der).is_none();
    is_malformed.then_some("intermediate certificate does not parse as valid X.509")
}

fn names(chain: &Field<'_>, leaf: &X509Certificate<'_>) {
    let extension = leaf.subject_alternative_name().ok().flatten();
    for name in extension
        .iter()
        .flat_map(|names| &names.value.general_names)
    {
        let (name, faults): (_, &[(bool, &str)]) = match *name {
            GeneralName::DNSName(name) => (
                name,
                &[
                    (
                        name.is_empty(),
                        "leaf certificate should not contain empty DNSName",
                    ),
                    (
                        name.contains(".."),
                        "leaf certificate's DNSName should not contain '..'",
                    ),
                    (
                        name.starts_with('.') || name.ends_with('.'),
                        "leaf certificate's DNSName should not start or end with '.'",
                    ),
                ],
            ),
            GeneralName::RFC822Name(name) => (
                name,
                &[(
                    !is_email_address(name),
                    "leaf certificate should not contain invalid EmailAddress",
                )],
            ),
            _ => continue,
        };
        for (_, reason) in faults.iter().filter(|(is_faulty, _)| *is_faulty) {
            chain.invalid_as(name, *reason);
        }
    }
}

fn is_email_address(address: &str) -> bool {
    let is_atom = |atom: &str| !atom.is_empty() && !atom.contains(|c| " @,;:\\".contains(c));
    let parts = address.split_once('@');
    parts.is_some_and(|(user, host)| user.split('.').chain(host.split('.')).all(is_atom))
}

/// Reports the first time that disagrees with the certificate or the spec, and returns whether all agree.
fn times(request: &Field<'_>, leaf: &X509Certificate<'_>, now: Option<i64>) -> bool {
    let status = request.get("status");
    let [start, end, refresh] =
        ["notBefore", "notAfter", "beginRefreshAt"].map(|name| status.get(name));
    let seconds = |time: &Field<'_>| time.text().parse().map_or(0, Timestamp::as_second);
    let (not_before, not_after) = (
        leaf.validity().not_before.timestamp(),
        leaf.validity().not_after.timestamp(),
    );
    let (lifetime, max) = (
        not_after - not_before,
        int(&request.value["spec"]["maxExpirationSeconds"]),
    );
    let nanos = lifetime.saturating_mul(NANOS).into();
    let duration = status.get("certificateChain").holding(&nanos);
    let too_long =
        format!("leaf certificate lifetime must be <= spec.maxExpirationSeconds ({max})");
    let rules = [
        (
            start,
            seconds(&start) == not_before,
            "must be set to the NotBefore time encoded in the leaf certificate",
        ),
        (
            start,
            now.is_none_or(|now| (now - not_before).abs() < 5 * MINUTE),
            "must be set to within 5 minutes of kube-apiserver's current time",
        ),
        (
            end,
            seconds(&end) == not_after,
            "must be set to the NotAfter time encoded in the leaf certificate",
        ),
        (
            duration,
            lifetime >= 60 * MINUTE,
            "leaf certificate lifetime must be >= 1 hour",
        ),
        (duration, lifetime <= max, &too_long),
        (
            refresh,
            seconds(&refresh) >= not_before + 10 * MINUTE,
            "must be at least 10 minutes after status.notBefore",
        ),
        (
            refresh,
            seconds(&refresh) <= not_after - 10 * MINUTE,
            "must be at least 10 minutes before status.notAfter",
        ),
    ];
    let broken = rules.iter().find(|(_, holds, _)| !holds);
    broken
        .inspect(|(field, _, reason)| field.invalid(*reason))
        .is_none()
}
