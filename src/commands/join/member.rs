//! Turns this machine into a further server: writes the cluster's files and adds a learner to the store. The start that
//! follows catches up and has the learner promoted.
//!
//! ```text
//! joining server                                    existing server
//!   here: requests the store's URL ── ConfigMap ──▶ store_url: opens its ports, if it was alone, and responds
//!   here: adds itself as a learner ───── gRPC ────▶ store
//!   register: starts, catches up, has itself promoted, and only then starts its API server
//! ```

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, SystemTime};

use anyhow::{Context, bail, ensure};
use apiserver::storage::Route;
use kube::Client;
use kube::config::Kubeconfig;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::{self as pb};
use tokio::time::{Instant, sleep};

use crate::clients::store::store_at;
use crate::operations::cluster_record;
use crate::operations::members::{self, register};
use crate::running::local_node::node_name;
use crate::running::node_bootstrap::patience::patient;
use crate::running::node_bootstrap::shared_settings::Published;
use crate::running::report::nodes;
use crate::running::server_process::store_url::{self, Response};
use crate::running::up_flags::UpFlags;
use crate::running::up_flags::shared_flags::SharedFlags;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::lifecycle::{self, Lifecycle, State};
use crate::state::data_dir::membership::{self, Membership, Peer};
use crate::state::data_dir::rollback::Rollback;
use crate::state::key_digests::{self, KeyDigests};
use crate::state::settings::network::NetworkSettings;

/// How long to wait for another server to finish joining, and for all members to be connected.
const ADD_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// A machine that has the cluster's files, and is no member yet. Dropping it puts its data directory back as it was.
pub(crate) struct Joining<'a> {
    up: &'a UpFlags,
    api_url: &'a str,
    peer: Peer,
    rollback: Rollback,
}

impl<'a> Joining<'a> {
    /// Writes the files of the cluster whose API server is at `api_url`.
    pub(crate) fn begin(
        up: &'a UpFlags,
        api_url: &'a str,
        files: &ClusterFiles,
    ) -> anyhow::Result<Self> {
        files.check()?;
        let rollback = Rollback::begin(&up.data_dir)?;
        let before = Lifecycle::read(&up.data_dir)?;
        before.check_server_join(files.get("ca.key"))?;
        // A server that has lost its store keeps that state until the cluster readmits it, since the store may
        // reappear.
        if !before.has_lost_store() {
            lifecycle::record(&up.data_dir, State::JoiningServer)?;
        }
        files.write(&up.data_dir)?;
        // The files decide the address's family.
        let peer = up.new_peer(is_loopback(api_url))?;
        check_ports(up, &peer)?;
        Ok(Self {
            up,
            api_url,
            peer,
            rollback,
        })
    }

    /// Adds the machine to the store as a learner.
    pub(crate) async fn finish(self) -> anyhow::Result<()> {
        add(self.up, self.api_url, self.peer).await?;
        self.rollback.commit();
        Ok(())
    }
}

async fn add(up: &UpFlags, api_url: &str, mut peer: Peer) -> anyhow::Result<()> {
    // The member that an earlier join of this machine has added, perhaps under another address.
    peer.id = Membership::read(&up.data_dir)?.peer.and_then(|it| it.id);
    let names = pki::Names {
        node: peer.name.clone(),
        ..pki::Names::default()
    };
    let pki = pki::ensure(&up.data_dir.join("pki"), &names, SystemTime::now())?;
    let client = admin_client(api_url, &pki).await?;
    nodes::check_releases(&client).await?;
    check_network(up, &client).await?;
    up.adopt_floating(&client).await?;
    let Response { url, flags, keys } = store_url::request(&client).await?;
    if let Some(keys) = &keys {
        check_keys(up, keys)?;
    }
    let route = store_at(&up.data_dir, std::slice::from_ref(&url))?;
    list_members(&route, &url).await?;
    up.keep(
        cluster_record::read(route.clone())
            .await?
            .record
            .protections(),
    )?;
    check_flags(up, &peer, &url, &flags)?;
    node_name::check_free(&client, &up.data_dir, &peer.name, peer.address.ip()).await?;
    let added = add_learner(&route, &url, &peer).await?;
    let id = added
        .member
        .context("the store's response has no member")?
        .id;
    let entries = added.members.iter().flat_map(|member| {
        let name = match member.id == id {
            true => peer.name.clone(),
            false => members::label(member),
        };
        let urls = member.peer_ur_ls.iter();
        urls.map(move |url| format!("{name}={url}"))
    });
    peer.initial_cluster = Some(entries.collect::<Vec<String>>().join(","));
    (peer.id, peer.others) = (Some(id), register::others(&added.members, id));
    let recorded = Membership::update(&up.data_dir, |membership| membership.peer = Some(peer))
        .and_then(|()| lifecycle::record(&up.data_dir, State::JoiningServer));
    if recorded.is_err() {
        // The error to report is the first one; the next join from this address removes the learner, too.
        let _ = members::remove(route, id).await;
    }
    recorded
}

