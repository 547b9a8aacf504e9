//! Administrative access for commands that run beside a server: clients of its API server and store, with the
//! credentials in its data directory.

use std::future::Future;
use std::path::{Path, PathBuf};

use anyhow::Context;
use apiserver::storage::Route;
use kube::{Client, Config};

use crate::clients::store::{store_at, store_status};
use crate::state::admin_kubeconfig;
use crate::state::data_dir::lifecycle::Lifecycle;
use crate::state::data_dir::membership::Membership;

/// The flag that selects the server on this machine.
#[derive(clap::Args)]
pub(crate) struct Admin {
    /// Data directory of the server on this machine
    #[arg(long, default_value = "pintle-data")]
    pub(crate) data_dir: PathBuf,
}

impl Admin {
    /// Checks that the directory is a working server's.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        crate::state::data_dir::check_found(&self.data_dir)?;
        Lifecycle::read(&self.data_dir)?.check_server()
    }

    /// The administrator's connection settings for the local API server.
    pub(crate) async fn config(&self) -> anyhow::Result<Config> {
        self.check()?;
        let path = admin_kubeconfig::path(&self.data_dir);
        let failed = || format!("failed to read {}", path.display());
        let file = admin_kubeconfig::read(&path).with_context(failed)?;
        let config = reconcile::client::config(file).await;
        config.with_context(failed)
    }

    /// A client of the local API server.
    pub(crate) async fn api(&self) -> anyhow::Result<Client> {
        Ok(reconcile::client::connect(self.config().await?)?)
    }

    /// A gRPC transport to the local store, for the clients in `proto::etcdserverpb`. It connects on first use.
    pub(crate) fn store(&self) -> anyhow::Result<Route> {
        self.check()?;
        let port = Membership::read(&self.data_dir)?.store_port;
        store_at(&self.data_dir, &[format!("https://127.0.0.1:{port}")])
    }
}

/// The store URL of another server of this one's cluster that knows a leader, if one responds.
pub(crate) async fn other_server_with_leader(data_dir: &Path) -> Option<String> {
    let others = Membership::read(data_dir).ok()?.peer?.others;
    let states = others.iter().map(|url| store_status(data_dir, url));
    let states = futures::future::join_all(states).await;
    let mut others = others.into_iter().zip(states);
    let found = others.find(|(_, status)| status.as_ref().is_ok_and(|it| it.leader != 0));
    found.map(|(url, _)| url)
}

/// Runs the asynchronous part of a command.
pub(crate) fn block_on<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime
        .context("failed to start the async runtime")?
        .block_on(work)
}
