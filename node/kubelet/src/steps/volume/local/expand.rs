//! Expansion of a `local` PersistentVolume. An administrator grows its storage and raises its capacity. The kubelet then
//! grows the file system if it mounted that from a device, and reports the capacity in the PVC.

use std::io;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{PersistentVolume, Pod};
use reconcile::call;
use reconcile::events::EventType;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::base::pod::PodExt;
use crate::state::shared::Shared;
use crate::steps::csi::expand::{bytes, complete};
use crate::steps::volume::host_path;
use crate::steps::volume::program::{command, run};

const POLL_INTERVAL: Duration = Duration::from_secs(30);
const MIN_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// File system types, from statfs(2).
const EXT: i128 = 0xef53;
const XFS: i128 = 0x5846_5342;
const BTRFS: i128 = 0x9123_683e;

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Api(#[from] reconcile::Error),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("only ext3, ext4, XFS and Btrfs can be expanded")]
    Unsupported,
}

/// A PersistentVolume that a pod may write to.
pub(in crate::steps::volume) struct Expandable {
    pub(in crate::steps::volume) volume: String,
    pub(in crate::steps::volume) claim: String,
    pub(in crate::steps::volume) source: PathBuf,
    /// The mount point; `None` in `Block` mode.
    pub(in crate::steps::volume) target: Option<PathBuf>,
}

/// Polls one volume until it is dropped.
pub(in crate::steps::volume) struct Expander(mpsc::Sender<()>);

impl Expander {
    pub(in crate::steps::volume) fn start(
        shared: Arc<Shared>,
        pod: Arc<Pod>,
        expandable: Expandable,
    ) -> Self {
        let (sender, mut requests) = mpsc::channel(1);
        tokio::spawn(async move {
            while timeout(POLL_INTERVAL, requests.recv()).await != Ok(None) {
                if let Err(error) = expandable
                    .sync(&shared, &pod, || requests.is_closed())
                    .await
                {
                    shared
                        .failures
                        .warn("expand the volume", &expandable.volume, error);
                }
                sleep(MIN_POLL_INTERVAL).await;
            }
        });
        Self(sender)
    }

    pub(in crate::steps::volume) fn poll_soon(&self) {
        // A full channel already holds a request.
        _ = self.0.try_send(());
    }
}

impl Expandable {
    async fn sync(
        &self,
        shared: &Shared,
        pod: &Pod,
        is_stopped: impl Fn() -> bool,
    ) -> Result<(), Error> {
        let (client, namespace, name) = (&shared.client, pod.namespace(), &self.volume);
        if is_stopped() {
            return Ok(());
        }
        let path = format!(
            "/api/v1/namespaces/{namespace}/persistentvolumeclaims/{}",
            self.claim
        );
        let claim = call::get(client, &path).await?;
        let volume = call::get(client, &format!("/api/v1/persistentvolumes/{name}")).await?;
        let size = &volume["spec"]["capacity"]["storage"];
        if bytes(size) <= bytes(&claim["status"]["capacity"]["storage"]) || is_stopped() {
            return Ok(());
        }
        let record = |event_type, reason, outcome: String| {
            let message = format!("MountVolume.NodeExpandVolume {outcome}");
            shared.events.pod(pod, None, event_type, reason, message);
        };
        grow(&self.source, self.target.as_deref())
            .await
            .inspect_err(|error| {
                record(
                    EventType::Warning,
                    "VolumeResizeFailed",
                    format!("failed for volume {name:?} : {error}"),
                );
            })?;
        let outcome = format!("succeeded for volume {name:?} {}", shared.config.node_name);
        record(EventType::Normal, "FileSystemResizeSuccessful", outcome);
        let status = format!("{path}/status");
        let completing = call::edit_at(client, &path, &status, |claim| {
            complete(claim, size);
            Ok(true)
        });
        completing.await?;
        Ok(())
    }
}

/// Whether a volume belongs to the built-in provisioner, which expands its volumes itself.
pub(in crate::steps::volume) fn is_built_in(volume: &PersistentVolume) -> bool {
    let annotations = volume.metadata.annotations.as_ref();
    let provisioner = annotations.and_then(|it| it.get("pv.kubernetes.io/provisioned-by"));
    provisioner.is_some_and(|it| it.starts_with("pintle.io/"))
}

/// Grows a mounted file system to the size of its device. A directory or a raw block volume needs no work.
async fn grow(source: &Path, target: Option<&Path>) -> Result<(), Error> {
    let file_type = host_path::metadata(source.to_owned()).await?.file_type();
    let Some(target) = target.filter(|_| file_type.is_block_device()) else {
        return Ok(());
    };
    let path = target.to_owned();
    let probing = faults::detached(move || {
        // Otherwise the node's own file system would be grown.
        if !sys::fs::is_mount_point(&path)? {
            return Err(io::Error::other("the volume is not mounted"));
        }
        Ok(i128::from(rustix::fs::statfs(&path)?.f_type))
    });
    match probing.await?? {
        EXT => run(command("resize2fs").arg(source)).await?,
        XFS => run(command("xfs_growfs").arg("-d").arg(target)).await?,
        BTRFS => {
            run(command("btrfs")
                .args(["filesystem", "resize", "max"])
                .arg(target))
            .await?
        }
        _ => return Err(Error::Unsupported),
    }
    Ok(())
}