/// Adds the learner, and retries while the cluster is busy with another join or has just changed.
async fn add_learner(
    route: &Route,
    url: &str,
    peer: &Peer,
) -> anyhow::Result<pb::MemberAddResponse> {
    let deadline = Instant::now() + ADD_TIMEOUT;
    loop {
        let list = list_members(route, url).await?;
        let is_same = |member: &&pb::Member| {
            member.name == peer.name
                || Some(member.id) == peer.id
                || member.peer_ur_ls.contains(&peer.url())
        };
        let attempt = match list.members.iter().find(is_same) {
            // Left by an interrupted join of this machine.
            Some(old)
                if old.is_learner
                    && (Some(old.id) == peer.id || old.peer_ur_ls.contains(&peer.url())) =>
            {
                members::remove(route.clone(), old.id).await.map(|()| None)
            }
            Some(old) => bail!(
                "the server {label} at {} has this machine's name or address: if it is gone, run \
                 `pintle server remove {label}` on another server; otherwise pass --node-name or --node-ip",
                old.peer_ur_ls.join(","),
                label = members::label(old)
            ),
            None => {
                let request = pb::MemberAddRequest {
                    peer_ur_ls: vec![peer.url()],
                    is_learner: true,
                };
                let mut client = ClusterClient::new(route.clone());
                members::change(client.member_add(request)).await.map(Some)
            }
        };
        match attempt {
            Ok(Some(added)) => return Ok(added),
            Err(status) if Instant::now() >= deadline => bail!(
                "the cluster does not accept another server ({}): check `pintle server list` on a server, and \
                 remove those that are unreachable or stuck as learners",
                status.message()
            ),
            Ok(None) | Err(_) => sleep(RETRY_INTERVAL).await,
        }
    }
}

async fn list_members(route: &Route, url: &str) -> anyhow::Result<pb::MemberListResponse> {
    members::read(route.clone()).await.map_err(|status| {
        anyhow::anyhow!(
            "failed to reach the store at {url} ({}): allow that port and the peer port between the servers",
            status.message()
        )
    })
}

/// Updates the network settings, which are as old as the token, and checks the flags and the machine against them.
async fn check_network(up: &UpFlags, client: &Client) -> anyhow::Result<()> {
    let published = Published::fetch(client).await;
    if let Some(settings) = published
        .context("failed to get the network settings")?
        .network
    {
        settings.adopt(&up.data_dir)?;
    }
    let settings = NetworkSettings::read(&up.data_dir)?;
    up.server.network.check_matches(settings)?;
    // A server that has lost its store may still have its WireGuard interface, which holds the port.
    let has_run = up
        .data_dir
        .join(crate::state::data_dir::WIREGUARD_KEY)
        .exists();
    up.check_network(settings, has_run.then_some(settings))
}

/// Compares the keys, which are as old as the token, with those of a running server.
fn check_keys(up: &UpFlags, theirs: &KeyDigests) -> anyhow::Result<()> {
    let own = KeyDigests::of(&ClusterFiles::read(&up.data_dir)?);
    let mut changed = own.other_signing_keys(theirs);
    if !own.reads_all_of(theirs) || !own.writes_like(theirs) {
        changed.push(key_digests::ENCRYPTION);
    }
    ensure!(
        changed.is_empty(),
        "the cluster's keys ({}) have changed since the token was made: create a new one with \
         `pintle token create --role server`",
        changed.join(", ")
    );
    Ok(())
}

/// Compares this server's flags with those of the one whose store is at `url`.
fn check_flags(up: &UpFlags, peer: &Peer, url: &str, theirs: &SharedFlags) -> anyhow::Result<()> {
    let mut own = SharedFlags::of(&up.server, &up.data_dir);
    if membership::ip_of(url) == Some(peer.address.ip()) {
        own.ignore_port();
    }
    for remedy in own.check(theirs)? {
        tracing::warn!("this server's flags differ from those of the cluster's servers: {remedy}");
    }
    Ok(())
}

/// A member that cannot listen would block further joins as a learner.
fn check_ports(up: &UpFlags, peer: &Peer) -> anyhow::Result<()> {
    let (ip, server) = (peer.address.ip(), &up.server);
    let api = server.bind_address.unwrap_or(ip);
    for (flag, address) in [
        ("--peer-port", peer.address),
        ("--store-port", SocketAddr::new(ip, server.store_port)),
        (
            "--store-port",
            (Ipv4Addr::LOCALHOST, server.store_port).into(),
        ),
        ("--api-port", SocketAddr::new(api, server.api_port)),
    ] {
        crate::host::machine::check_port(flag, address)?;
    }
    Ok(())
}

async fn admin_client(api_url: &str, pki: &pki::Pki) -> anyhow::Result<Client> {
    let (ca, admin) = (&pki.ca.cert_pem, &pki.admin);
    let text = pki::kubeconfig(
        api_url,
        ca,
        &admin.cert_pem,
        &admin.key_pem,
        "kubernetes-admin",
    );
    let file = Kubeconfig::from_yaml(&text)?;
    let config = reconcile::client::config(file).await?;
    Ok(patient(reconcile::client::connect(config)?))
}

fn is_loopback(api_url: &str) -> bool {
    let url = url::Url::parse(api_url).ok();
    let host = url
        .as_ref()
        .and_then(url::Url::host_str)
        .unwrap_or_default();
    host == "localhost"
        || host
            .trim_matches(['[', ']'])
            .parse()
            .is_ok_and(|ip: IpAddr| ip.is_loopback())
}
