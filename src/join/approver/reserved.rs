//! The names and addresses of the servers, for which no node may get a certificate.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use futures::future::join_all;
use kube::Client;
use pki::CertificateInfo;
use proto::etcdserverpb::MemberListRequest;
use proto::etcdserverpb::cluster_client::ClusterClient;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::admin::Admin;
use crate::certificates;
use crate::join::connection::pem;
use crate::join::servers;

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

/// The certificate of the server at `url`. It is not verified, since it can only make the policy stricter.
async fn served_by(url: &str) -> Option<CertificateInfo> {
    let (host, port) = host_and_port(url)?;
    let socket = TcpStream::connect((&*host, port)).await.ok()?;
    let tls = tls::Client::new(&tls::Settings::default(), tls::Trust::Anybody).ok()?;
    let stream = tls.connect_http1(&host, socket).await.ok()?;
    let leaf = stream.get_ref().1.peer_certificates()?.first()?;
    CertificateInfo::of(&pem(leaf)).ok()
}

fn host_and_port(url: &str) -> Option<(String, u16)> {
    let uri: http::Uri = url.parse().ok()?;
    let host = uri.host()?.trim_matches(['[', ']']);
    Some((host.to_owned(), uri.port_u16()?))
}
