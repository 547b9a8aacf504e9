//! A server's store member: its etcd flags, its peer address, and its start.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;

use anyhow::{Context, anyhow};
use futures::future::LocalBoxFuture;
use tokio::sync::{oneshot, watch};
use tonic::service::Routes;

use super::quota;
use crate::clients::store::store_status;
use crate::running::up_flags::UpFlags;
use crate::state::data_dir::copied;
use crate::state::data_dir::membership::{self, Membership, Peer};

/// A store member that is starting.
pub(crate) struct Store {
    /// Runs the member; it ends without an error when it is stopped or removed from its cluster.
    pub(crate) serving: LocalBoxFuture<'static, anyhow::Result<()>>,
    /// Its gRPC services, once it knows a leader.
    pub(crate) routes: oneshot::Receiver<Routes>,
    /// Its KV service without gRPC; available when `routes` is.
    pub(crate) kv: oneshot::Receiver<store::rpc::LocalKv>,
}

impl Store {
    /// Opens the listeners and the data directory.
    pub(crate) fn start(flags: &[String], stop: watch::Receiver<bool>) -> anyhow::Result<Self> {
        let config = store::config::parse(flags, &[]).result;
        let config = config.map_err(|error| anyhow!("{error}"))?;
        let mut start = store::etcd::prepare(config, stop).map_err(|error| anyhow!("{error}"))?;
        let (sender, routes) = oneshot::channel();
        start.routes = Some(sender);
        let (sender, kv) = oneshot::channel();
        let serving = Box::pin(async {
            let served = store::member::serve_embedded(start, sender).await;
            served.map_err(|error| match error.downcast::<store::raft::LostLog>() {
                Ok(lost) => anyhow::Error::new(*lost).context("store failed"),
                Err(error) => anyhow!("store failed: {error}"),
            })
        });
        Ok(Self {
            serving,
            routes,
            kv,
        })
    }
}

impl UpFlags {
    /// This machine as a new member. `on_loopback` is for servers without a node that share one machine.
    pub(crate) fn new_peer(&self, on_loopback: bool) -> anyhow::Result<Peer> {
        Ok(Peer {
            name: self.node.name(&self.data_dir)?,
            address: self.peer_address(on_loopback)?,
            id: None,
            initial_cluster: None,
            others: Vec::new(),
            is_contested: false,
        })
    }

    /// Refuses a server with a new address whose member still responds at the recorded one.
    pub(super) async fn check_not_a_copy(&self) -> anyhow::Result<()> {
        let Membership {
            store_port, peer, ..
        } = Membership::read(&self.data_dir)?;
        let Some(peer) = peer else { return Ok(()) };
        let recorded = peer.address.ip();
        if self.peer_address(recorded.is_loopback())?.ip() == recorded {
            return Ok(());
        }
        let url = format!("https://{}", SocketAddr::new(recorded, store_port));
        let status = store_status(&self.data_dir, &url).await;
        let responder = status.ok().and_then(|it| Some(it.header?.member_id));
        if responder.is_some() && responder == peer.id {
            let original = format!("the server {}", peer.name);
            return Err(copied::mark(&self.data_dir, &original, recorded).into());
        }
        Ok(())
    }

    /// Records the store's addresses for this start, and returns this server's peer entry, if it has one.
    pub(super) fn refresh_membership(&self) -> anyhow::Result<Option<Peer>> {
        let mut peer = Membership::read(&self.data_dir)?.peer;
        if let Some(peer) = &mut peer {
            let address = self.peer_address(peer.address.ip().is_loopback())?;
            if address.ip() != peer.address.ip() {
                let mut others = peer.others.iter().map(|url| membership::ip_of(url));
                peer.is_contested = others.any(|ip| ip == Some(address.ip()));
            }
            peer.address = address;
        }
        Membership::update(&self.data_dir, |membership| {
            (membership.store_port, membership.peer) = (self.server.store_port, peer.clone());
        })?;
        Ok(peer)
    }

    /// Where other servers, and commands on them, reach the store as clients.
    pub(super) fn store_url(&self, peer: Option<&Peer>) -> String {
        let ip = peer.map_or(Ipv4Addr::LOCALHOST.into(), |peer| peer.address.ip());
        format!("https://{}", SocketAddr::new(ip, self.server.store_port))
    }

    pub(super) fn store_flags(&self, peer: Option<&Peer>) -> Vec<String> {
        let advertised = self.store_url(peer);
        let mut clients = vec![self.store_url(None), advertised.clone()];
        clients.dedup();
        // The only server has no peers, so any port will do.
        let peer_url = peer.map_or_else(|| "https://127.0.0.1:0".to_owned(), Peer::url);
        let name = peer.map_or("pintle", |peer| &peer.name);
        let store = self.data_dir.join("store");
        // Only a member without data reads the initial cluster.
        let joined = peer.and_then(|peer| peer.initial_cluster.clone());
        let (state, initial) = match joined {
            Some(initial) => ("existing", initial),
            None => ("new", format!("{name}={peer_url}")),
        };
        let mut flags = vec![
            format!("--name={name}"),
            format!("--data-dir={}", store.display()),
            // The v2 API costs nothing until it is used, and requires a client certificate like v3.
            "--enable-v2=true".to_owned(),
            format!(
                "--quota-backend-bytes={}",
                quota::of_machine(&self.data_dir)
            ),
            format!("--listen-client-urls={}", clients.join(",")),
            format!("--advertise-client-urls={advertised}"),
            format!("--listen-peer-urls={peer_url}"),
            format!("--initial-advertise-peer-urls={peer_url}"),
            format!("--initial-cluster={initial}"),
            format!("--initial-cluster-state={state}"),
        ];
        flags.extend(tls_flags(&self.data_dir));
        let archive = self.server.snapshots.archive_dir(&self.data_dir);
        flags.extend(archive.map(|dir| format!("--archive-dir={}", dir.display())));
        flags
    }

    fn peer_address(&self, on_loopback: bool) -> anyhow::Result<SocketAddr> {
        let server = &self.server;
        let bound = server.bind_address.filter(|ip| !ip.is_unspecified());
        let (flags, family) = (self.node.addresses, self.families().primary);
        let of_any_family = flags
            .node_ip
            .filter(|_| server.no_node || self.families().secondary.is_none())
            .map(|it| it.primary);
        let given = flags.given(family).or(of_any_family);
        let ip: IpAddr = match (server.no_node, given, bound) {
            (_, Some(ip), _) | (true, None, Some(ip)) => ip,
            (true, None, None) if on_loopback => Ipv4Addr::LOCALHOST.into(),
            _ => flags.of(family)?,
        };
        let port = server.peer_port.or(server.store_port.checked_add(1));
        Ok(SocketAddr::new(ip, port.context("pass --peer-port")?))
    }
}

/// The store's flags for mutual TLS with clients and peers.
pub(crate) fn tls_flags(data_dir: &Path) -> Vec<String> {
    let pki = data_dir.join("pki/etcd");
    let file = |flag: &str, name: &str| format!("--{flag}={}", pki.join(name).display());
    vec![
        file("cert-file", "server.crt"),
        file("key-file", "server.key"),
        file("trusted-ca-file", "ca.crt"),
        "--client-cert-auth=true".to_owned(),
        file("peer-cert-file", "peer.crt"),
        file("peer-key-file", "peer.key"),
        file("peer-trusted-ca-file", "ca.crt"),
        "--peer-client-cert-auth=true".to_owned(),
    ]
}
