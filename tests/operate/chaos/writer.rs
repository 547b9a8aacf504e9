//! A steady stream of writes to all servers in turn, and the record of those that were acknowledged.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use harness::{DEADLINE, eventually};
use kube::Client;
use parking_lot::Mutex;
use reconcile::call::{self, text};
use serde_json::json;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

use super::api::Api;

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
/// The time between two writes. A write does not wait for earlier ones, to which a failed server may never respond.
const INTERVAL: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(20);
/// The most writes that wait for one server.
const IN_FLIGHT: usize = 16;

struct Write {
    name: String,
    server: usize,
    sent: Instant,
    acknowledged: Instant,
}

pub(super) struct Writer {
    /// In the order of their acknowledgements.
    writes: Arc<Mutex<Vec<Write>>>,
    task: JoinHandle<()>,
}

impl Writer {
    pub(super) fn start(api: &Api) -> Self {
        let writes = Arc::<Mutex<Vec<Write>>>::default();
        let task = api.runtime.spawn(run(api.clients.clone(), writes.clone()));
        Self { writes, task }
    }

    /// Waits for a write that was sent after `since`, to `server` or to any, and returns the time to its response.
    pub(super) fn await_write(&self, since: Instant, server: Option<usize>) -> Duration {
        let mut first = None;
        let has_resumed = eventually(DEADLINE, || {
            let writes = self.writes.lock();
            let recent = writes.iter().rev().take_while(|it| it.acknowledged > since);
            let sent =
                recent.filter(|it| it.sent > since && server.is_none_or(|to| to == it.server));
            first = sent.map(|it| it.acknowledged - since).min();
            first.is_some()
        });
        assert!(has_resumed, "writes have not resumed, to server {server:?}");
        first.unwrap()
    }

    /// Stops, checks that every server has every acknowledged write, and returns their number.
    pub(super) fn finish(self, api: &Api) -> usize {
        self.task.abort();
        let names: BTreeSet<String> = self
            .writes
            .lock()
            .iter()
            .map(|it| it.name.clone())
            .collect();
        for server in 0..api.clients.len() {
            let listed = api.retry(server, async |it| {
                call::list_metadata(it, CONFIG_MAPS).await
            });
            let mut lost = names.clone();
            for object in &listed {
                lost.remove(text(object, "/metadata/name"));
            }
            assert!(lost.is_empty(), "server {server} has lost {lost:?}");
        }
        names.len()
    }
}

async fn run(clients: Vec<Client>, writes: Arc<Mutex<Vec<Write>>>) {
    let limits = clients.iter().map(|_| Arc::new(Semaphore::new(IN_FLIGHT)));
    let limits: Vec<_> = limits.collect();
    for (number, server) in (0..clients.len()).cycle().enumerate() {
        tokio::time::sleep(INTERVAL).await;
        let Ok(permit) = limits[server].clone().try_acquire_owned() else {
            continue;
        };
        let (client, writes) = (clients[server].clone(), writes.clone());
        tokio::spawn(async move {
            let (name, sent) = (format!("write-{number}"), Instant::now());
            let object = json!({"metadata": {"name": name}});
            let created = call::within(TIMEOUT, call::create(&client, CONFIG_MAPS, &object));
            if created.await.is_ok() {
                let mut writes = writes.lock();
                writes.push(Write {
                    name,
                    server,
                    sent,
                    acknowledged: Instant::now(),
                });
            }
            drop(permit);
        });
    }
}
