//! The names and addresses of the servers, pods and Services, for which no node may get a certificate.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use futures::future::join_all;
use kube::Client;
use nftables::Prefix;
use pki::CertificateInfo;
use proto::etcdserverpb::MemberListRequest;
use proto::etcdserverpb::cluster_client::ClusterClient;
use reconcile::call::{self, array};
use tokio::time::timeout;

use crate::operations::admin::Admin;
use crate::running::node_bootstrap::connection::{host_and_port, unverified_chain};
use crate::running::node_bootstrap::network::SERVICE_CIDRS;
use crate::running::node_bootstrap::servers;
use crate::state::certificates;
use crate::state::settings::cluster_cidr::ClusterCidr;
use crate::state::settings::service_cidr::ServiceCidr;

const DIAL_TIMEOUT: Duration = Duration::from_secs(2);

/// All names in the certificates of the API servers that respond, and the addresses of all servers.
pub(super) async fn names(client: &Client, data_dir: &Path) -> anyhow::Result<BTreeSet<String>> {
    let mut urls = servers::advertised(client).await?;
    let served = urls.iter().map(|url| timeout(DIAL_TIMEOUT, served_by(url)));
    let served = join_all(served).await.into_iter().flatten().flatten();
    let own = certificates::read(&data_dir.join("pki/apiserver.crt"))?;
    let mut names = BTreeSet::new();
    for info in served.chain([own]) {
        names.extend(info.hosts.iter().map(|host| host.to_lowercase()));
        names.extend(info.addresses.iter().map(ToString::to_string));
    }
    // A server that is down is still a member of the store.
    let data_dir = data_dir.to_owned();
    let mut store = ClusterClient::new(Admin { data_dir }.store()?);
    let members = store.member_list(MemberListRequest::default()).await?;
    urls.extend(
        members
            .into_inner()
            .members
            .into_iter()
            .flat_map(|it| it.peer_ur_ls),
    );
    names.extend(urls.iter().filter_map(|url| Some(host_and_port(url)?.0)));
    Ok(names)
}

/// The address ranges of pods and Services. If one has a server's own address, the machines' network overlaps it, and
/// only its allocated parts count.
pub(super) async fn ranges(
    client: &Client,
    data_dir: &Path,
    servers: &BTreeSet<String>,
) -> anyhow::Result<Vec<Prefix>> {
    let services = ServiceCidr::read(data_dir)?;
    let mut ranges = [services.networks(), ClusterCidr::read(data_dir)?.networks()].concat();
    ranges.extend(prefixes(client, SERVICE_CIDRS, "/spec/cidrs").await?);
    let servers = servers.iter().filter_map(|it| it.parse().ok());
    let servers = Vec::from_iter(servers.filter(|it: &IpAddr| *it != services.api_server()));
    let count = ranges.len();
    ranges.retain(|range| !servers.iter().any(|it| range.contains(*it)));
    if ranges.len() < count {
        ranges.extend(prefixes(client, "/api/v1/services", "/spec/clusterIPs").await?);
        ranges.extend(prefixes(client, "/api/v1/nodes", "/spec/podCIDRs").await?);
    }
    Ok(ranges)
}

/// The CIDRs and addresses in one field of a collection's objects. A collection that is not served is empty.
async fn prefixes(client: &Client, collection: &str, field: &str) -> anyhow::Result<Vec<Prefix>> {
    let objects = match call::list(client, collection).await {
        Err(error) if error.is_not_found() => Vec::new(),
        listed => listed?,
    };
    let parse = |text: &str| match text.parse::<IpAddr>() {
        Ok(address) => Prefix::new(address, if address.is_ipv4() { 32 } else { 128 }).ok(),
        Err(_) => text.parse().ok(),
    };
    let values = objects.iter().flat_map(|it| array(it, field));
    Ok(values.filter_map(|it| parse(it.as_str()?)).collect())
}

/// The certificate of the server at `url`. It is not verified, since it can only make the policy stricter.
async fn served_by(url: &str) -> Option<CertificateInfo> {
    CertificateInfo::of(unverified_chain(url).await?.first()?).ok()
}
