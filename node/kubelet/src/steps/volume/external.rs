//! The volumes of a pod that live outside its directory or belong to a driver: PVCs, and inline CSI and NFS volumes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, Pod, Volume};
use kube::Api;
use reconcile::decode::Lenient;
use reconcile::events::EventType;
use tokio::sync::Notify;

use super::local::expand::{self, Expandable, Expander};
use super::local::{self, LocalVolume};
use super::nfs::NfsVolume;
use super::{Error, host_path};
use crate::base::pod::PodExt;
use crate::base::pods::MountedClaim;
use crate::host::fs_group::FsGroup;
use crate::state::csi_state;
use crate::state::shared::Shared;
use crate::steps::csi::{self, Mounter, Spec};

/// The annotation of a PersistentVolume with a supplemental group for its pods.
const GROUP: &str = "pv.beta.kubernetes.io/gid";

/// The state of a pod's external volumes, by the names of its volumes.
#[derive(Default)]
pub(super) struct ExternalVolumes {
    /// A binding does not change, so these are kept in case the API server is down later.
    resolved: BTreeMap<String, Source>,
    /// By [`Spec::name`]: several volumes of a pod may use one PVC.
    mounters: BTreeMap<String, Mounter>,
    expanders: BTreeMap<String, Expander>,
    /// The [groups](GROUP) of the resolved volumes.
    pub(super) groups: BTreeSet<i64>,
}

#[derive(Clone)]
enum Source {
    /// A mount point in the pod's directory.
    Mounted(PathBuf),
    /// A `hostPath`, or a block device.
    Plain(PathBuf),
    Csi(Box<Spec>),
}

impl Source {
    /// Whether it has been unmounted since. Containers would get the empty directory below.
    fn is_lost(&self) -> bool {
        matches!(self, Self::Mounted(path) if sys::fs::is_mount_point(path).is_ok_and(|it| !it))
    }
}

impl ExternalVolumes {
    /// Resolves a volume's claim and starts mounting. Returns `None` while a driver is at work; `wake` is notified then.
    ///
    /// # Errors
    ///
    /// The cause for a `FailedMount` Event.
    pub(super) async fn sync(
        &mut self,
        shared: &Arc<Shared>,
        pod: &Arc<Pod>,
        volume: &Volume,
        fs_group: Option<FsGroup>,
        wake: &Arc<Notify>,
    ) -> Result<Option<PathBuf>, Error> {
        let name = &volume.name;
        let source = match (
            self.resolved.get(name).filter(|it| !it.is_lost()),
            &volume.csi,
            &volume.nfs,
        ) {
            (Some(source), ..) => source.clone(),
            (None, Some(inline), _) => Source::Csi(Box::new(Spec::inline(pod, name, inline))),
            (None, None, Some(source)) => {
                let volume = NfsVolume {
                    name,
                    source,
                    mount_options: &[],
                    is_read_only: false,
                };
                let pod_dir = super::pod_folder(&shared.config.root_dir, pod.uid());
                Source::Mounted(volume.set_up(&pod_dir).await?)
            }
            (None, None, None) => {
                let claim = claim_name(pod, volume).unwrap_or_default();
                resolve(shared, pod, volume, &claim, fs_group, self).await?
            }
        };
        self.resolved.insert(name.clone(), source.clone());
        if let Some(expander) = self.expanders.get(name) {
            expander.poll_soon();
        }
        let spec = match source {
            Source::Mounted(path) | Source::Plain(path) => return Ok(Some(path)),
            Source::Csi(spec) => spec,
        };
        let start = || Mounter::start(shared, pod, Spec::clone(&spec), fs_group, wake);
        let mounter = self.mounters.entry(spec.name.clone()).or_insert_with(start);
        if mounter.spec != *spec {
            return Err(Error::NameConflict);
        }
        Ok(mounter.sync())
    }

    /// Releases the CSI volumes of a pod whose containers have stopped. A failure is recorded as an Event.
    pub(super) async fn tear_down(&mut self, shared: &Shared, pod: &Pod) -> std::io::Result<()> {
        shared.table.set_claims(pod.uid(), Vec::new());
        self.expanders.clear();
        let mounters = std::mem::take(&mut self.mounters);
        futures::future::join_all(mounters.into_values().map(Mounter::stop)).await;
        csi::tear_down(shared, pod.uid()).await.map_err(|error| {
            let (events, message) = (&shared.events, error.to_string());
            events.pod(pod, None, EventType::Warning, "FailedUnmount", message);
            std::io::Error::other(error)
        })
    }
}

