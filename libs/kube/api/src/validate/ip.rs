//! Validation of IP addresses and CIDRs (apimachinery's `util/validation/ip.go`, strict as since 1.36).

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv6Addr};

use gocompat::net::{parse_cidr_sloppy, parse_ip_sloppy};
use ipnet::IpNet;
use serde_json::Value;

use super::field::Field;
use crate::status::field::{Error, Path};

fn is_mapped(ip: &IpAddr) -> bool {
    matches!(ip, IpAddr::V6(ip) if ip.to_ipv4_mapped().is_some())
}

/// Validates an IP address, which must not be IPv4-mapped.
pub(super) fn ip(value: &str, path: &Path<'_>, errors: &mut Vec<Error>) -> Option<IpAddr> {
    let Some(found) = parse_ip_sloppy(value) else {
        let detail = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
        errors.push(Error::invalid(path, value, detail));
        return None;
    };
    if value.parse::<IpAddr>().is_err() {
        errors.push(Error::invalid(path, value, "must not have leading 0s"));
    } else if is_mapped(&found) {
        let detail = "must not be an IPv4-mapped IPv6 address";
        errors.push(Error::invalid(path, value, detail));
    } else {
        return Some(found);
    }
    None
}

/// Requires an IP address in canonical form.
pub(super) fn canonical(value: &str, path: &Path<'_>, errors: &mut Vec<Error>) -> Option<IpAddr> {
    let found = ip(value, path, errors)?;
    if found.to_string() == value {
        return Some(found);
    }
    let detail = format!("must be in canonical form (\"{found}\")");
    errors.push(Error::invalid(path, value, detail));
    None
}

/// Validates a CIDR, whose host bits must be zero.
pub(super) fn cidr(value: &str, path: &Path<'_>, errors: &mut Vec<Error>) -> Option<IpNet> {
    let parts = value.split_once('/');
    let found = parse_cidr_sloppy(value).and_then(|(ip, length)| IpNet::new(ip, length).ok());
    let (Some(found), Some((own, length))) = (found, parts) else {
        let detail = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
        errors.push(Error::invalid(path, value, detail));
        return None;
    };
    let detail = if own.parse::<IpAddr>().is_err() || (length.len() > 1 && length.starts_with('0'))
    {
        "must not have leading 0s in IP or prefix length"
    } else if own
        .parse::<Ipv6Addr>()
        .is_ok_and(|ip| ip.to_ipv4_mapped().is_some())
    {
        "must not have an IPv4-mapped IPv6 address"
    } else if found.network() != found.addr() {
        "must not have bits set beyond the prefix length"
    } else {
        return Some(found);
    };
    errors.push(Error::invalid(path, value, detail));
    Some(found)
}

/// Rejects unspecified, loopback and link-local addresses.
pub(super) fn reachable(ip: IpAddr, own: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (is_local, is_local_multicast) = match ip {
        IpAddr::V4(it) => (it.is_link_local(), it.octets()[..3] == [224, 0, 0]),
        IpAddr::V6(it) => (
            it.is_unicast_link_local(),
            it.segments()[0] & 0xff0f == 0xff02,
        ),
    };
    let mut reject = |detail: String| errors.push(Error::invalid(path, own, detail));
    if ip.is_unspecified() {
        reject(format!("may not be unspecified ({own})"));
    }
    if ip.is_loopback() {
        reject("may not be in the loopback range (127.0.0.0/8, ::1/128)".to_owned());
    }
    if is_local {
        reject("may not be in the link-local range (169.254.0.0/16, fe80::/10)".to_owned());
    }
    if is_local_multicast {
        reject("may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)".to_owned());
    }
}

/// A CIDR in canonical form.
pub(super) fn canonical_cidr(value: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let before = errors.len();
    let found = cidr(value, path, errors);
    if let Some(found) = found.filter(|found| errors.len() == before && found.to_string() != value)
    {
        errors.push(Error::invalid(
            path,
            value,
            format!("must be in canonical form (\"{found}\")"),
        ));
    }
}

/// Validates an address and returns it. One that the stored object has need not be strictly valid.
pub(super) fn unless_stored<'a>(
    field: &Field<'_>,
    mut stored: impl Iterator<Item = &'a Value>,
) -> Option<IpAddr> {
    let mut errors = Vec::new();
    let found = ip(field.text(), &field.path, &mut errors);
    if found.is_none() && stored.any(|old| old == field.value) {
        return parse_ip_sloppy(field.text()).map(|ip| ip.to_canonical());
    }
    field.report(errors);
    found
}

/// The address of an interface with its prefix length, in canonical form.
pub(super) fn interface_address(field: &Field<'_>) {
    let Some((ip, length)) = parse_cidr_sloppy(field.text()) else {
        return field
            .invalid("must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)");
    };
    let length = if is_mapped(&ip) && length > 32 {
        length.saturating_sub(96)
    } else {
        length
    };
    let canonical = format!("{}/{length}", ip.to_canonical());
    if canonical != field.text() {
        field.invalid(format!("must be in canonical form (\"{canonical}\")"));
    }
}
