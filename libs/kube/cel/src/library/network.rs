//! URLs, IP addresses and CIDRs.

use std::net::IpAddr;

use gocompat::quote::quote;
use ipnet::IpNet;

use super::{Body, Cost, Registry};
use crate::error::{Error, Result, fail};
use crate::formats::ip::{parse_address, parse_prefix};
use crate::formats::url::Url;
use crate::value::{Library, Value};

const CIDR_ERROR: &str = "network address parse error during conversion from string";

pub(super) fn register(registry: &mut Registry) {
    register_urls(registry);
    register_addresses(registry);
    register_cidrs(registry);
}

fn register_urls(registry: &mut Registry) {
    registry.typed(
        "url",
        "(string) -> URL",
        Cost::Transform,
        |args| match Url::parse(args[0].expect_str()?) {
            Ok(url) => Ok(Library::Url(url.into()).into()),
            Err(error) => fail!("URL parse error during conversion from string: {error}"),
        },
    );
    registry.typed("isURL", "(string) -> bool", Cost::Unit, |args| {
        Ok(Url::parse_request(args[0].expect_str()?).is_ok().into())
    });
    let parts: [(&str, Body); 5] = [
        ("getScheme", |args| Ok(url(&args[0])?.scheme.clone().into())),
        ("getHost", |args| Ok(url(&args[0])?.host.clone().into())),
        ("getHostname", |args| {
            Ok(url(&args[0])?.hostname_and_port().0.to_owned().into())
        }),
        ("getPort", |args| {
            Ok(url(&args[0])?.hostname_and_port().1.to_owned().into())
        }),
        ("getEscapedPath", |args| {
            Ok(url(&args[0])?.escaped_path.clone().into())
        }),
    ];
    for (name, body) in parts {
        registry.typed(name, "URL.() -> string", Cost::Unit, body);
    }
    registry.typed(
        "getQuery",
        "URL.() -> map(string, list(string))",
        Cost::Unit,
        |args| {
            let parameters = url(&args[0])?.query().into_iter();
            Ok(Value::map(parameters.map(|(key, values)| {
                (key.into(), Value::list(values.into_iter().map(Value::from)))
            })))
        },
    );
}

fn register_addresses(registry: &mut Registry) {
    registry.typed("ip", "(string) -> IP", Cost::Scan, |args| {
        Ok(Library::Ip(address(&args[0])?).into())
    });
    registry.typed("isIP", "(string) -> bool", Cost::Scan, |args| {
        Ok(address(&args[0]).is_ok().into())
    });
    registry.typed(
        "ip.isCanonical",
        "(string) -> bool",
        Cost::ScanTwice,
        |args| Ok((address(&args[0])?.to_string() == args[0].expect_str()?).into()),
    );
    registry.typed("family", "IP.() -> int", Cost::Unit, |args| {
        Ok(Value::Int(if address(&args[0])?.is_ipv4() { 4 } else { 6 }))
    });
    let classes: [(&str, Body); 5] = [
        ("isUnspecified", |args| {
            Ok(address(&args[0])?.is_unspecified().into())
        }),
        ("isLoopback", |args| {
            Ok(address(&args[0])?.is_loopback().into())
        }),
        ("isLinkLocalMulticast", |args| {
            Ok(is_link_local_multicast(address(&args[0])?).into())
        }),
        ("isLinkLocalUnicast", |args| {
            Ok(is_link_local_unicast(address(&args[0])?).into())
        }),
        ("isGlobalUnicast", |args| {
            Ok(is_global_unicast(address(&args[0])?).into())
        }),
    ];
    for (name, body) in classes {
        registry.typed(name, "IP.() -> bool", Cost::Unit, body);
    }
}

fn register_cidrs(registry: &mut Registry) {
    registry.typed("cidr", "(string) -> CIDR", Cost::Scan, |args| {
        Ok(Library::Cidr(network(&args[0])?).into())
    });
    registry.typed("isCIDR", "(string) -> bool", Cost::Scan, |args| {
        Ok(network(&args[0]).is_ok().into())
    });
    registry.typed("ip", "CIDR.() -> IP", Cost::Unit, |args| {
        Ok(Library::Ip(network(&args[0])?.addr()).into())
    });
    registry.typed("masked", "CIDR.() -> CIDR", Cost::Unit, |args| {
        Ok(Library::Cidr(network(&args[0])?.trunc()).into())
    });
    registry.typed("prefixLength", "CIDR.() -> int", Cost::Unit, |args| {
        Ok(Value::Int(network(&args[0])?.prefix_len().into()))
    });
    for (operand, parses) in [("string", true), ("IP", false)] {
        registry.typed(
            "containsIP",
            &format!("CIDR.({operand}) -> bool"),
            Cost::Subnet {
                of_cidr: false,
                parses,
            },
            |args| {
                // Kubernetes does not pass on why the address is invalid.
                let address = address(&args[1]).or(Err(Error::NO_SUCH_OVERLOAD))?;
                Ok(network(&args[0])?.contains(&address).into())
            },
        );
    }
    for (operand, parses) in [("string", true), ("CIDR", false)] {
        registry.typed(
            "containsCIDR",
            &format!("CIDR.({operand}) -> bool"),
            Cost::Subnet {
                of_cidr: true,
                parses,
            },
            |args| Ok(network(&args[0])?.contains(&network(&args[1])?).into()),
        );
    }
}

fn url<'v>(value: &'v Value<'_>) -> Result<&'v Url> {
    match value.as_library() {
        Some(Library::Url(url)) => Ok(url),
        _ => Err(Error::NO_SUCH_OVERLOAD),
    }
}

/// An address, or a string that is one.
fn address(value: &Value<'_>) -> Result<IpAddr> {
    if let Some(Library::Ip(address)) = value.as_library() {
        return Ok(*address);
    }
    let text = value.expect_str()?;
    match parse_address(text) {
        Err(error) => fail!(
            "IP Address {} parse error during conversion from string: {error}",
            quote(text)
        ),
        Ok((_, true)) => fail!("IP address {} with zone value is not allowed", quote(text)),
        Ok((address, _)) if is_mapped(address) => {
            fail!("IPv4-mapped IPv6 address {} is not allowed", quote(text))
        }
        Ok((address, _)) => Ok(address),
    }
}

/// A CIDR, or a string that is one.
fn network(value: &Value<'_>) -> Result<IpNet> {
    if let Some(Library::Cidr(network)) = value.as_library() {
        return Ok(*network);
    }
    let text = value.expect_str()?;
    match parse_prefix(text) {
        Err(error) => fail!("{CIDR_ERROR}: {CIDR_ERROR}: {error}"),
        Ok(network) if is_mapped(network.addr()) => fail!(
            "{CIDR_ERROR}: IPv4-mapped IPv6 address {} is not allowed",
            quote(text)
        ),
        Ok(network) => Ok(network),
    }
}

fn is_mapped(address: IpAddr) -> bool {
    address.to_canonical() != address
}

fn is_link_local_multicast(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => matches!(address.octets(), [224, 0, 0, _]),
        IpAddr::V6(address) => address.segments()[0] & 0xff0f == 0xff02,
    }
}

fn is_link_local_unicast(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    }
}

fn is_global_unicast(address: IpAddr) -> bool {
    let is_broadcast = matches!(address, IpAddr::V4(address) if address.is_broadcast());
    !(is_broadcast
        || address.is_unspecified()
        || address.is_loopback()
        || address.is_multicast()
        || is_link_local_unicast(address))
}
