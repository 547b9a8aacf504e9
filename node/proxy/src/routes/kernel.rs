//! Syncs the kernel's routing table with the desired pod routes, over rtnetlink.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use futures::TryStreamExt;
use nftables::Prefix;
use rtnetlink::packet_route::route::{
    RouteAddress, RouteAttribute, RouteHeader, RouteMessage, RouteProtocol,
};
use rtnetlink::{Handle, RouteMessageBuilder, new_connection};

use super::Routes;

/// By this number our routes are known; `ip route` shows it as `proto 80`.
pub(crate) const OURS: RouteProtocol = RouteProtocol::Other(80);

/// Why routes are not as they should be.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to open route netlink socket: {0}")]
    Connection(#[from] std::io::Error),
    #[error("failed to list routes: {0}")]
    List(#[source] rtnetlink::Error),
    #[error("failed to add route to {network} via {via}: {source}")]
    Add {
        network: Prefix,
        via: IpAddr,
        source: rtnetlink::Error,
    },
}

/// Replaces this proxy's routes with `wanted`. Attempts all of them, and returns the first error.
pub(crate) async fn set(wanted: &Routes) -> Result<(), Error> {
    let (connection, handle, _) = new_connection()?;
    let connection = tokio::spawn(connection);
    let done = change(&handle, wanted).await;
    connection.abort();
    done
}

/// The gateways of our IPv4 routes.
pub(crate) async fn ipv4_gateways() -> Result<BTreeSet<Ipv4Addr>, Error> {
    let (connection, handle, _) = new_connection()?;
    let connection = tokio::spawn(connection);
    let routes = list(&handle, false).await;
    connection.abort();
    let gateway = |route: &RouteMessage| match ends(route)? {
        (_, IpAddr::V4(gateway)) => Some(gateway),
        (_, IpAddr::V6(_)) => None,
    };
    Ok(routes?.iter().filter_map(gateway).collect())
}

async fn change(handle: &Handle, wanted: &Routes) -> Result<(), Error> {
    let mut there = Routes::new();
    for ipv6 in [false, true] {
        for route in list(handle, ipv6).await? {
            let Some((network, via)) = ends(&route) else {
                continue;
            };
            if wanted.get(&network) == Some(&via) {
                there.insert(network, via);
            } else if let Err(error) = handle.route().del(route).execute().await {
                tracing::warn!(%network, %error, "failed to delete stale route");
            }
        }
    }
    let mut done = Ok(());
    for (network, via) in wanted {
        if there.contains_key(network) {
            continue;
        }
        if let Err(source) = handle.route().add(route(network, *via)).execute().await {
            let (network, via) = (*network, *via);
            done = done.and(Err(Error::Add {
                network,
                via,
                source,
            }));
        }
    }
    done
}

async fn list(handle: &Handle, ipv6: bool) -> Result<Vec<RouteMessage>, Error> {
    let all = if ipv6 {
        RouteMessageBuilder::<std::net::Ipv6Addr>::new().build()
    } else {
        RouteMessageBuilder::<std::net::Ipv4Addr>::new().build()
    };
    let routes: Vec<RouteMessage> = handle
        .route()
        .get(all)
        .execute()
        .try_collect()
        .await
        .map_err(Error::List)?;
    let is_ours = |route: &RouteMessage| {
        route.header.protocol == OURS && route.header.table == RouteHeader::RT_TABLE_MAIN
    };
    Ok(routes.into_iter().filter(is_ours).collect())
}

/// Where a route leads, and through whom.
fn ends(route: &RouteMessage) -> Option<(Prefix, IpAddr)> {
    let address = |address: &RouteAddress| match address {
        RouteAddress::Inet(address) => Some(IpAddr::from(*address)),
        RouteAddress::Inet6(address) => Some(IpAddr::from(*address)),
        _ => None,
    };
    let (mut network, mut via) = (None, None);
    for attribute in &route.attributes {
        match attribute {
            RouteAttribute::Destination(to) => network = address(to),
            RouteAttribute::Gateway(through) => via = address(through),
            _ => {}
        }
    }
    let network = Prefix::new(network?, route.header.destination_prefix_length).ok()?;
    Some((network, via?))
}

fn route(network: &Prefix, via: IpAddr) -> RouteMessage {
    match (network.address(), via) {
        (IpAddr::V4(to), IpAddr::V4(via)) => RouteMessageBuilder::<std::net::Ipv4Addr>::new()
            .destination_prefix(to, network.length())
            .gateway(via)
            .protocol(OURS)
            .build(),
        (IpAddr::V6(to), IpAddr::V6(via)) => RouteMessageBuilder::<std::net::Ipv6Addr>::new()
            .destination_prefix(to, network.length())
            .gateway(via)
            .protocol(OURS)
            .build(),
        _ => unreachable!("networks are paired with addresses of their family"),
    }
}
