//! The store and the API server of a server. The API server calls the store in-process.

use std::path::Path;

use anyhow::{Context, bail};
use apiserver::run::Ready;
use apiserver::storage::route;
use tokio::sync::{oneshot, watch};

use super::Up;
use super::node_config::NodeConfig;

impl Up {
    /// Runs the store and the API server; both stop when `stop` turns true.
    pub(super) async fn serve(
        &self,
        pki: &pki::Pki,
        node_config: Option<&NodeConfig>,
        stop: watch::Receiver<bool>,
        ready: oneshot::Sender<Ready>,
    ) -> anyhow::Result<()> {
        let flags = self.store_flags(pki);
        let config = store::config::parse(&flags, &[])
            .result
            .map_err(|error| anyhow::anyhow!("{error}"))?;
        // The API server goes first, so that the store is there to the end.
        let (stop_store, store_stopped) = watch::channel(false);
        let mut start = store::etcd::prepare(config, store_stopped)
            .map_err(|error| anyhow::anyhow!("{error}"))?;
        let (routes, handed) = oneshot::channel();
        start.routes = Some(routes);
        let storing = store::member::serve(start);
        tokio::pin!(storing);
        let routes = tokio::select! {
            ended = &mut storing => {
                ended.map_err(|error| anyhow::anyhow!("{error}"))?;
                bail!("store exited during startup");
            }
            routes = handed => routes.context("store failed to start")?,
        };
        let flags = self.api_flags(pki, node_config)?;
        let api = apiserver::run::serve_on(flags, route::to_own(routes), stop, ready);
        tokio::select! {
            ended = &mut storing => ended.map_err(|error| anyhow::anyhow!("store failed: {error}"))?,
            ended = api => {
                let _ = stop_store.send(true);
                storing.await.map_err(|error| anyhow::anyhow!("store failed: {error}"))?;
                ended.map_err(|error| anyhow::anyhow!("API server failed: {error}"))?;
            }
        }
        Ok(())
    }

    fn store_flags(&self, pki: &pki::Pki) -> Vec<String> {
        let url = |port: u16| format!("https://127.0.0.1:{port}");
        // Nobody joins this store, so that any port will do for other members.
        let (client, peer) = (url(self.server.store_port), url(0));
        let file = |name: &str, path: &Path| format!("--{name}={}", path.display());
        vec![
            "--name=pintle".to_owned(),
            file("data-dir", &self.data_dir.join("store")),
            // The v2 API costs nothing until it is used, and requires a client certificate like v3.
            "--enable-v2=true".to_owned(),
            format!("--listen-client-urls={client}"),
            format!("--advertise-client-urls={client}"),
            format!("--listen-peer-urls={peer}"),
            format!("--initial-advertise-peer-urls={peer}"),
            format!("--initial-cluster=pintle={peer}"),
            file("cert-file", &pki.store_server.cert),
            file("key-file", &pki.store_server.key),
            file("trusted-ca-file", &pki.store_ca.cert),
            "--client-cert-auth=true".to_owned(),
            file("peer-cert-file", &pki.store_peer.cert),
            file("peer-key-file", &pki.store_peer.key),
            file("peer-trusted-ca-file", &pki.store_ca.cert),
            "--peer-client-cert-auth=true".to_owned(),
        ]
    }
}
