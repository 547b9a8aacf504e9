//! The volumes of a pod that live outside its directory or belong to a driver: PVCs and inline CSI volumes.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, Pod, Volume};
use kube::Api;
use reconcile::decode::Lenient;
use reconcile::events::EventType;
use tokio::sync::Notify;

use super::local::LocalVolume;
use super::{VolumeLocation, VolumeLocations};
use crate::csi::{self, Mounter, Spec};
use crate::pod::PodExt;
use crate::pods::MountedClaim;
use crate::shared::Shared;

/// The state of a pod's external volumes, by the names of its volumes.
#[derive(Default)]
pub(crate) struct ExternalVolumes {
    /// A binding does not change, so these are kept in case the API server is down later.
    resolved: BTreeMap<String, Source>,
    /// By [`Spec::name`]: several volumes of a pod may use one PVC.
    mounters: BTreeMap<String, Mounter>,
    is_root_checked: bool,
}

#[derive(Clone)]
enum Source {
    /// A local directory that takes the pod's `fsGroup`.
    Directory(PathBuf),
    /// A block device, a read-only directory, or one that the runtime is to create.
    Plain(PathBuf),
    Csi(Box<Spec>),
}

/// Where the external volumes are.
#[derive(Default)]
pub(crate) struct Locations {
    /// Local directories, to which `fsGroup` is still to be applied.
    pub(crate) directories: BTreeMap<String, Result<PathBuf, String>>,
    /// Those that are used as they are.
    pub(crate) ready: VolumeLocations,
}

impl ExternalVolumes {
    /// Resolves claims and starts mounting. Returns `None` while a driver is at work; `wake` is notified then.
    ///
    /// # Errors
    ///
    /// The message of a `FailedMount` Event.
    pub(crate) async fn sync(
        &mut self,
        shared: &Arc<Shared>,
        pod: &Arc<Pod>,
        wake: &Arc<Notify>,
    ) -> Result<Option<Locations>, String> {
        if !std::mem::replace(&mut self.is_root_checked, true) {
            warn_of_other_root(shared, pod);
        }
        let (mut locations, mut is_complete) = (Locations::default(), true);
        let mut claims = Vec::new();
        for volume in pod.spec().volumes.as_deref().unwrap_or_default() {
            let name = volume.name.clone();
            let fail =
                |cause: &str| format!("MountVolume.SetUp failed for volume {name:?} : {cause}");
            let source = match (
                self.resolved.get(&name),
                &volume.csi,
                claim_name(pod, volume),
            ) {
                (Some(source), ..) => source.clone(),
                (_, Some(inline), _) => Source::Csi(Box::new(Spec::inline(pod, &name, inline))),
                (.., Some(claim)) => {
                    let resolved = resolve(shared, pod, volume, &claim).await;
                    resolved.map_err(|cause| fail(&cause))?
                }
                _ => continue,
            };
            self.resolved.insert(name.clone(), source.clone());
            let path = match source {
                Source::Directory(path) => {
                    claims.extend(mounted_claim(pod, volume, &path));
                    locations.directories.insert(name, Ok(path));
                    continue;
                }
                Source::Plain(path) => Some(path),
                Source::Csi(spec) => {
                    let start = || Mounter::start(shared, pod, Spec::clone(&spec), wake);
                    let mounter = self.mounters.entry(spec.name.clone()).or_insert_with(start);
                    if mounter.spec != *spec {
                        return Err(fail(
                            "an inline volume has the name of a PersistentVolume of this pod",
                        ));
                    }
                    mounter.sync()
                }
            };
            claims.extend(path.iter().filter_map(|it| mounted_claim(pod, volume, it)));
            is_complete &= path.is_some();
            let location = path.map(|path| (name, VolumeLocation::Path(path)));
            locations.ready.extend(location);
        }
        shared.table.set_claims(pod.uid(), claims);
        Ok(is_complete.then_some(locations))
    }

    /// Releases the CSI volumes of a pod whose containers have stopped. A failure is recorded as an Event.
    pub(crate) async fn tear_down(&mut self, shared: &Shared, pod: &Pod) -> std::io::Result<()> {
        shared.table.set_claims(pod.uid(), Vec::new());
        let mounters = std::mem::take(&mut self.mounters);
        futures::future::join_all(mounters.into_values().map(Mounter::stop)).await;
        csi::tear_down(shared, pod.uid()).await.map_err(|message| {
            let events = &shared.events;
            events.pod(pod, None, EventType::Warning, "FailedUnmount", &message);
            std::io::Error::other(message)
        })
    }
}

/// Whether a pod's volume is read-only for all its containers.
pub(super) fn is_read_only(volume: &Volume) -> bool {
    let claim = volume.persistent_volume_claim.as_ref();
    let inline = volume.csi.as_ref().and_then(|it| it.read_only);
    claim.and_then(|it| it.read_only).or(inline) == Some(true)
}

/// The PVC of a volume. That of a generic ephemeral volume is named after the pod and the volume.
fn claim_name(pod: &Pod, volume: &Volume) -> Option<String> {
    match (&volume.persistent_volume_claim, &volume.ephemeral) {
        (Some(claim), _) => Some(claim.claim_name.clone()),
        (_, Some(_)) => Some(format!("{}-{}", pod.name(), volume.name)),
        _ => None,
    }
}

