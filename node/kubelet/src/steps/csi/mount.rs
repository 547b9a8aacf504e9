//! The mounter: one task for each CSI volume of a pod, which stages and publishes it, and afterwards republishes and
//! expands it. The pod's worker never waits for a driver, so it goes on reporting status and restarting containers.

use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::storage::v1::{CSIDriver, CSIDriverSpec};
use kube::Api;
use pluginapi::csi::node_service_capability::rpc::Type as Capability;
use pluginapi::csi::{NodePublishVolumeRequest, NodeStageVolumeRequest};
use reconcile::Backoff;
use reconcile::decode::Lenient;
use reconcile::events::EventType;
use tokio::sync::{Notify, OwnedMutexGuard};
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::request::{self, Strings};
use super::spec::Spec;
use super::{attach, expand, unmount};
use crate::base::pod::PodExt;
use crate::host::fs_group::FsGroup;
use crate::host::plugin_socket;
use crate::state::csi_state::driver::{Connection, TIMEOUT};
use crate::state::csi_state::record::{self, Phase, Record, VolumeMode};
use crate::state::csi_state::{Error, VolumeLock, blocking};
use crate::state::shared::Shared;
use crate::state::tokens::Tokens;

const INITIAL_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(30);
/// The longest and the shortest time between two refreshes. A node may not watch PVCs.
const REFRESH_INTERVAL: Duration = Duration::from_secs(30);
const MIN_REFRESH_INTERVAL: Duration = Duration::from_millis(500);
/// An attempt that takes this long gets an Event, but continues: a system call cannot be cancelled.
const OVERDUE: Duration = TIMEOUT.saturating_add(Duration::from_secs(30));

/// The handle of a mounter task. Dropping it aborts the task and leaves the volume as it is.
pub(crate) struct Mounter {
    pub(crate) spec: Spec,
    signals: Arc<Signals>,
    task: JoinHandle<()>,
}

#[derive(Default)]
struct Signals {
    /// The target path, once containers may use it.
    ready: OnceLock<PathBuf>,
    refresh: Notify,
    stop: CancellationToken,
}

impl Drop for Mounter {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Mounter {
    /// Starts mounting. `wake` is notified when the volume is ready; failures become Events.
    pub(crate) fn start(
        shared: &Arc<Shared>,
        pod: &Arc<Pod>,
        spec: Spec,
        fs_group: Option<FsGroup>,
        wake: &Arc<Notify>,
    ) -> Self {
        let signals = Arc::<Signals>::default();
        let mount = Mount {
            shared: shared.clone(),
            pod: pod.clone(),
            spec: spec.clone(),
            fs_group,
            signals: signals.clone(),
        };
        Self {
            spec,
            signals,
            task: tokio::spawn(mount.run(wake.clone())),
        }
    }

    /// The volume's path if it is ready. A ready volume is refreshed soon.
    pub(crate) fn sync(&self) -> Option<PathBuf> {
        let path = self.signals.ready.get()?;
        self.signals.refresh.notify_one();
        Some(path.clone())
    }

