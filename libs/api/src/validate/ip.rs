//! Validation of IP addresses and CIDRs (apimachinery's `util/validation/ip.go`, strict as since 1.36).

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv6Addr};

use gocompat::net::{parse_cidr_sloppy, parse_ip_sloppy};
use ipnet::IpNet;

use crate::status::field::{Error, Path};

fn is_mapped(ip: &IpAddr) -> bool {
    matches!(ip, IpAddr::V6(ip) if ip.to_ipv4_mapped().is_some())
}

/// An address; not one of IPv4 within IPv6.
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

/// An address in its shortest form.
pub(super) fn canonical(value: &str, path: &Path<'_>, errors: &mut Vec<Error>) -> Option<IpAddr> {
    let found = ip(value, path, errors)?;
    if found.to_string() == value {
        return Some(found);
    }
    let detail = format!("must be in canonical form (\"{found}\")");
    errors.push(Error::invalid(path, value, detail));
    None
}

/// A block of addresses whose own bits are none but those in common.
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