fn mounted_claim(pod: &Pod, volume: &Volume, path: &Path) -> Option<MountedClaim> {
    Some(MountedClaim {
        name: claim_name(pod, volume)?,
        namespace: pod.namespace().to_owned(),
        pod_uid: pod.uid().to_owned(),
        volume: volume.name.clone(),
        path: path.to_owned(),
    })
}

async fn resolve(
    shared: &Shared,
    pod: &Pod,
    volume: &Volume,
    name: &str,
) -> Result<Source, String> {
    let (client, namespace) = (&shared.client, pod.namespace());
    let claims: Api<Lenient<PersistentVolumeClaim>> = Api::namespaced(client.clone(), namespace);
    let claim = claims.get(name).await;
    let Lenient(claim) =
        claim.map_err(|error| format!("error getting PVC {namespace}/{name}: {error}"))?;
    let mut owners = claim.metadata.owner_references.iter().flatten();
    if volume.ephemeral.is_some() && !owners.any(|it| it.uid == pod.uid()) {
        return Err(format!(
            "PVC {namespace}/{name} was not created for pod {namespace}/{} (pod is not owner)",
            pod.name()
        ));
    }
    let unbound = || format!("PVC {namespace}/{name} is not bound");
    let bound = claim.spec.and_then(|spec| spec.volume_name);
    let bound = bound.filter(|it| !it.is_empty()).ok_or_else(unbound)?;
    let volumes: Api<Lenient<PersistentVolume>> = Api::all(client.clone());
    let found = volumes.get(&bound).await;
    let found = found.map_err(|error| format!("error getting PV {bound}: {error}"))?;
    let spec = found.0.spec.clone().unwrap_or_default();
    // Anybody can write a volume's name into a PVC.
    if spec.claim_ref.as_ref().and_then(|it| it.uid.as_ref()) != claim.metadata.uid.as_ref() {
        return Err(unbound());
    }
    let is_block = spec.volume_mode.as_deref() == Some("Block");
    check_mode(pod, &volume.name, is_block)?;
    let volumes = pod.spec().volumes.iter().flatten();
    let mut same = volumes.filter(|other| claim_name(pod, other).as_deref() == Some(name));
    let is_read_only = same.all(is_read_only);
    if let Some(csi) = Spec::persistent(&bound, &spec, name, is_read_only) {
        return Ok(Source::Csi(Box::new(csi)));
    }
    if spec.local.is_some()
        && let Some(path) = shared.hooks.prepare_volume(pod, &found.0).await?
    {
        return Ok(Source::Directory(path));
    }
    let path = match (spec.local, spec.host_path) {
        (Some(local), _) if !Path::new(&local.path).exists() => {
            return Err(format!("path {:?} does not exist", local.path));
        }
        (Some(local), _) if is_block => PathBuf::from(local.path),
        (Some(local), _) => {
            let volume = LocalVolume {
                path: Path::new(&local.path),
                fs_type: local.fs_type.as_deref().unwrap_or_default(),
                mount_options: spec.mount_options.as_deref().unwrap_or_default(),
                is_read_only,
            };
            let directory = super::pod_folder(&shared.settings.root_dir, pod.uid());
            let target = directory.join("volumes/kubernetes.io~local-volume");
            let path = volume.set_up(&target.join(&bound)).await;
            path.map_err(|error| error.to_string())?
        }
        (_, Some(host)) => super::host_path(&host).map(|()| PathBuf::from(host.path))?,
        _ => {
            return Err(
                "PersistentVolume type is not supported: only csi, local and hostPath are"
                    .to_owned(),
            );
        }
    };
    Ok(match !is_block && !is_read_only && path.exists() {
        true => Source::Directory(path),
        false => Source::Plain(path),
    })
}

/// A block volume belongs in `volumeDevices`, any other in `volumeMounts`.
fn check_mode(pod: &Pod, name: &str, is_block: bool) -> Result<(), String> {
    for member in pod.members() {
        let mut mounts = member.container.volume_mounts.iter().flatten();
        let mut devices = member.container.volume_devices.iter().flatten();
        let (mode, field) = match is_block {
            true if mounts.any(|it| it.name == name) => ("Block", "volumeMounts"),
            false if devices.any(|it| it.name == name) => ("Filesystem", "volumeDevices"),
            _ => continue,
        };
        return Err(format!(
            "volume {name} has volumeMode {mode}, but is specified in {field}"
        ));
    }
    Ok(())
}

/// Manifests of drivers and plugins assume the default root directory, and would wait for ever in another.
fn warn_of_other_root(shared: &Shared, pod: &Pod) {
    let (default, root) = (Path::new(csi::DEFAULT_ROOT), &shared.settings.root_dir);
    let volumes = pod.spec().volumes.iter().flatten();
    let mut paths = volumes.filter_map(|volume| volume.host_path.as_ref());
    if paths.any(|it| Path::new(&it.path).starts_with(default))
        && default.canonicalize().ok() != root.canonicalize().ok()
    {
        let (default, root) = (default.display(), root.display());
        let message = format!(
            "The pod mounts {default}, but the kubelet's root directory is {root}: use that path in the manifest, or \
             make {default} a symlink to it"
        );
        let events = &shared.events;
        events.pod(
            pod,
            None,
            EventType::Warning,
            "KubeletRootMismatch",
            message,
        );
    }
}
