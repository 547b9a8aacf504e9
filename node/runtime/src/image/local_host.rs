//! The host of a node that is only a set of namespaces, as in a local cluster.
//!
//! A pull on such a node reads the host's registry settings, and dials from the host what the node cannot reach. It does
//! so on a thread that has entered the host's namespaces, so nothing listens that a pod could use.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};

use rustix::thread::{UnshareFlags, move_into_link_name_space};
use serde::{Deserialize, Serialize};
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

use super::Error;

/// The variable that names the JSON file of a [`LocalHost`]. Other nodes do not have it.
pub const VARIABLE: &str = "PINTLE_LOCAL_HOST";

/// What a node knows of its host. All paths are the node's.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LocalHost {
    /// The files of the host's network and mount namespaces.
    pub namespaces: Vec<PathBuf>,
    /// While this file exists, nothing is dialled from the host.
    pub disconnected_marker: PathBuf,
    /// The directory of the layers that nodes share.
    pub layer_cache: PathBuf,
    /// URLs that are tried before a registry's endpoints, by its name or for `*`.
    pub mirrors: BTreeMap<String, Vec<String>>,
}

/// An async runtime in the host's namespaces. Dropping it ends its thread and its connections.
#[derive(Debug)]
pub(super) struct HostThread {
    pub(super) host: LocalHost,
    runtime: Handle,
    _stop: oneshot::Sender<()>,
}

impl LocalHost {
    /// The host of this process's node, if it has one.
    ///
    /// # Errors
    ///
    /// If [`VARIABLE`] names a file that cannot be read.
    pub fn of_process() -> Result<Option<Self>, Error> {
        let Some(path) = std::env::var_os(VARIABLE) else {
            return Ok(None);
        };
        let host = fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        host.map(Some).map_err(Error::io("read", Path::new(&path)))
    }

    /// Moves the calling thread into the host's namespaces, for good.
    ///
    /// # Errors
    ///
    /// If a namespace cannot be opened or entered.
    pub fn enter(&self) -> io::Result<()> {
        let namespaces = self.namespaces.iter().map(File::open);
        let namespaces: Vec<File> = namespaces.collect::<io::Result<_>>()?;
        // A thread that shares its root directory cannot change its mount namespace.
        sys::process::unshare(UnshareFlags::FS)?;
        for namespace in namespaces {
            move_into_link_name_space(namespace.as_fd(), None)?;
        }
        Ok(())
    }
}

impl HostThread {
    pub(super) async fn start(host: &LocalHost) -> Result<Self, Error> {
        let (stop, stopped) = oneshot::channel();
        let (report, started) = oneshot::channel();
        let target = host.clone();
        let serve = move || {
            let entered = target.enter();
            match entered.and_then(|()| Builder::new_current_thread().enable_all().build()) {
                Ok(runtime) => {
                    // Neither result matters: the pull has ended when its side of a channel is gone.
                    let _ = report.send(Ok(runtime.handle().clone()));
                    let _ = runtime.block_on(stopped);
                }
                Err(error) => drop(report.send(Err(error))),
            }
        };
        let thread = std::thread::Builder::new().name("pull-on-host".to_owned());
        thread.spawn(serve).map_err(unreachable_host)?;
        let runtime = started.await.map_err(unreachable_host)?;
        Ok(Self {
            host: host.clone(),
            runtime: runtime.map_err(unreachable_host)?,
            _stop: stop,
        })
    }

    /// Runs `work` with the host's files, resolver and network.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, Error> {
        self.runtime.spawn(work).await.map_err(unreachable_host)
    }
}

/// Whether a fully qualified name is what Docker or Podman make of a bare one such as `my-app`. Its builder cannot push
/// it, so no registry has a later image than a loaded one.
#[must_use]
pub fn is_bare(name: &str) -> bool {
    name.starts_with("docker.io/library/") || name.starts_with("localhost/")
}

fn unreachable_host(cause: impl std::fmt::Display) -> Error {
    Error::Unusable(format!("failed to enter the node's host: {cause}"))
}
