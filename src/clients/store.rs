//! Clients of a cluster's store, with the certificate in a server's data directory.

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use apiserver::storage::{Route, route};
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::{StatusRequest, StatusResponse};

/// For requests that a store member serves from its own state.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(3);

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
