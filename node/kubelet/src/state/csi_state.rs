//! The kubelet's CSI state: the registered drivers, and the volumes that pods hold. [`crate::steps::csi`] operates on it.

pub(crate) mod driver;
mod error;
pub(crate) mod record;

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;

use driver::Driver;
pub(crate) use error::Error;
use record::Record;

/// How long an operation waits for its driver to register, as it does a moment after the kubelet has started.
const REGISTRATION_WAIT: Duration = Duration::from_secs(5);

/// The kubelet's CSI state.
pub(crate) struct Csi {
    /// In the order of registration. During a rolling update a name occurs twice, and the newer one is used.
    pub(crate) drivers: watch::Sender<Vec<Arc<Driver>>>,
    /// Held while drivers are added to or removed from the Node and the CSINode.
    pub(crate) node_info: tokio::sync::Mutex<()>,
    /// By staging path.
    volumes: Mutex<HashMap<PathBuf, Volume>>,
    /// The desired `status.volumesInUse`.
    pub(crate) in_use: watch::Sender<BTreeSet<String>>,
    /// The UIDs of pods that no longer exist but still hold volumes.
    pub(crate) orphans: watch::Sender<BTreeSet<String>>,
}

/// A volume that at least one pod has a record of.
#[derive(Default)]
struct Volume {
    /// The directories of those records.
    users: BTreeSet<PathBuf>,
    /// Its name in `status.volumesInUse`, if it needs attaching.
    attached_name: Option<String>,
    lock: VolumeLock,
}

/// Held during driver calls. The value says whether this process has staged the volume.
pub(crate) type VolumeLock = Arc<tokio::sync::Mutex<bool>>;

impl Csi {
    /// Recovers the volumes that pods held when the last kubelet stopped.
    pub(crate) fn restore(root: &Path) -> Self {
        let csi = Self {
            drivers: watch::Sender::default(),
            node_info: tokio::sync::Mutex::default(),
            volumes: Mutex::default(),
            in_use: watch::Sender::default(),
            orphans: watch::Sender::default(),
        };
        for record in record::all(root) {
            csi.reserve(&record);
        }
        csi
    }

    /// Queues the teardown and removal of a pod that no longer exists and whose containers are gone.
    pub(crate) fn add_orphan(&self, uid: String) {
        self.orphans.send_if_modified(|all| all.insert(uid));
    }

    pub(crate) async fn driver(&self, name: &str) -> Result<Arc<Driver>, Error> {
        let find = |all: &[Arc<Driver>]| all.iter().rfind(|it| it.name == name).cloned();
        let mut drivers = self.drivers.subscribe();
        let registered = drivers.wait_for(|all| find(all).is_some());
        drop(tokio::time::timeout(REGISTRATION_WAIT, registered).await);
        find(&self.drivers.borrow()).ok_or_else(|| Error::NotRegistered(name.to_owned()))
    }

    /// Counts a record as a user of its volume.
    pub(crate) fn reserve(&self, record: &Record) -> VolumeLock {
        let mut volumes = self.volumes.lock();
        let volume = volumes.entry(record.staging()).or_default();
        volume.users.insert(record.directory());
        volume.attached_name = volume.attached_name.take().or(record.attached_name());
        let lock = volume.lock.clone();
        self.update_in_use(&volumes);
        lock
    }

    pub(crate) fn release(&self, record: &Record) {
        let mut volumes = self.volumes.lock();
        if let Some(volume) = volumes.get_mut(&record.staging()) {
            volume.users.remove(&record.directory());
        }
        volumes.retain(|_, volume| !volume.users.is_empty());
        self.update_in_use(&volumes);
    }

    pub(crate) fn has_other_users(&self, record: &Record) -> bool {
        let (volumes, own) = (self.volumes.lock(), record.directory());
        let volume = volumes.get(&record.staging());
        volume.is_some_and(|volume| volume.users.iter().any(|user| *user != own))
    }

    fn update_in_use(&self, volumes: &HashMap<PathBuf, Volume>) {
        let names = volumes.values().filter_map(|it| it.attached_name.clone());
        let names: BTreeSet<String> = names.collect();
        self.in_use
            .send_if_modified(|known| std::mem::replace(known, names) != *known);
    }
}

/// Runs file system operations that a driver's mount can block, off the threads that everything else shares.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, Error> {
    Ok(faults::blocking(work).await??)
}
