//! Administrative access for commands that run beside a server: clients of its API server and store, with the
//! credentials in its data directory.

use std::future::Future;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use apiserver::storage::{Route, route};
use kube::{Client, Config};
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::{StatusRequest, StatusResponse};

use crate::admin_kubeconfig;
use crate::data_dir::lifecycle::Lifecycle;
use crate::data_dir::membership::Membership;

/// For requests that a store member serves from its own state.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(3);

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
        crate::locate::check_found(&self.data_dir)?;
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

/// A gRPC transport to the first reachable of a cluster's store members.
pub(crate) fn store_at(data_dir: &Path, urls: &[String]) -> anyhow::Result<Route> {
    Ok(route::to_servers(urls, Some(store_tls(data_dir)?))?)
}

/// The TLS settings of a client of the store.
pub(crate) fn store_tls(data_dir: &Path) -> anyhow::Result<tls::Client> {
    let pki = data_dir.join("pki");
    let settings = tls::Settings {
        cert: pki.join("apiserver-etcd-client.crt"),
        key: pki.join("apiserver-etcd-client.key"),
        trusted_ca: pki.join("etcd/ca.crt"),
        ..tls::Settings::default()
    };
    tls::Client::new(&settings, tls::Trust::Checked)
        .context("failed to load the store's client certificate")
}

/// The state of the store member at `url`.
pub(crate) async fn store_status(data_dir: &Path, url: &str) -> anyhow::Result<StatusResponse> {
    let mut client = MaintenanceClient::new(store_at(data_dir, &[url.to_owned()])?);
    let response = tokio::time::timeout(READ_TIMEOUT, client.status(StatusRequest {})).await;
    Ok(response??.into_inner())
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
