//! The ClusterIP allocator. Each allocated IP is an `IPAddress` object, so two API servers cannot allocate the same IP.

use std::net::IpAddr;

use api::status::Reason;
use api::unstructured::items;
use rand::Rng as _;
use serde_json::{Value, json};

use super::Cidr;
use crate::fault::{Result, Status};
use crate::kind::strategy::Loopback;
use crate::request_context::RequestContext;

/// The number of random addresses to try before scanning the range.
const TRIES: usize = 32;

/// The context of the server's own write of an IPAddress.
fn own(ctx: &RequestContext, name: &str) -> Result<RequestContext> {
    let served = ctx.shared.served();
    let endpoint = served.find("networking.k8s.io", "v1", "ipaddresses");
    Ok(ctx.loopback(
        endpoint.ok_or_else(Status::no_such_resource)?.clone(),
        "",
        name,
    ))
}

pub(crate) fn object(ip: IpAddr, namespace: &str, name: &str) -> Value {
    let family = if ip.is_ipv4() { "IPv4" } else { "IPv6" };
    json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "IPAddress",
        "metadata": {
            "name": ip.to_string(),
            "labels": {
                "ipaddress.kubernetes.io/ip-family": family,
                "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io",
            },
        },
        "spec": {"parentRef": {"group": "", "resource": "services", "namespace": namespace, "name": name}},
    })
}

/// Allocates an IP. Returns whether it was free.
///
/// # Errors
/// The store cannot be written.
pub(crate) async fn take(io: Loopback<'_>, ip: IpAddr, of: (&str, &str)) -> Result<bool> {
    let result =
        (io.ctx.own_verbs.create)(io.cache, &own(io.ctx, "")?, object(ip, of.0, of.1)).await;
    match result {
        Ok(_) => Ok(true),
        Err(status) if status.reason == Reason::AlreadyExists => Ok(false),
        Err(status) => Err(status),
    }
}

/// The ranges that new Services get IPs from: `default`, then those of its family in the additional ServiceCIDRs that
/// are not being deleted.
pub(crate) fn ranges(io: Loopback<'_>, default: Cidr) -> Vec<Cidr> {
    let mut ranges = vec![default];
    for entry in io
        .cache
        .snapshot("servicecidrs")
        .from("", "")
        .filter(|it| it.name() != "kubernetes")
    {
        if let Ok(object) = entry.tree()
            && object["metadata"]["deletionTimestamp"].is_null()
        {
            let cidrs = items(&object["spec"]["cidrs"])
                .iter()
                .filter_map(|it| Cidr::read(it.as_str()?));
            ranges.extend(
                cidrs.filter(|it| it.family() == default.family() && it.size() > it.band()),
            );
        }
    }
    ranges
}

/// Allocates an IP of the first range that is not full.
///
/// # Errors
/// The store cannot be written.
pub(crate) async fn take_first_free(
    io: Loopback<'_>,
    ranges: &[Cidr],
    of: (&str, &str),
) -> Result<Option<IpAddr>> {
    for cidr in ranges {
        if let Some(ip) = take_any(io, *cidr, of).await? {
            return Ok(Some(ip));
        }
    }
    Ok(None)
}

/// Allocates any free IP of a CIDR, using its lowest addresses last. Returns `None` if the CIDR is full.
///
/// # Errors
/// The store cannot be written.
async fn take_any(io: Loopback<'_>, cidr: Cidr, of: (&str, &str)) -> Result<Option<IpAddr>> {
    let taken = io.cache.bucket("ipaddresses");
    let (size, band) = (cidr.size(), cidr.band());
    for _ in 0..TRIES {
        let ip = cidr.at(rand::rng().random_range(band..size));
        if taken.get(&ip.to_string()).is_none() && take(io, ip, of).await? {
            return Ok(Some(ip));
        }
    }
    // The range is nearly full, so it is small enough to scan.
    for offset in (band..size).chain(0..band) {
        let ip = cidr.at(offset);
        if taken.get(&ip.to_string()).is_none() && take(io, ip, of).await? {
            return Ok(Some(ip));
        }
    }
    Ok(None)
}

/// Releases an IP.
pub(crate) async fn deallocate(io: Loopback<'_>, ip: &str) {
    let gone = match own(io.ctx, ip) {
        Ok(own) => (own.own_verbs.delete)(io.cache, &own).await,
        Err(status) => Err(status),
    };
    match gone {
        Err(status) if status.code != 404 => {
            // The repair controller releases it later.
            tracing::warn!(ip, error = %status, "failed to release ClusterIP");
        }
        _ => {}
    }
}