pub(super) fn is_external(volume: &Volume) -> bool {
    volume.csi.is_some()
        || volume.nfs.is_some()
        || volume.persistent_volume_claim.is_some()
        || volume.ephemeral.is_some()
}

/// Whether a pod's volume is read-only for all its containers.
pub(super) fn is_read_only(volume: &Volume) -> bool {
    let claim = volume.persistent_volume_claim.as_ref();
    let inline = volume.csi.as_ref().and_then(|it| it.read_only);
    let nfs = volume.nfs.as_ref().and_then(|it| it.read_only);
    claim.and_then(|it| it.read_only).or(inline).or(nfs) == Some(true)
}

/// The PVC of a volume. That of a generic ephemeral volume is named after the pod and the volume.
fn claim_name(pod: &Pod, volume: &Volume) -> Option<String> {
    match (&volume.persistent_volume_claim, &volume.ephemeral) {
        (Some(claim), _) => Some(claim.claim_name.clone()),
        (_, Some(_)) => Some(format!("{}-{}", pod.name(), volume.name)),
        _ => None,
    }
}

pub(super) fn mounted_claim(pod: &Pod, volume: &Volume, path: &Path) -> Option<MountedClaim> {
    Some(MountedClaim {
        name: claim_name(pod, volume)?,
        namespace: pod.namespace().to_owned(),
        pod_uid: pod.uid().to_owned(),
        volume: volume.name.clone(),
        path: path.to_owned(),
        usage: None,
    })
}

/// Follows the claim `name` to its PersistentVolume, and mounts that unless it belongs to a driver.
async fn resolve(
    shared: &Arc<Shared>,
    pod: &Arc<Pod>,
    volume: &Volume,
    name: &str,
    fs_group: Option<FsGroup>,
    state: &mut ExternalVolumes,
) -> Result<Source, Error> {
    let found = bound_volume(shared, pod, volume, name).await?;
    let bound = found.metadata.name.clone().unwrap_or_default();
    let spec = found.spec.clone().unwrap_or_default();
    let annotations = found.metadata.annotations.as_ref();
    state
        .groups
        .extend(annotations.and_then(|it| it.get(GROUP)?.parse::<i64>().ok()));
    let is_block = spec.volume_mode.as_deref() == Some("Block");
    check_mode(pod, &volume.name, is_block)?;
    // Volumes with the same claim share one mount, which is writable if any of them is.
    let volumes = pod.spec().volumes.iter().flatten();
    let mut same = volumes.filter(|other| claim_name(pod, other).as_deref() == Some(name));
    let is_read_only = same.all(is_read_only);
    if let Some(csi) = Spec::persistent(&bound, &spec, name, is_read_only) {
        return Ok(Source::Csi(Box::new(csi)));
    }
    let root = &shared.config.root_dir;
    let mount_options = spec.mount_options.as_deref().unwrap_or_default();
    if let Some(source) = spec.nfs.as_ref().filter(|_| !is_block) {
        let mut volumes = pod.spec().volumes.iter().flatten();
        if volumes.any(|it| it.nfs.is_some() && it.name == bound) {
            return Err(Error::NameConflict);
        }
        let volume = NfsVolume {
            name: &bound,
            source,
            mount_options,
            is_read_only,
        };
        let mounted = volume.set_up(&super::pod_folder(root, pod.uid())).await?;
        return Ok(Source::Mounted(mounted));
    }
    let Some(local) = spec.local else {
        let host = spec.host_path.ok_or(Error::UnsupportedPersistentVolume)?;
        return host_path::set_up(host).await.map(Source::Plain);
    };
    let target = local::target(root, pod.uid(), &bound);
    if !is_read_only && !expand::is_built_in(&found) {
        let expandable = Expandable {
            volume: bound.clone(),
            claim: name.to_owned(),
            source: PathBuf::from(&local.path),
            target: (!is_block).then(|| target.clone()),
        };
        let expander = Expander::start(shared.clone(), pod.clone(), expandable);
        state.expanders.insert(volume.name.clone(), expander);
    }
    // An earlier kubelet process may have mounted it.
    if !sys::fs::is_mount_point(&target)? {
        let mut modes = spec.access_modes.iter().flatten();
        let is_exclusive = modes.any(|it| it == "ReadWriteOncePod");
        if is_exclusive && !local::hold(root, pod.uid(), &bound)? {
            return Err(Error::Csi(Box::new(csi_state::Error::InUse)));
        }
        // Other mount namespaces may have copies of an earlier mount, which keep a device busy. This detaches them.
        _ = std::fs::remove_dir(&target);
        let prepared = shared.hooks.prepare_volume(pod, &found).await;
        let path = prepared.map_err(Error::Hook)?;
        let path = path.unwrap_or_else(|| PathBuf::from(&local.path));
        let Ok(metadata) = host_path::metadata(path.clone()).await else {
            return Err(Error::Invalid(format!("path {path:?} does not exist")));
        };
        if is_block || metadata.is_file() {
            return Ok(Source::Plain(path));
        }
        let volume = LocalVolume {
            path: &path,
            fs_type: local.fs_type.as_deref().unwrap_or_default(),
            mount_options,
            is_read_only,
        };
        volume.set_up(&target).await?;
    }
    if let Some(group) = fs_group.filter(|_| !is_read_only) {
        let applied = apply_fs_group(shared, pod, &bound, group).await;
        applied.map_err(Error::FsGroup)?;
    }
    Ok(Source::Mounted(target))
}

