//! Runs a server, for `pintle up` and for `pintle join` with a server token.
//!
//! ```text
//! certificates ─▶ store (called in-process, no socket) ─▶ API server ─▶ controllers, scheduler,
//!                                                                       admin.kubeconfig, this machine as a node
//! ```

mod access_watch;
mod address_settings;
mod api_flags;
mod certificates;
mod components;
mod contested;
mod growth;
mod monitor;
mod permissions_copy;
mod quota;
mod record_keeper;
mod refusal;
mod renewal;
mod runtimes;
mod safe_mode;
mod serve;
pub(crate) mod store;
pub(crate) mod store_url;
mod usage;

use std::time::Duration;

use futures::{FutureExt as _, future};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::host::clock;
use crate::running::local_node::node_config::NodeConfig;
use crate::running::local_node::{address, claim, firewall, floating};
use crate::running::node_bootstrap::shared_settings;
use crate::running::restart::{self, Exit, StopSignals};
use crate::running::up_flags::UpFlags;
use crate::running::{greeting, metrics};
use crate::state::data_dir;
use crate::state::data_dir::lifecycle::Lifecycle;
use crate::state::data_dir::lock::Lock;
use crate::state::settings::floating::FloatingRecord;
use crate::state::settings::network::NetworkSettings;
use crate::state::settings::{addons, encryption, role_args};
use address_settings::Follower;
use renewal::Renewal;
use runtimes::Runtimes;
use safe_mode::CrashCount;

/// How long node components get at shutdown to send their last updates to the API server.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

impl UpFlags {
    /// Runs the server until SIGTERM or SIGINT.
    pub(crate) fn start(&self) -> anyhow::Result<()> {
        allocator::start_background_thread();
        self.log.init();
        let warnings = self.check_flags()?;
        data_dir::replacement::recover(&self.data_dir)?;
        Lifecycle::read(&self.data_dir)?.check_up()?;
        self.server.network.warn_if_stale(&self.data_dir);
        match claim::running_node().filter(|_| !self.server.no_node) {
            None => crate::running::preflight::run(self, true)?,
            // The lock or the claim reports it, and its ports would only be further symptoms.
            Some(_) if data_dir::exists(&self.data_dir) => {}
            Some(another_node) => anyhow::bail!(another_node),
        }
        let network = self.network()?;
        let previous = NetworkSettings::read(&self.data_dir)?;
        let has_run = !data_dir::is_new_cluster(&self.data_dir);
        self.check_network(network, has_run.then_some(previous))?;
        self.check_floating()?;
        let new = refusal::NewDirectories::of(&self.data_dir);
        data_dir::create(&self.data_dir)?;
        let _lock = Lock::take(&self.data_dir)?;
        self.start_locked(network, &warnings).inspect_err(|_| {
            if let Err(error) = new.remove() {
                tracing::warn!("failed to remove {}: {error:#}", self.data_dir.display());
            }
        })
    }

    fn start_locked(&self, network: NetworkSettings, warnings: &[String]) -> anyhow::Result<()> {
        // Another command may have changed the directory before the lock was taken.
        data_dir::replacement::resume(&self.data_dir)?;
        let lifecycle = Lifecycle::read(&self.data_dir)?;
        lifecycle.check_up()?;
        crate::state::cluster_record::check_release(&self.data_dir)?;
        lifecycle.begin_cluster()?;
        data_dir::rotation::apply(&self.data_dir)?;
        self.server.network.settle(&self.data_dir, network)?;
        if !restart::is_restart() {
            self.server.network.remember(&self.data_dir);
        }
        self.server.addons.replaced().record(&self.data_dir)?;
        let node_config = match self.server.no_node {
            true => None,
            false => Some(self.node.resolve(&self.data_dir)?),
        };
        addons::settle(&self.data_dir)?;
        encryption::settle(&self.data_dir)?;
        self.server
            .snapshots
            .record(&self.data_dir, self.server.safe_mode)?;
        if !self.server.safe_mode {
            self.server.volume_backups.record(&self.data_dir)?;
        }
        metrics::export_certificates(&self.data_dir);
        let runtimes = Runtimes::start()?;
        self.node.warn_unused(self.server.no_node);
        role_args::log(warnings);
        let crashes = CrashCount::begin(&self.data_dir, self.server.safe_mode);
        let counting = runtimes.api.spawn(crashes.end_when_stable());
        let signals = StopSignals::default();
        let exit = runtimes.api.block_on(async {
            let exit = self
                .run_until_signal(node_config, &runtimes, &signals)
                .await;
            counting.abort();
            let _ = counting.await;
            exit
        });
        exit?.finish(&signals)
    }

