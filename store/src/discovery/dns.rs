//! DNS SRV discovery: a domain's `_etcd-server-ssl._tcp` and `_etcd-server._tcp` records list the members. The record
//! that resolves to one of this member's advertised peer URLs identifies the local member.

use std::collections::HashMap;
use std::net::SocketAddr;

use dial::srv::{self, Server};
use tokio::net::lookup_host;

use super::Error;
use crate::config::Url;
use crate::logging::Json;

/// Returns the members in the format of `--initial-cluster`; peers get numbers as names.
///
/// # Errors
/// There are records of neither kind, or none that can be used.
pub(super) async fn members(
    name: &str,
    domain: &str,
    suffix: &str,
    advertised: &[Url],
) -> Result<Vec<String>, Error> {
    let mut own = HashMap::new();
    for url in advertised.iter().filter(|url| !url.is_unix()) {
        for address in resolve(&url.address()).await? {
            own.insert(address, url);
        }
    }
    let mut members = Vec::new();
    let mut errors = Vec::new();
    let mut others = 0;
    for scheme in ["https", "http"] {
        let service = srv::service("etcd-server", suffix, scheme);
        let found = match srv::of(scheme, &service, domain).await {
            Ok(servers) => named(name, &service, &servers, &own, &mut others).await,
            Err(why) => Err(Error::Dns(why.to_string())),
        };
        tracing::info!(
            "service-scheme" = scheme,
            "service-name" = service,
            "server-name" = name,
            "discovery-srv" = domain,
            "found-cluster" = ?Json(&found.as_ref().ok()),
            "get cluster for {service} SRV"
        );
        match found {
            Ok(found) => members.extend(found),
            Err(why) => {
                let text = format!("error querying DNS SRV records for _{service} {why}");
                errors.push(text);
            }
        }
    }
    match members.is_empty() {
        true => Err(Error::Dns(errors.join("\n"))),
        false => Ok(members),
    }
}

async fn named(
    name: &str,
    service: &str,
    servers: &[Server],
    own: &HashMap<SocketAddr, &Url>,
    others: &mut usize,
) -> Result<Vec<String>, Error> {
    let mut named = Vec::new();
    let mut latest = String::new();
    for server in servers {
        let address = format!("{}:{}", server.host, server.port);
        let addresses = match resolve(&address).await {
            Ok(addresses) => addresses,
            Err(why) => {
                latest = why.to_string();
                continue;
            }
        };
        let url = server.url();
        let this = addresses.iter().find_map(|address| own.get(address));
        match this {
            Some(this) if this.is_tls() != (server.scheme == "https") => {
                latest = format!(
                    "bootstrap at {url} from DNS for {service} has scheme mismatch with expected peer {this}"
                );
            }
            Some(_) => named.push(format!("{name}={url}")),
            None => {
                named.push(format!("{others}={url}"));
                *others += 1;
            }
        }
    }
    match named.is_empty() {
        true => Err(Error::Dns(latest)),
        false => Ok(named),
    }
}

async fn resolve(address: &str) -> Result<Vec<SocketAddr>, Error> {
    let found = lookup_host(address).await;
    let found = found.map_err(|cause| Error::Lookup {
        address: address.to_owned(),
        cause,
    })?;
    Ok(found.collect())
}
