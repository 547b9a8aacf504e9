//! Addresses and blocks of them (apimachinery's `util/validation/ip.go`, strict as since 1.36).

#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv6Addr};

use crate::status::field::{Error, Path};

/// An address whose numbers may have leading zeros.
fn sloppy(text: &str) -> Option<IpAddr> {
    if let Ok(ip) = text.parse() {
        return Some(ip);
    }
    let number = |part: &str| -> Option<String> {
        let is_well = !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit());
        let rest = part.trim_start_matches('0');
        is_well.then(|| if rest.is_empty() { "0" } else { rest }.to_owned())
    };
    let parts: Option<Vec<String>> = text.split('.').map(number).collect();
    parts?.join(".").parse().ok()
}

fn is_mapped(ip: &IpAddr) -> bool {
    matches!(ip, IpAddr::V6(ip) if ip.to_ipv4_mapped().is_some())
}

/// An address; not one of IPv4 within IPv6.
pub(super) fn ip(value: &str, path: &Path<'_>, errors: &mut Vec<Error>) -> Option<IpAddr> {
    let Some(found) = sloppy(value) else {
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

/// A block of addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Block {
    bits: u128,
    width: u32,
    /// How many bits its addresses have in common.
    pub(super) length: u32,
}

impl Block {
    fn of(ip: IpAddr, length: u32) -> Option<Self> {
        let (bits, width) = match ip {
            IpAddr::V4(ip) => (u128::from(ip.to_bits()), 32),
            IpAddr::V6(ip) => (ip.to_bits(), 128),
        };
        (length <= width).then_some(Self {
            bits,
            width,
            length,
        })
    }

    fn masked(self) -> u128 {
        let low = self.width - self.length;
        if low >= 128 {
            return 0;
        }
        (self.bits >> low) << low
    }

    /// Whether the other block's first address lies in this one.
    pub(super) fn contains(self, other: Self) -> bool {
        let first = Self {
            bits: other.masked(),
            ..self
        };
        self.width == other.width && first.masked() == self.masked()
    }
}

/// A block of addresses whose own bits are none but those in common.
pub(super) fn cidr(value: &str, path: &Path<'_>, errors: &mut Vec<Error>) -> Option<Block> {
    let parts = value.split_once('/');
    let digits = parts.map_or("", |(_, length)| length);
    let is_number = !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit());
    let found = parts.filter(|_| is_number).and_then(|(ip, length)| {
        let ip = sloppy(ip)?;
        Block::of(ip, length.parse().ok()?)
    });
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
    } else if found.masked() != found.bits {
        "must not have bits set beyond the prefix length"
    } else {
        return Some(found);
    };
    errors.push(Error::invalid(path, value, detail));
    Some(found)
}
