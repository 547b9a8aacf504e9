//! Where a request comes from: the peer, or the client that a trusted proxy names.

use std::net::{IpAddr, SocketAddr};

use http::{HeaderMap, HeaderName, HeaderValue};
use ipnet::IpNet;

use crate::settings::contains;

pub(super) const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
pub(super) const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

pub(super) struct Origin {
    pub(super) address: IpAddr,
    /// The address as text.
    pub(super) header: HeaderValue,
    pub(super) is_https: bool,
    /// It was named by a trusted proxy.
    pub(super) is_forwarded: bool,
}

impl Origin {
    pub(super) fn new(address: IpAddr, is_https: bool) -> Self {
        let address = address.to_canonical();
        let header = address.to_string().try_into().expect("an address is ASCII");
        Self {
            address,
            header,
            is_https,
            is_forwarded: false,
        }
    }

    /// The client behind this peer, if that is trusted. Each proxy appends its own peer to `X-Forwarded-For`, so all
    /// before the last untrusted address is the client's own text.
    pub(super) fn behind(&self, trusted: &[IpNet], headers: &HeaderMap) -> Option<Box<Self>> {
        if !contains(trusted, self.address) {
            return None;
        }
        let mut client = self.address;
        for hop in last_first(headers, FORWARDED_FOR).map_while(address) {
            client = hop;
            if !contains(trusted, hop) {
                break;
            }
        }
        let scheme = last_first(headers, FORWARDED_PROTO).next();
        let is_https = scheme.map_or(self.is_https, |it| {
            it.eq_ignore_ascii_case(b"https") || it == b"wss"
        });
        Some(Box::new(Self {
            is_forwarded: true,
            ..Self::new(client, is_https)
        }))
    }
}

fn last_first(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &[u8]> {
    let lines = headers.get_all(name).into_iter().rev();
    lines
        .flat_map(|it| it.as_bytes().rsplit(|byte| *byte == b','))
        .map(<[u8]>::trim_ascii)
}

fn address(text: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(text).ok()?;
    let address = text
        .parse()
        .or_else(|_| text.parse().map(|it: SocketAddr| it.ip()));
    address.ok().map(|it| it.to_canonical())
}
