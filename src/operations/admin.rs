//! Administrative access for commands that run beside a server: clients of its API server and store, with the
//! credentials in its data directory.

use std::future::Future;
use std::path::{Path, PathBuf};

use anyhow::Context;
use apiserver::storage::Route;
use kube::{Client, Config};

use crate::clients::store::{handshake_failure, store_at, store_status};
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

/// Why a server must not be made a cluster of its own.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Obstacle {
    #[error("the server at {0} has a leader")]
    HasLeader(String),
    #[error(
        "the server at {url} runs and may have a majority, but the TLS handshake fails ({cause}): check this \
         machine's clock and certificates, stop that server, or pass --force"
    )]
    Unverified { url: String, cause: String },
}

/// Another server of this one's cluster that has a leader, or that runs and cannot be asked.
pub(crate) async fn other_server_in_the_way(data_dir: &Path) -> Option<Obstacle> {
    let others = Membership::read(data_dir).ok()?.peer?.others;
    let check = async |url: &String| match store_status(data_dir, url).await {
        Ok(status) => (status.leader != 0).then(|| Obstacle::HasLeader(url.clone())),
        Err(_) => {
            let cause = handshake_failure(data_dir, url).await?;
            Some(Obstacle::Unverified {
                url: url.clone(),
                cause,
            })
        }
    };
    let found = futures::future::join_all(others.iter().map(check)).await;
    found
        .into_iter()
        .flatten()
        .min_by_key(|it| matches!(it, Obstacle::Unverified { .. }))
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
