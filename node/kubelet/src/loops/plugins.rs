//! Plugin registration: each Unix socket below `<root>/plugins_registry` is a plugin to register.
//!
//! ```text
//! socket appears ─▶ GetInfo ─▶ csi::register ─▶ NotifyRegistrationStatus      (retried with backoff)
//! socket is removed or replaced ─▶ csi::deregister
//! ```
//!
//! Each socket has a task of its own, so a plugin that hangs delays no other. A DRA driver goes to
//! [`crate::state::dra`] after the same handshake.

mod directory;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pluginapi::registration::registration_client::RegistrationClient;
use pluginapi::registration::{InfoRequest, RegistrationStatus};
use reconcile::Backoff;
use tokio::task::JoinSet;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::host::plugin_socket;
use crate::state::csi_state::Error;
use crate::state::dra::Plugin;
use crate::state::shared::Shared;
use crate::steps::csi::{self, Driver};
use directory::{Directory, Socket};

/// The directory of registration sockets, below the root directory.
pub(crate) const REGISTRY: &str = "plugins_registry";
/// The timeout of the registration service's calls.
const TIMEOUT: Duration = Duration::from_secs(10);
/// A socket exists slightly before its plugin listens.
const INITIAL_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(120);

/// Registers and deregisters plugins for as long as it is polled.
pub(crate) async fn watch(shared: &Arc<Shared>) {
    // Drivers are recorded in the Node, and a registrar exits when its registration fails.
    while shared.node().is_none() {
        tokio::time::sleep(INITIAL_BACKOFF).await;
    }
    let mut directory = Directory::new(shared.config.root_dir.join(REGISTRY));
    let mut known: HashMap<Socket, DropGuard> = HashMap::new();
    let mut tasks = JoinSet::new();
    loop {
        let sockets = directory.scan(&shared.failures);
        known.retain(|socket, _| sockets.contains(socket));
        for socket in sockets {
            let path = socket.path.clone();
            known.entry(socket).or_insert_with(|| {
                let removed = CancellationToken::new();
                tasks.spawn(keep_registered(shared.clone(), path, removed.clone()));
                removed.drop_guard()
            });
        }
        while tasks.try_join_next().is_some() {}
        directory.changed().await;
    }
}

/// Keeps the plugin of one socket registered until the socket is `removed`.
async fn keep_registered(shared: Arc<Shared>, path: PathBuf, removed: CancellationToken) {
    const ACTION: &str = "register the plugin";
    let mut driver = None;
    let registering = async {
        let mut backoff = Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF);
        loop {
            match register(&shared, &path, &mut driver).await {
                Ok(plugin) => break plugin,
                Err(error) => shared.failures.transient(ACTION, path.display(), error),
            }
            tokio::time::sleep(backoff.next_delay()).await;
        }
    };
    let plugin = removed.run_until_cancelled(registering).await.flatten();
    shared.failures.clear(ACTION, path.display());
    if let Some(plugin) = plugin {
        shared.claims.serve(plugin, removed.cancelled()).await;
    }
    removed.cancelled().await;
    if let Some(driver) = driver {
        csi::deregister(&shared, &driver).await;
    }
}

/// Performs the handshake. `driver` is set as soon as there may be something to deregister. A plugin that can never
/// be accepted is rejected once, which counts as success. Returns the plugin if it is a DRA driver.
async fn register(
    shared: &Shared,
    path: &Path,
    driver: &mut Option<Arc<Driver>>,
) -> Result<Option<Plugin>, Error> {
    let channel = plugin_socket::connect(path).await?;
    let mut client =
        RegistrationClient::new(channel).max_decoding_message_size(plugin_socket::MAX_RESPONSE);
    let info = plugin_socket::call(TIMEOUT, client.get_info(InfoRequest {})).await?;
    if let Some(earlier) = driver.clone() {
        csi::deregister(shared, &earlier).await;
        *driver = None;
    }
    let registered = match info.r#type.as_str() {
        "CSIPlugin" => match Driver::new(&shared.config.root_dir, path, &info) {
            Ok(accepted) => csi::register(shared, driver.insert(Arc::new(accepted)))
                .await
                .map(|()| None),
            Err(error) => Err(error),
        },
        "DRAPlugin" => Plugin::new(path, &info)
            .map(Some)
            .map_err(|error| Error::Invalid(error.to_string())),
        other => Err(Error::Invalid(format!(
            "plugin type {:?} is not supported: only CSI and DRA drivers register in {REGISTRY}; device plugins \
             register at device-plugins/kubelet.sock",
            plugin_socket::truncate(other)
        ))),
    };
    if let Err(error) = &registered {
        tracing::warn!(socket = %path.display(), error = error.to_string(), "failed to register plugin");
    }
    let status = RegistrationStatus {
        plugin_registered: registered.is_ok(),
        error: registered
            .as_ref()
            .err()
            .map(Error::to_string)
            .unwrap_or_default(),
    };
    let notified = plugin_socket::call(TIMEOUT, client.notify_registration_status(status)).await;
    if driver.is_none() && registered.is_err() {
        return Ok(None);
    }
    let plugin = registered?;
    notified?;
    Ok(plugin)
}