    async fn run_until_signal(
        &self,
        node_config: Option<NodeConfig>,
        runtimes: &Runtimes,
        signals: &StopSignals,
    ) -> anyhow::Result<Exit> {
        let mut interrupt = signal(SignalKind::interrupt())?;
        let node_config = node_config.as_ref();
        let terminated = crate::running::systemd::shutdown::terminated(node_config)?;
        tokio::pin!(terminated);
        signals.watch()?;
        let _claim = match node_config {
            Some(node_config) => Some(claim::take(node_config).await?),
            None => None,
        };
        let outdated = async {
            tokio::select! {
                () = address::changed(node_config) => {}
                () = clock::set_back() => {}
            }
        };
        tokio::pin!(outdated);
        self.check_not_a_copy().await?;
        let peer = self.refresh_membership()?;
        let peer = peer.as_ref();
        let _firewall = {
            let _entered = runtimes.node.enter();
            firewall::start(node_config, peer)
        };
        let addresses = floating::start(node_config, &self.data_dir);
        FloatingRecord::anticipate(&self.data_dir, &self.server.floating);
        let pki = self.certificates(node_config)?;
        if let Some(peer) = peer.filter(|peer| peer.is_contested) {
            let interrupted = async {
                tokio::select! {
                    () = &mut outdated => Exit::Restart,
                    () = &mut terminated => Exit::Stop,
                    _ = interrupt.recv() => Exit::Stop,
                }
            };
            return self.take_over_address(peer, interrupted).await;
        }
        let (stop, stopped) = watch::channel(false);
        let (ready, api_ready) = oneshot::channel();
        let handles = serve::Handles::default();
        let serving = self.serve(&pki, node_config, peer, stopped, ready, &handles);
        tokio::pin!(serving);
        let starting =
            self.start_components(&pki, node_config, peer, api_ready, runtimes, &handles);
        tokio::pin!(starting);
        let mut running: Option<CancellationToken> = None;
        let mut components = JoinSet::new();
        let mut growing = future::pending().boxed_local();
        let mut rotating = future::pending().boxed_local();
        let mut following = future::pending().boxed_local();
        let mut readdressing = future::pending().boxed_local();
        let mut renewing = tokio::time::interval(self.renewal_interval());
        let ended = loop {
            tokio::select! {
                ended = &mut serving => return ended.map(|()| Exit::Stop),
                () = &mut outdated => break Ok(Exit::Restart),
                started = &mut starting, if running.is_none() => {
                    let started = started?;
                    if !self.server.safe_mode {
                        let urls = Some(self.own_urls(node_config, peer));
                        following = shared_settings::until_restart(started.admin.clone(), &self.data_dir, urls).boxed_local();
                    }
                    growing = self.admit_servers(started.admin.clone(), peer).boxed_local();
                    if let Some(store) = handles.store.get().filter(|_| !self.server.safe_mode) {
                        let node = node_config.map(|it| it.name.as_str());
                        rotating = crate::operations::key_rotation::follow::until_restart(store.clone(), &self.data_dir, node).boxed_local();
                        let follower = Follower { up: self, node: node_config, peer, admin: started.admin, store: store.clone() };
                        readdressing = follower.until_restart(&addresses, handles.annotations.clone()).boxed_local();
                    }
                    (running, components) = (Some(started.stop), started.components);
                }
                () = &mut growing => break Ok(Exit::Restart),
                () = &mut rotating => break Ok(Exit::Restart),
                () = &mut following => break Ok(Exit::Restart),
                () = &mut readdressing => break Ok(Exit::Restart),
                Some(failed) = components.join_next() => break Err(failed.unwrap_or_else(anyhow::Error::new)),
                // Servers read their certificates again when they change.
                _ = renewing.tick() => {
                    if self.renew_certificates(node_config, &pki) == Renewal::NeedsRestart {
                        break Ok(Exit::Restart);
                    }
                }
                () = &mut terminated => break Ok(Exit::Stop),
                _ = interrupt.recv() => {
                    if node_config.is_some() {
                        greeting::say_that_pods_go_on(&self.data_dir);
                    }
                    break Ok(Exit::Stop);
                }
            }
        };
        drop((rotating, following, readdressing));
        tokio::select! {
            served = &mut serving => return served.and(ended),
            () = addresses.hand_over() => {}
        }
        // The other components stop first, so that they can still write to the API server.
        if let Some(running) = running {
            running.cancel();
            let all_ended = async { while components.join_next().await.is_some() {} };
            tokio::select! {
                served = &mut serving => return served.and(ended),
                _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, all_ended) => {}
            }
        }
        handles.stop_feed.cancel();
        let _ = stop.send(true);
        serving.await?;
        ended
    }
}
