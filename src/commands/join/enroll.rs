//! Enrollment: obtains all that a node needs from its cluster, in memory, so that a refusal changes nothing on disk.

use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::{Context, bail, ensure};
use jiff::Timestamp;
use tokio::time::timeout;

use crate::operations::join_token::format::Token;
use crate::running::local_node::node_config::NodeFlags;
use crate::running::local_node::node_name;
use crate::running::node_bootstrap::connection::{KeyPair, connect, pem};
use crate::running::node_bootstrap::csr::{Identity, Kind, NODE_PREFIX, Requester};
use crate::running::node_bootstrap::discovery::{Cluster, discover};
use crate::running::node_bootstrap::network::Network;
use crate::running::node_bootstrap::own_node::{self, OwnNode};
use crate::running::node_bootstrap::patience::patient;
use crate::running::node_bootstrap::servers::Known;
use crate::running::node_bootstrap::{credentials, removal};
use crate::running::report::nodes;
use crate::state::certificates::cluster_id;
use crate::state::data_dir::rotation::{former_cas, remember_cas};
use crate::state::settings::network::NetworkSettings;

/// How long a start waits to learn whether the node was removed. It also starts while no server responds.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// What a cluster has issued to a node.
pub(super) struct Enrollment {
    url: String,
    ca: String,
    kubelet: KeyPair,
    proxy: KeyPair,
    serving: KeyPair,
    network: Network,
    /// Whether the node is new to the cluster, or was removed from it.
    is_new: bool,
}

impl Enrollment {
    /// Writes it to a locked data directory.
    pub(super) fn save(&self, data_dir: &Path) -> anyhow::Result<()> {
        let Self { url, ca, .. } = self;
        let key = data_dir.join(crate::state::data_dir::WIREGUARD_KEY);
        if self.is_new && key.exists() {
            std::fs::remove_file(&key)
                .with_context(|| format!("failed to remove {}", key.display()))?;
        }
        // A service still names a token that pins the CA from before a rotation.
        let before = credentials::read(&credentials::ca_path(data_dir)).unwrap_or_default();
        if before != *ca && cluster_id(&before) == cluster_id(ca) {
            remember_cas(data_dir, &before)?;
        }
        credentials::write(&credentials::ca_path(data_dir), ca)?;
        credentials::save(data_dir, Kind::Serving, &self.serving, url, ca)?;
        credentials::save(data_dir, Kind::Proxy, &self.proxy, url, ca)?;
        self.network.record(data_dir)?;
        // A node that joins again through a known server keeps the others.
        if !Known::read(data_dir).is_ok_and(|known| known.urls.contains(url)) {
            Known::reset(data_dir, url)?;
        }
        credentials::save(data_dir, Kind::Kubelet, &self.kubelet, url, ca)
    }
}

