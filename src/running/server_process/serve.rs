//! Runs the store and the API server of a server. The API server calls the store in-process.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use addons::annotations::NodeAnnotations;
use anyhow::anyhow;
use apiserver::run::Ready;
use apiserver::storage::route::{self, LocalTxn};
use tokio::sync::{oneshot, watch};
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

use super::store::Store;
use crate::operations::members::register;
use crate::running::instance;
use crate::running::local_node::node_config::NodeConfig;
use crate::running::node_addresses::NodeAddresses;
use crate::running::node_bootstrap::removal::Revoked;
use crate::running::node_feed;
use crate::running::up_flags::UpFlags;
use crate::state::data_dir::command;
use crate::state::data_dir::lifecycle::{self, Lifecycle};
use crate::state::data_dir::membership::Peer;
use crate::state::settings::encryption;

/// What the store and the API server share with the components that start after them.
#[derive(Default)]
pub(super) struct Handles {
    pub(super) revoked: Arc<Revoked>,
    pub(super) feed: Arc<feed::Publisher>,
    /// Cancelled after the components have stopped, so that nodes still get their last writes.
    pub(super) stop_feed: CancellationToken,
    pub(super) annotations: NodeAnnotations,
    /// The in-process transport to the store; set before the API server starts.
    pub(super) store: OnceLock<apiserver::storage::Route>,
}

impl UpFlags {
    /// Runs the store and the API server; both stop when `stop` turns true.
    pub(super) async fn serve(
        &self,
        pki: &pki::Pki,
        node_config: Option<&NodeConfig>,
        peer: Option<&Peer>,
        mut stop: watch::Receiver<bool>,
        ready: oneshot::Sender<Ready>,
        handles: &Handles,
    ) -> anyhow::Result<()> {
        // The API server stops first, since it needs the store until its last request.
        let (stop_store, store_stopped) = watch::channel(false);
        let Store {
            mut serving,
            routes,
            kv,
        } = Store::start(
            &self.server.roles.etcd(self.store_flags(peer)),
            store_stopped,
        )?;
        let api = async {
            let route = tokio::select! {
                route = self.wait_for_store(routes, peer) => route,
                _ = stop.wait_for(|stop| *stop) => return Ok(()),
            };
            Lifecycle::read(&self.data_dir)?.confirm()?;
            self.keep_recorded(route.clone()).await?;
            if encryption::file(&self.data_dir).is_none()
                && !self.server.roles.configures_encryption()
            {
                encryption::check_not_needed(&self.data_dir, route.clone()).await?;
            }
            let kv = kv.await.ok().inspect(crate::running::metrics::export_store);
            let (ready, backups) = self.back_up_and_monitor(route.clone(), kv.clone(), ready);
            let mut flags = self.api_flags(pki, node_config, peer)?;
            let plugin = NodeAddresses::new(&self.data_dir, node_config, handles.revoked.clone())?;
            flags.accepts_tunnels = true;
            flags.instance = instance::of_store(route.clone(), peer.is_some()).await;
            flags.reads_events_from_store = true;
            flags.listens_once_cached = true;
            flags.revocations = Some(handles.revoked.clone());
            flags.node_feed = Some(Arc::new(node_feed::Served(handles.feed.clone())));
            handles.store.get_or_init(|| route.clone());
            flags.local_txn = kv.map(|kv| LocalTxn::new(move |it| kv.clone().into_txn(it)));
            let api = apiserver::run::serve_with_plugin(
                flags,
                Some(crate::running::shared_files::with_warning(plugin)),
                route.clone(),
                stop,
                ready,
            );
            tokio::select! {
                ended = api => ended.map_err(|error| anyhow!("API server failed: {error}")),
                never = backups => match never {},
                never = register::record_members(&self.data_dir, route), if peer.is_some() => match never {},
            }
        };
        tokio::select! {
            ended = &mut serving => {
                ended.map_err(|error| with_servers_remedy(error, &self.data_dir))?;
                Err(lifecycle::record_removal(&self.data_dir))
            }
            ended = api => {
                let _ = stop_store.send(true);
                serving.await.and(ended)
            }
        }
    }

    /// Waits until the store member is a voter that knows a leader. Never returns if the store fails.
    async fn wait_for_store(
        &self,
        routes: oneshot::Receiver<Routes>,
        peer: Option<&Peer>,
    ) -> apiserver::storage::Route {
        let routes = match peer {
            None => routes.await,
            Some(peer) => tokio::select! {
                routes = routes => routes,
                never = register::while_leaderless(&self.data_dir, peer) => match never {},
            },
        };
        let Ok(routes) = routes else {
            return std::future::pending().await;
        };
        let route = route::to_own(routes);
        if let Some(peer) = peer {
            register::ensure(&self.data_dir, peer, route.clone()).await;
        }
        route
    }
}

/// The store's own remedy for a lost log is that of a member without Kubernetes, and does not work for a server.
fn with_servers_remedy(error: anyhow::Error, data_dir: &Path) -> anyhow::Error {
    if !error.is::<store::raft::LostLog>() {
        return error;
    }
    anyhow!(
        "store failed: the Raft log of this server was lost: it lacks writes that the server has acknowledged, as \
         after a return to an older disk. Put the current disk back, or run {} here and `pintle server remove` on \
         another server, and join with a new server token",
        command("server reset", data_dir)
    )
}
