//! Clients of a cluster's store, with the certificate in a server's data directory.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use apiserver::storage::{Route, route};
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::{StatusRequest, StatusResponse};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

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

/// Why TLS fails with the store at `url`, if that runs. A member without a leader may accept a connection and say
/// nothing, which is no failure.
pub(crate) async fn handshake_failure(data_dir: &Path, url: &str) -> Option<String> {
    let address: SocketAddr = url.strip_prefix("https://")?.parse().ok()?;
    let attempt = async {
        let socket = TcpStream::connect(address).await.ok()?;
        let handshake = async {
            let mut stream = store_tls(data_dir)?
                .connect(&address.ip().to_string(), socket)
                .await?;
            // TLS 1.3 rejects the client's certificate only after the client has finished.
            match stream.read(&mut [0]).await {
                Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(error.into()),
                _ => anyhow::Ok(()),
            }
        };
        handshake.await.err().map(|error| format!("{error:#}"))
    };
    tokio::time::timeout(READ_TIMEOUT, attempt).await.ok()?
}
