//! Keeps a registry from leading a pull to the loopback of a local node's host.
//!
//! A URL is checked for an address, and a name while it is resolved for the connection, so that a second answer of its
//! DNS server cannot differ from the checked one.

#[cfg(test)]
mod tests;

use std::net::{IpAddr, SocketAddr};

use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

/// Holds the refused URL or name.
#[derive(Debug, thiserror::Error)]
#[error("{0} is on the host's loopback, to which only a registry on localhost may refer")]
pub(super) struct Refused(pub(super) String);

/// The system's resolver, which fails for a name that has an address on loopback.
pub(super) struct Resolver;

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(look_up(name.as_str().to_owned()))
    }
}

/// Whether the URL alone shows that it leads to loopback.
pub(super) fn is_named_by(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default();
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => contains(address),
        Err(_) => host.trim_end_matches('.').rsplit('.').next() == Some("localhost"),
    }
}

async fn look_up(name: String) -> Result<Addrs, Box<dyn std::error::Error + Send + Sync>> {
    let found = tokio::net::lookup_host((name.clone(), 0_u16)).await?;
    let addresses: Vec<SocketAddr> = found.collect();
    if addresses.iter().any(|address| contains(address.ip())) {
        return Err(Refused(name).into());
    }
    let addresses: Addrs = Box::new(addresses.into_iter());
    Ok(addresses)
}

/// Linux connects the unspecified address to loopback too.
fn contains(address: IpAddr) -> bool {
    let address = address.to_canonical();
    address.is_loopback() || address.is_unspecified()
}