/// Enrolls with the token, unless the data directory has a valid certificate for the node. `has_new_ca` says that the
/// token pins a CA of this cluster which the node does not know.
pub(super) async fn if_needed(
    data_dir: &Path,
    token: Option<&Token>,
    has_new_ca: bool,
    flags: &NodeFlags,
) -> anyhow::Result<Option<Enrollment>> {
    if let Some(token) = token.filter(|_| !credentials::exist(data_dir)) {
        return with_token(data_dir, token, flags, None).await.map(Some);
    }
    if let Err(damage) = repair(data_dir, token) {
        let Some(token) = token else {
            bail!("{damage:#}: pass --token with a new token from `pintle token create`");
        };
        let previous = credentials::load(data_dir, Kind::Kubelet).ok();
        let enrollment = with_token(data_dir, token, flags, previous.as_ref()).await;
        return enrollment.map(Some).context(format!("{damage:#}"));
    }
    let previous = credentials::load(data_dir, Kind::Kubelet)?;
    let info = previous.info()?;
    let name = info.common_name.trim_start_matches(NODE_PREFIX);
    let wanted = flags.name(data_dir)?;
    ensure!(
        name == wanted,
        "{} belongs to the node {name}, not {wanted}: pass --node-name {name}, or take it out of its cluster with {}",
        data_dir.display(),
        crate::state::data_dir::command("server reset", data_dir)
    );
    if let Some(token) = token.filter(|_| has_new_ca)
        && is_retired(&previous, token).await?
    {
        let enrollment = with_token(data_dir, token, flags, Some(&previous)).await;
        return enrollment
            .map(Some)
            .context("this node has missed a key rotation");
    }
    if info.not_after() > SystemTime::now() {
        match own_node::read(data_dir, CHECK_TIMEOUT).await {
            Ok((_, OwnNode::Rejected)) => {}
            Ok(_) => return Ok(None),
            Err(_) => {
                return check_not_reverted(data_dir, token, name)
                    .await
                    .map(|()| None);
            }
        }
        let rejected = "the cluster rejects this node's certificate, as it does once the Node is deleted or a key \
             rotation has skipped it";
        let Some(token) = token else {
            bail!(
                "{rejected}: to join again, pass --token with a new token from `pintle token create`"
            );
        };
        // The servers that the token names may be gone.
        let mut token = token.clone();
        token.urls.extend(Known::read(data_dir)?.urls);
        // A node that a rotation has skipped still has its Node, and proves that the name is its own.
        let is_skipped = is_retired(&previous, &token).await.context(rejected)?;
        let enrollment = with_token(data_dir, &token, flags, is_skipped.then_some(&previous)).await;
        return enrollment.map(Some).context(rejected);
    }
    let expired = Timestamp::try_from(info.not_after())?;
    let expired = format!("this node's certificate expired at {expired}");
    let Some(token) = token else {
        bail!(
            "{expired}: if the clock is right, pass --token with a new token from `pintle token create`"
        );
    };
    let enrollment = with_token(data_dir, token, flags, Some(&previous)).await;
    enrollment.map(Some).context(expired)
}

/// Refuses to start a node that reaches no server, if the token's server has a CA that a rotation has retired. The node
/// does not follow it there by itself: the key of that CA may have been retired because it leaked.
async fn check_not_reverted(
    data_dir: &Path,
    token: Option<&Token>,
    name: &str,
) -> anyhow::Result<()> {
    let former = former_cas(data_dir);
    let present = credentials::read(&credentials::ca_path(data_dir))?;
    let is_retired = |token: &&Token| token.pin.is_in(&former) && !token.pin.is_in(&present);
    let Some(token) = token.filter(is_retired) else {
        return Ok(());
    };
    let Ok(Ok(cluster)) = timeout(CHECK_TIMEOUT, discover(token)).await else {
        return Ok(());
    };
    bail!(
        "the server at {} has the CA from before a key rotation. If it was restored from an older snapshot, run \
         `kubectl delete node {name}`, and here {}, and join again",
        cluster.url,
        crate::state::data_dir::command("server reset", data_dir)
    )
}

/// Whether a token is of the cluster with this CA, whose keys may have been rotated since.
pub(super) async fn is_of_cluster(token: &Token, ca: &str) -> anyhow::Result<bool> {
    Ok(cluster_id(&discover(token).await?.ca) == cluster_id(ca))
}

/// Whether a server responds, and does not accept the node's certificate.
pub(super) async fn is_rejected(data_dir: &Path) -> bool {
    let read = own_node::read(data_dir, CHECK_TIMEOUT).await;
    matches!(read, Ok((_, OwnNode::Rejected)))
}

/// Enrolls with an administrator's kubeconfig. A node that has joined before keeps its certificates if that fails, as
/// it does while the kubeconfig's server is down.
pub(super) async fn with_kubeconfig(
    data_dir: &Path,
    path: &Path,
    server: Option<&str>,
    flags: &NodeFlags,
) -> anyhow::Result<Option<Enrollment>> {
    let error = match as_admin(data_dir, path, server, flags).await {
        Ok(enrollment) => return Ok(Some(enrollment)),
        Err(error) => error,
    };
    if !credentials::exist(data_dir) || is_rejected(data_dir).await {
        return Err(error);
    }
    let error = format!("{error:#}");
    tracing::warn!(
        error,
        "failed to get new certificates with {}",
        path.display()
    );
    if_needed(data_dir, None, false, flags).await
}

