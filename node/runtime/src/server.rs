//! The CRI server's state: its pods and containers. Operations on them are delegated to each pod's shim.

mod container;
mod devices;
mod error;
mod events;
mod exec;
mod files;
mod forward;
mod gvisor;
mod metrics;
mod mount_sources;
pub(crate) mod outdated;
mod output;
pub(crate) mod ownership;
mod pod;
mod propagation;
mod recover;
mod retry;
mod service;
mod session;
mod shim;
mod stats;
mod status;
mod stop;
mod store;
mod streams;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use proto::cri::ContainerEventResponse;
use tokio::sync::{broadcast, watch};

use crate::image::{Image, Images};
use crate::message::{End, Running};
use crate::network::Network;
use crate::{Handlers, Settings, cgroup};

pub(crate) use error::Error;
pub(crate) use service::Service;

/// How many events a watcher may lag behind before it loses some; it is then notified, and relists.
const EVENTS_MAX: usize = 1024;

/// All pods and containers of this machine.
#[derive(Debug)]
pub(crate) struct Runtime {
    paths: store::Paths,
    launcher: shim::Launcher,
    handlers: Handlers,
    images: Images,
    network: Network,
    tree: cgroup::Tree,
    events: broadcast::Sender<ContainerEventResponse>,
    pods: Mutex<BTreeMap<String, Arc<Pod>>>,
    containers: Mutex<BTreeMap<String, Arc<Container>>>,
    streams: streams::Streams,
}

/// A pod sandbox, and the lock that serializes changes to it.
#[derive(Debug)]
struct Pod {
    record: Mutex<store::Pod>,
    busy: tokio::sync::Mutex<()>,
    cpu_shares: Mutex<gvisor::CpuShares>,
}

/// A container, its state, and its image, which stays on disk as long as the container does.
#[derive(Debug)]
struct Container {
    record: Mutex<store::Container>,
    state: watch::Sender<State>,
    image: Option<Arc<Image>>,
    /// Its image volumes, in the order of their mounts.
    volumes: Vec<Arc<Image>>,
    busy: tokio::sync::Mutex<()>,
}

/// A container's lifecycle state.
#[derive(Clone, Debug)]
enum State {
    Created,
    Running(Running),
    /// Exited; without a start record if it never ran.
    Ended(Option<Running>, End),
}

impl Runtime {
    /// Loads the state on disk, and recovers the running pods.
    pub(crate) async fn open(
        settings: &Settings,
        images: Images,
        network: Network,
    ) -> Result<Arc<Self>, Error> {
        let runtime = Arc::new(Self {
            paths: store::Paths {
                root: settings.root.clone(),
                state: settings.state.clone(),
            },
            launcher: shim::Launcher::new(settings.program.clone()),
            handlers: settings.handlers.clone(),
            images,
            network,
            tree: cgroup::Tree::find()?,
            events: broadcast::channel(EVENTS_MAX).0,
            pods: Mutex::default(),
            containers: Mutex::default(),
            streams: streams::Streams::default(),
        });
        if rustix::thread::no_new_privs().unwrap_or(false) {
            tracing::warn!(
                "no_new_privs is inherited and cannot be cleared: set-user-ID programs will not work in containers"
            );
        }
        runtime.recover().await?;
        Ok(runtime)
    }

    /// Looks up a pod by ID or unique ID prefix.
    fn pod(&self, id: &str) -> Result<Arc<Pod>, Error> {
        find(&self.pods.lock(), id).ok_or_else(|| Error::not_found("sandbox", id))
    }

    /// Looks up a container by ID or unique ID prefix.
    fn container(&self, id: &str) -> Result<Arc<Container>, Error> {
        find(&self.containers.lock(), id).ok_or_else(|| Error::not_found("container", id))
    }

    /// The containers of a pod, oldest first.
    fn containers_of(&self, pod: &str) -> Vec<Arc<Container>> {
        let containers = self.containers.lock();
        let ours = |container: &&Arc<Container>| container.record.lock().pod == pod;
        let mut ours: Vec<_> = containers.values().filter(ours).cloned().collect();
        ours.sort_by_key(|container| container.record.lock().created_at);
        ours
    }
}

fn find<T>(all: &BTreeMap<String, Arc<T>>, id: &str) -> Option<Arc<T>> {
    if id.is_empty() {
        return None;
    }
    let mut found = all
        .range(id.to_owned()..)
        .take_while(|(one, _)| one.starts_with(id));
    match (found.next(), found.next()) {
        (Some((one, item)), other) if one == id || other.is_none() => Some(item.clone()),
        _ => None,
    }
}

/// The Unix time in nanoseconds.
fn now() -> i64 {
    jiff::Timestamp::now().as_nanosecond() as i64
}

/// A random ID of 64 hex digits, as in other runtimes.
fn new_id() -> String {
    data_encoding::HEXLOWER.encode(&rand::random::<[u8; 32]>())
}
