//! The test's own clients of the API servers.

use std::time::Duration;

use harness::machines::Machine;
use harness::{DEADLINE, eventually};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use reconcile::{Error, call};
use serde_json::Value;
use tokio::runtime::Runtime;

/// The pause between two requests that wait for a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// One long-lived administrator's client for each server.
pub(super) struct Api {
    pub(super) clients: Vec<Client>,
    pub(super) runtime: Runtime,
}

impl Api {
    pub(super) fn connect(servers: &[Machine]) -> Self {
        let runtime = Runtime::new().unwrap();
        let connect = async |server: &Machine| {
            let file = Kubeconfig::read_from(server.data_dir().join("admin.kubeconfig")).unwrap();
            let options = KubeConfigOptions::default();
            let config = Config::from_custom_kubeconfig(file, &options).await;
            let mut config = config.unwrap();
            (config.cluster_url, config.proxy_url) = (server.url().parse().unwrap(), None);
            Client::try_from(config).unwrap()
        };
        let clients = servers.iter().map(|it| runtime.block_on(connect(it)));
        Self {
            clients: clients.collect(),
            runtime,
        }
    }

    /// Repeats a request to one server until it succeeds.
    pub(super) fn retry<T>(
        &self,
        server: usize,
        request: impl AsyncFn(&Client) -> Result<T, Error>,
    ) -> T {
        let mut last = None;
        let succeeded = eventually(DEADLINE, || {
            let attempt =
                async { call::within(DEADLINE / 4, request(&self.clients[server])).await };
            let succeeded = last.insert(self.runtime.block_on(attempt)).is_ok();
            if !succeeded {
                std::thread::sleep(POLL_INTERVAL);
            }
            succeeded
        });
        let last = last.unwrap();
        assert!(succeeded, "server {server}: {:?}", last.err());
        last.unwrap()
    }

    pub(super) fn create(&self, collection: &str, object: &Value) {
        self.retry(0, async |client| {
            match call::create(client, collection, object).await {
                Err(error) if error.is_already_exists() => Ok(()),
                created => created.map(drop),
            }
        });
    }

    pub(super) fn get(&self, path: &str) -> Value {
        self.retry(0, async |client| call::get(client, path).await)
    }

    /// Waits until an object or a list meets a condition, and returns it.
    pub(super) fn wait_for(&self, path: &str, condition: impl Fn(&Value) -> bool) -> Value {
        let mut last = Value::Null;
        let is_met = eventually(DEADLINE, || {
            last = self.get(path);
            condition(&last) || {
                std::thread::sleep(POLL_INTERVAL);
                false
            }
        });
        assert!(is_met, "{path}: {last}");
        last
    }
}