/// The administrator approves the CSRs.
async fn as_admin(
    data_dir: &Path,
    path: &Path,
    server: Option<&str>,
    flags: &NodeFlags,
) -> anyhow::Result<Enrollment> {
    let failed = || format!("failed to read {}", path.display());
    let file = reconcile::client::read_kubeconfig(path).with_context(failed)?;
    let config = reconcile::client::config(file).await;
    let mut config = config.with_context(failed)?;
    if let Some(server) = server {
        config.cluster_url = server.parse()?;
    }
    let url = config.cluster_url.to_string();
    let authorities = config.root_cert.iter().flatten();
    let ca: String = authorities.map(|der| pem(der)).collect();
    ensure!(
        !ca.is_empty(),
        "kubeconfig {} has no CA certificate for the API server",
        path.display()
    );
    let client = reconcile::client::connect(config)?;
    let network = Network::fetch(&client).await?;
    let client = &patient(client);
    let network = network.complete(client).await?;
    let node = &identity(data_dir, flags, network.settings)?;
    let is_new = !credentials::exist(data_dir) || is_rejected(data_dir).await;
    let admin = Requester {
        client,
        node,
        is_admin: true,
    };
    if !credentials::exist(data_dir) {
        nodes::check_releases(client).await?;
        node_name::check_free(admin.client, data_dir, &node.name, node.addresses.primary).await?;
    }
    removal::wait_until_past(admin.client, &node.name).await;
    Ok(Enrollment {
        url: url.trim_end_matches('/').to_owned(),
        ca,
        network,
        is_new,
        kubelet: admin.obtain(Kind::Kubelet, None).await?,
        proxy: admin.obtain(Kind::Proxy, None).await?,
        serving: admin.obtain(Kind::Serving, None).await?,
    })
}

/// Whether the token's cluster no longer trusts the CA of a certificate.
async fn is_retired(pair: &KeyPair, token: &Token) -> anyhow::Result<bool> {
    Ok(!pair.is_signed_by(&discover(token).await?.ca))
}

/// Repairs the node's kubeconfigs where they are damaged.
fn repair(data_dir: &Path, token: Option<&Token>) -> anyhow::Result<()> {
    let known = Known::read(data_dir).unwrap_or_default().urls;
    let url = known.first().or_else(|| token?.urls.first());
    for kind in [Kind::Kubelet, Kind::Proxy] {
        credentials::repair(data_dir, kind, url.map(String::as_str))?;
    }
    Ok(())
}

/// The token gets only the kubelet's certificate; the node requests the other two with that.
async fn with_token(
    data_dir: &Path,
    token: &Token,
    flags: &NodeFlags,
    previous: Option<&KeyPair>,
) -> anyhow::Result<Enrollment> {
    let Cluster { url, ca, client } = discover(token).await?;
    let network = Network::fetch(&client).await?;
    let node = &identity(data_dir, flags, network.settings)?;
    let requester = |client| Requester {
        client,
        node,
        is_admin: false,
    };
    let kubelet = requester(&client).obtain(Kind::Kubelet, previous).await?;
    let client = patient(connect(&url, &ca, kubelet.auth())?);
    let proxy = requester(&client).obtain(Kind::Proxy, None).await?;
    let as_proxy = patient(connect(&url, &ca, proxy.auth())?);
    let network = network.complete(&as_proxy).await?;
    if previous.is_none() {
        nodes::check_releases(&as_proxy).await?;
    }
    Ok(Enrollment {
        network,
        is_new: previous.is_none(),
        proxy,
        serving: requester(&client).obtain(Kind::Serving, None).await?,
        kubelet,
        url,
        ca,
    })
}

/// The machine's name and addresses in a cluster. One that joins for the first time has to support all its settings.
fn identity(
    data_dir: &Path,
    flags: &NodeFlags,
    cluster: NetworkSettings,
) -> anyhow::Result<Identity> {
    if !credentials::exist(data_dir) {
        flags.check_network(cluster, None)?;
    }
    Ok(Identity {
        name: flags.name(data_dir)?,
        addresses: flags.addresses.resolve(cluster.families())?,
    })
}
