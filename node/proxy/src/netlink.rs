//! Shared netlink calls, kept off the async threads. The kernel does a request's work within `send`, and makes even the
//! `close` of an nftables socket wait for other sockets' transactions.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use futures::TryStreamExt as _;
use rtnetlink::packet_route::address::{AddressAttribute, AddressHeaderFlags, AddressMessage};
use rtnetlink::packet_route::link::{LinkAttribute, LinkMessage};
use rtnetlink::packet_route::route::RouteMessage;
use rtnetlink::{Handle, RouteMessageBuilder, new_connection};
use rustix::io::Errno;
use tokio::task::spawn_blocking;

/// Runs a call that may block.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_blocking(work).await {
        Ok(value) => value,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down.
        Err(_) => std::future::pending().await,
    }
}

/// A route netlink connection, which ends with its handle.
pub(crate) fn connect() -> io::Result<Handle> {
    let (connection, handle, _) = new_connection()?;
    let runtime = tokio::runtime::Handle::current();
    spawn_blocking(move || runtime.block_on(connection));
    Ok(handle)
}

/// The link of this name, if it exists.
pub(crate) async fn find_link(
    handle: &Handle,
    name: &str,
) -> Result<Option<LinkMessage>, rtnetlink::Error> {
    let links = handle.link().get().match_name(name).execute();
    match links.try_collect::<Vec<_>>().await {
        Err(error) if errno(&error) == Some(Errno::NODEV) => Ok(None),
        links => Ok(links?.pop()),
    }
}

/// Gives a link exactly these host addresses, beside its link-local one. They are usable at once.
pub(crate) async fn set_addresses(
    handle: &Handle,
    index: u32,
    wanted: &[IpAddr],
) -> Result<(), rtnetlink::Error> {
    let listed = handle.address().get().set_link_index_filter(index);
    let listed: Vec<AddressMessage> = listed.execute().try_collect().await?;
    let mut missing = wanted.to_vec();
    for found in listed {
        match local_address(&found) {
            Some(address) if wanted.contains(&address) => missing.retain(|it| *it != address),
            Some(address) if !is_link_local(address) => {
                handle.address().del(found).execute().await?
            }
            _ => {}
        }
    }
    for address in missing {
        let length = if address.is_ipv6() { 128 } else { 32 };
        let mut request = handle.address().add(index, address, length);
        if address.is_ipv6() {
            request.message_mut().header.flags |= AddressHeaderFlags::Nodad;
        }
        request.execute().await?;
    }
    Ok(())
}

/// The routes of one IP family, in all tables.
pub(crate) async fn list_routes(
    handle: &Handle,
    ipv6: bool,
) -> Result<Vec<RouteMessage>, rtnetlink::Error> {
    let all = match ipv6 {
        true => RouteMessageBuilder::<Ipv6Addr>::new().build(),
        false => RouteMessageBuilder::<Ipv4Addr>::new().build(),
    };
    handle.route().get(all).execute().try_collect().await
}

/// This host's address in a message.
pub(crate) fn local_address(message: &AddressMessage) -> Option<IpAddr> {
    // On a point-to-point link, `Address` is the peer's.
    let ips = message.attributes.iter().filter_map(|it| match it {
        AddressAttribute::Local(ip) => Some((true, *ip)),
        AddressAttribute::Address(ip) => Some((false, *ip)),
        _ => None,
    });
    ips.max().map(|it| it.1)
}

/// Whether an address is in `fe80::/10`.
pub(crate) fn is_link_local(address: IpAddr) -> bool {
    matches!(address, IpAddr::V6(it) if it.is_unicast_link_local())
}

/// The MTU of a link.
pub(crate) fn mtu(link: &LinkMessage) -> Option<u32> {
    let mut attributes = link.attributes.iter();
    attributes.find_map(|attribute| match attribute {
        LinkAttribute::Mtu(mtu) => Some(*mtu),
        _ => None,
    })
}

/// The kernel's error number.
pub(crate) fn errno(error: &rtnetlink::Error) -> Option<Errno> {
    match error {
        rtnetlink::Error::NetlinkError(message) => Errno::from_io_error(&message.to_io()),
        _ => None,
    }
}

/// Whether `work` is still unfinished, after some time, on a runtime whose only blocking thread is taken.
#[cfg(test)]
pub(crate) fn needs_blocking_thread(work: impl Future) -> bool {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_all().max_blocking_threads(1).build();
    let runtime = runtime.expect("a test can start a runtime");
    let (release, released) = std::sync::mpsc::channel::<()>();
    runtime.spawn_blocking(move || released.recv());
    let wait = std::time::Duration::from_millis(300);
    let outcome = runtime.block_on(async { tokio::time::timeout(wait, work).await });
    runtime.shutdown_background();
    drop(release);
    outcome.is_err()
}