/// The PersistentVolume of the claim `name`, if this pod may use it.
async fn bound_volume(
    shared: &Shared,
    pod: &Pod,
    volume: &Volume,
    name: &str,
) -> Result<PersistentVolume, Error> {
    let (client, namespace) = (&shared.client, pod.namespace());
    let subject = format!("PVC {namespace}/{name}");
    let claims: Api<Lenient<PersistentVolumeClaim>> = Api::namespaced(client.clone(), namespace);
    let claim = claims.get(name).await;
    let Lenient(claim) = claim.map_err(|error| Error::Get(subject.clone(), Box::new(error)))?;
    let mut owners = claim.metadata.owner_references.iter().flatten();
    if volume.ephemeral.is_some() && !owners.any(|it| it.uid == pod.uid()) {
        return Err(Error::Invalid(format!(
            "{subject} was not created for pod {namespace}/{} (pod is not owner)",
            pod.name()
        )));
    }
    let unbound = || Error::Invalid(format!("{subject} is not bound"));
    let bound = claim.spec.and_then(|spec| spec.volume_name);
    let bound = bound.filter(|it| !it.is_empty()).ok_or_else(unbound)?;
    let volumes: Api<Lenient<PersistentVolume>> = Api::all(client.clone());
    let found = volumes.get(&bound).await;
    let Lenient(found) =
        found.map_err(|error| Error::Get(format!("PV {bound}"), Box::new(error)))?;
    // Any user can write a volume's name into a PVC.
    let owner = found
        .spec
        .as_ref()
        .and_then(|it| it.claim_ref.as_ref()?.uid.as_ref());
    if owner != claim.metadata.uid.as_ref() {
        return Err(unbound());
    }
    let annotations = found.metadata.annotations.as_ref();
    if annotations.is_some_and(|it| it.contains_key(super::AWAITS_RESTORE)) {
        return Err(Error::Invalid(format!(
            "PV {bound} waits for its restore from a backup: see `pintle status`, or remove its annotation {}",
            super::AWAITS_RESTORE
        )));
    }
    Ok(found)
}

/// Applies a pod's `fsGroup` to the mounted `local` PersistentVolume named `bound`.
async fn apply_fs_group(
    shared: &Shared,
    pod: &Pod,
    bound: &str,
    group: FsGroup,
) -> std::io::Result<()> {
    let root = &shared.config.root_dir;
    let target = local::target(root, pod.uid(), bound);
    let is_shared = local::mounts(root, bound).any(|it| it != target);
    let applying = faults::detached(move || match is_shared {
        true => group.apply_shared(&target),
        false => group.apply(&target).map(|()| None),
    });
    if let Some(other) = applying.await?? {
        let message = format!(
            "The pod's fsGroup was not applied: another pod uses volume {bound} with GID {other}"
        );
        shared.events.pod(
            pod,
            None,
            EventType::Warning,
            "AlreadyMountedVolume",
            message,
        );
    }
    Ok(())
}

/// A block volume belongs in `volumeDevices`, any other in `volumeMounts`.
fn check_mode(pod: &Pod, name: &str, is_block: bool) -> Result<(), Error> {
    for member in pod.members() {
        let mut mounts = member.container.volume_mounts.iter().flatten();
        let mut devices = member.container.volume_devices.iter().flatten();
        let (mode, field) = match is_block {
            true if mounts.any(|it| it.name == name) => ("Block", "volumeMounts"),
            false if devices.any(|it| it.name == name) => ("Filesystem", "volumeDevices"),
            _ => continue,
        };
        let text = format!("volume {name} has volumeMode {mode}, but is specified in {field}");
        return Err(Error::Invalid(text));
    }
    Ok(())
}