    /// Ends the task. A call that changes the volume is awaited, so that teardown cannot overtake it.
    pub(crate) async fn stop(mut self) {
        self.signals.stop.cancel();
        // A panic has been logged.
        let _ = (&mut self.task).await;
    }
}

/// The inputs of a mounter task.
pub(super) struct Mount {
    pub(super) shared: Arc<Shared>,
    pub(super) pod: Arc<Pod>,
    pub(super) spec: Spec,
    /// `None` also if it was applied before a restart of the kubelet.
    fs_group: Option<FsGroup>,
    signals: Arc<Signals>,
}

/// A volume that is reserved and attached.
struct Attached {
    record: Record,
    driver: CSIDriverSpec,
    publish_context: Strings,
    lock: VolumeLock,
    tokens: Tokens,
    can_expand: bool,
    /// The PVC's capacity when it was last read, in bytes.
    size: Option<i64>,
}

/// The operation that failed, by Kubernetes' name for it, and the cause.
type Failure = (&'static str, Error);

const SET_UP: &str = "SetUp";

fn during(operation: &'static str) -> impl Fn(Error) -> Failure {
    move |cause| (operation, cause)
}

impl Mount {
    async fn run(self, wake: Arc<Notify>) {
        let Some(mut volume) = self.set_up_with_backoff().await else {
            return;
        };
        self.expand(&mut volume).await;
        let target = self.shared.config.root_dir.join(volume.record.target());
        self.signals.ready.get_or_init(|| target);
        wake.notify_one();
        let republishes = volume.driver.requires_republish == Some(true);
        while republishes || volume.can_expand {
            let due = async {
                sleep(MIN_REFRESH_INTERVAL).await;
                let requested = self.signals.refresh.notified();
                let _ = tokio::time::timeout(REFRESH_INTERVAL, requested).await;
            };
            if self.signals.stop.run_until_cancelled(due).await.is_none() {
                return;
            }
            if republishes && let Err(cause) = self.republish(&mut volume).await {
                self.fail((SET_UP, cause));
            }
            self.expand(&mut volume).await;
        }
    }

    /// Returns `None` if it is stopped first.
    async fn set_up_with_backoff(&self) -> Option<Attached> {
        let mut registrations = self.shared.csi.drivers.subscribe();
        let mut backoff = Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF);
        loop {
            let mut attempt = Box::pin(self.set_up());
            let result = loop {
                match tokio::time::timeout(OVERDUE, &mut attempt).await {
                    Ok(result) => break result,
                    Err(_) => self.fail((SET_UP, Error::Overdue)),
                }
            };
            match result {
                Ok(volume) => return Some(volume),
                Err(failure) => self.fail(failure),
            }
            let delay = backoff.next_delay();
            let retry = tokio::time::timeout(delay, registrations.changed());
            let _ = self.signals.stop.run_until_cancelled(retry).await?;
        }
    }

    async fn set_up(&self) -> Result<Attached, Failure> {
        let mut volume = self.reserve().await.map_err(during(SET_UP))?;
        let attached = self.unless_stopped(attach::wait(&self.shared, &volume.record));
        volume.publish_context = attached.await.map_err(during("WaitForAttach"))?;
        let mut driver = self.connect().await.map_err(during(SET_UP))?;
        volume.can_expand = self.spec.claim.is_some()
            && !self.spec.read_only
            && driver.supports(Capability::ExpandVolume);
        let mut is_staged = self.lock(&volume).await.map_err(during(SET_UP))?;
        if !*is_staged {
            let staged = self.stage(&volume, &mut driver).await;
            staged.map_err(during("MountDevice"))?;
            *is_staged = true;
        }
        let published = self.publish(&mut volume, &mut driver).await;
        published.map_err(during(SET_UP))?;
        drop(is_staged);
        let finished = self.finish(&volume, &driver).await;
        finished.map_err(during(SET_UP))?;
        Ok(volume)
    }

    /// Checks that the volume can be used, and records that this pod holds it.
    async fn reserve(&self) -> Result<Attached, Error> {
        let (shared, spec) = (&*self.shared, &self.spec);
        let (root, name) = (&shared.config.root_dir, &spec.source.driver);
        self.unless_stopped(shared.csi.driver(name)).await?;
        let api: Api<Lenient<CSIDriver>> = Api::all(shared.client.clone());
        let driver = api.get_opt(name).await;
        let driver = driver.map_err(|error| Error::GetDriver(name.clone(), error.into()))?;
        let driver = driver.map(|driver| driver.0.spec);
        spec.check_lifecycle(driver.as_ref())?;
        let driver = driver.unwrap_or_default();
        let attaches = spec.claim.is_some() && driver.attach_required != Some(false);
        let node = attaches.then_some(shared.config.node_name.as_str());
        let mut record = spec.record(&self.pod, node);
        let earlier = Record::read(&root.join(record.directory()), self.pod.uid());
        let is_exclusive = spec.has_access_mode("ReadWriteOncePod");
        // Reserved first, so that of two concurrent pods at least one sees the other.
        let lock = shared.csi.reserve(&record);
        if let Ok(earlier) = earlier {
            record.phase = earlier.phase;
        } else if is_exclusive && shared.csi.has_other_users(&record) {
            shared.csi.release(&record);
            return Err(Error::InUse);
        }
        if let Err(error) = record.write(root).await {
            if record.phase == Phase::Reserved {
                shared.csi.release(&record);
            }
            return Err(error);
        }
        Ok(Attached {
            record,
            driver,
            publish_context: Strings::new(),
            lock,
            tokens: Tokens::default(),
            can_expand: false,
            size: None,
        })
    }

    async fn stage(&self, volume: &Attached, driver: &mut Connection) -> Result<(), Error> {
        let (spec, record) = (&self.spec, &volume.record);
        let staging_target_path = request::staging_path(spec, record, driver);
        if staging_target_path.is_empty() {
            return Ok(());
        }
        let secret = spec.source.node_stage_secret_ref.as_ref();
        let request = NodeStageVolumeRequest {
            secrets: request::secrets(&self.shared.client, secret).await?,
            volume_id: record.volume_handle.clone(),
            publish_context: volume.publish_context.clone(),
            staging_target_path,
            volume_capability: Some(request::capability(spec, &self.pod, driver)),
            volume_context: spec.attributes(),
        };
        let staging = self.shared.config.root_dir.join(record.staging());
        let (path, data) = (staging.clone(), record.clone());
        let is_new = blocking(move || {
            let is_new = !record::exists(&path);
            if is_new {
                fs::create_dir_all(&path)?;
            }
            if is_new && data.volume_mode == VolumeMode::Filesystem {
                // For drivers that find their staged volumes by this file.
                fs::write(
                    path.with_file_name(record::FILE),
                    serde_json::to_vec(&data)?,
                )?;
            }
            Ok(is_new)
        })
        .await?;
        let staged = plugin_socket::call(TIMEOUT, driver.client.node_stage_volume(request)).await;
        if is_new && staged.as_ref().is_err_and(|error| error.is_final) {
            // This fails if the driver has left something there, which is then unstaged with the pod.
            let _ = unmount::remove_staging(staging, record.volume_mode).await;
        }
        Ok(staged.map(drop)?)
    }

    async fn publish(&self, volume: &mut Attached, driver: &mut Connection) -> Result<(), Error> {
        let (client, spec, pod) = (&self.shared.client, &self.spec, &*self.pod);
        let secret = spec.source.node_publish_secret_ref.as_ref();
        let record = &mut volume.record;
        let mut request = NodePublishVolumeRequest {
            secrets: request::secrets(client, secret).await?,
            volume_id: record.volume_handle.clone(),
            publish_context: volume.publish_context.clone(),
            staging_target_path: request::staging_path(spec, record, driver),
            target_path: driver.path(&record.target()),
            volume_capability: Some(request::capability(spec, pod, driver)),
            readonly: spec.read_only,
            volume_context: request::volume_context(spec, pod, &volume.driver),
        };
        if let Some(tokens) =
            request::tokens(client, pod, &volume.driver, &mut volume.tokens).await?
        {
            let destination = match volume.driver.service_account_token_in_secrets {
                Some(true) => &mut request.secrets,
                _ => &mut request.volume_context,
            };
            destination.insert(request::TOKENS.to_owned(), tokens);
        }
        let root = &self.shared.config.root_dir;
        let target = root.join(record.target());
        let parent = osutil::fs::parent(&target).to_owned();
        blocking(move || fs::create_dir_all(parent)).await?;
        let is_new = record.phase == Phase::Reserved;
        if is_new {
            record.phase = Phase::Published;
            record.write(root).await?;
        }
        let published =
            plugin_socket::call(TIMEOUT, driver.client.node_publish_volume(request)).await;
        // A driver that refuses a volume may also refuse to unpublish it, which would keep the pod for ever.
        if is_new
            && published.as_ref().is_err_and(|error| error.is_final)
            && unmount::remove_mount_point(target).await.is_ok()
        {
            record.phase = Phase::Reserved;
            record.write(root).await?;
        }
        Ok(published.map(drop)?)
    }

    /// Checks that the driver has made the target path, and applies the pod's `fsGroup`.
    async fn finish(&self, volume: &Attached, driver: &Connection) -> Result<(), Error> {
        let target = self.shared.config.root_dir.join(volume.record.target());
        let applies = self.spec.takes_fs_group(&volume.driver)
            && !driver.supports(Capability::VolumeMountGroup);
        let group = self.fs_group.filter(|_| applies);
        blocking(move || {
            // Otherwise the runtime would create it, and the pod would write to the node's disk.
            if !record::exists(&target) {
                return Err(std::io::Error::other(format!(
                    "the driver reported success, but {} does not exist: its container must mount the kubelet's \
                     directory with mountPropagation: Bidirectional",
                    target.display()
                )));
            }
            let applied = group.map_or(Ok(()), |group| group.apply(&target));
            applied.map_err(|error| std::io::Error::other(format!("failed to apply fsGroup: {error}")))
        })
        .await
    }

    async fn republish(&self, volume: &mut Attached) -> Result<(), Error> {
        let mut driver = self.connect().await?;
        let _guard = self.lock(volume).await?;
        self.publish(volume, &mut driver).await
    }

    async fn expand(&self, volume: &mut Attached) {
        if !volume.can_expand {
            return;
        }
        let Ok(_guard) = self.lock(volume).await else {
            return;
        };
        if let Err(error) = expand::sync(self, &volume.record, &mut volume.size).await {
            let failures = &self.shared.failures;
            failures.warn("expand the volume", &self.spec.name, error);
        }
    }

    async fn lock(&self, volume: &Attached) -> Result<OwnedMutexGuard<bool>, Error> {
        let lock = volume.lock.clone();
        self.unless_stopped(async { Ok(lock.lock_owned().await) })
            .await
    }

    pub(super) async fn connect(&self) -> Result<Connection, Error> {
        let driver = self.shared.csi.driver(&self.spec.source.driver);
        let driver = self.unless_stopped(driver).await?;
        self.unless_stopped(driver.connect()).await
    }

    async fn unless_stopped<T>(
        &self,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let result = self.signals.stop.run_until_cancelled(work).await;
        result.unwrap_or(Err(Error::Terminating))
    }

    fn fail(&self, (operation, cause): Failure) {
        if self.signals.stop.is_cancelled() {
            return;
        }
        let name = &self.spec.name;
        let message = format!("MountVolume.{operation} failed for volume {name:?} : {cause}");
        let events = &self.shared.events;
        events.pod(&self.pod, None, EventType::Warning, "FailedMount", message);
    }
}
