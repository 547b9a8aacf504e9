//! Builds a container's CRI mounts: volume mounts with their `subPath`, `/etc/hosts` and the termination message file.

use std::fs;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::{Component, Path};

use k8s_openapi::api::core::v1::{Pod, Volume, VolumeMount};
use proto::cri;

use super::{Error, VolumeLocation, VolumeLocations, external, mount};
use crate::base::budget::Budget;
use crate::base::expand::expand_to_text;
use crate::base::pod::{Member, PodExt};
use crate::base::worker_state::Failure;
use crate::rules::env::Variables;

/// The hosts file, which the kubelet writes for each pod.
const HOSTS: &str = "/etc/hosts";

/// The mounts of a container: its volumes, `/etc/hosts` and the termination message file. `pod_dir` is the pod's
/// directory, and `hosts` the content of its hosts file.
///
/// # Errors
///
/// If a `subPath` is invalid, or on an I/O error.
pub(crate) fn mounts(
    pod_dir: &Path,
    pod: &Pod,
    member: &Member<'_>,
    locations: &VolumeLocations,
    variables: &Variables,
    hosts: &str,
) -> Result<Vec<cri::Mount>, Failure> {
    let container = &member.container;
    let mut mounts = Vec::new();
    for (index, mount) in container.volume_mounts.iter().flatten().enumerate() {
        let location = locations.get(&mount.name).ok_or_else(|| {
            Failure::of_config(format!(
                "cannot find volume {:?} to mount into container {:?}",
                mount.name, container.name
            ))
        })?;
        let parts = pod_dir.join("volume-subpaths").join(&mount.name);
        let sub_path_target = parts.join(&container.name).join(index.to_string());
        let mut converted =
            cri_mount(mount, location, &sub_path_target, variables).map_err(Failure::of_config)?;
        converted.readonly |= is_read_only(pod, &mount.name);
        mounts.push(converted);
    }
    let wanted = container.volume_mounts.iter().flatten().zip(&mounts);
    for (_, outer) in wanted.filter(|(mount, _)| is_written_by_kubelet(pod, &mount.name)) {
        create_nested_mount_points(outer, &mounts).map_err(Failure::of_config)?;
    }
    let has = |path: &str| mounts.iter().any(|mount| mount.container_path == path);
    if !has(HOSTS) {
        let file = pod_dir.join("etc-hosts");
        fs::create_dir_all(pod_dir).map_err(Failure::of_config)?;
        overwrite(&file, hosts).map_err(Failure::of_config)?;
        mounts.push(plain(&file, HOSTS));
    }
    let message = container.termination_message_path.as_deref();
    if let Some(path) = message.filter(|path| !path.is_empty()) {
        let container_dir = pod_dir.join("containers").join(&container.name);
        fs::create_dir_all(&container_dir).map_err(Failure::of_config)?;
        let file = container_dir.join(format!("{:08x}", rand::random::<u32>()));
        fs::write(&file, "").map_err(Failure::of_config)?;
        fs::set_permissions(&file, fs::Permissions::from_mode(0o666))
            .map_err(Failure::of_config)?;
        mounts.push(plain(&file, path));
    }
    debug_assert!(
        !pod.uid().is_empty(),
        "the API server gives every pod a UID"
    );
    Ok(mounts)
}

/// The block volumes of a container.
pub(crate) fn devices(
    pod: &Pod,
    member: &Member<'_>,
    locations: &VolumeLocations,
) -> Vec<cri::Device> {
    let wanted = member.container.volume_devices.iter().flatten();
    let devices = wanted.filter_map(|device| {
        let VolumeLocation::Path(path) = locations.get(&device.name)? else {
            return None;
        };
        let permissions = if is_read_only(pod, &device.name) {
            "r"
        } else {
            "mrw"
        };
        Some(cri::Device {
            container_path: device.device_path.clone(),
            host_path: path.display().to_string(),
            permissions: permissions.to_owned(),
        })
    });
    devices.collect()
}

/// Whether a volume is read-only whatever its mounts say.
fn is_read_only(pod: &Pod, name: &str) -> bool {
    is_written_by_kubelet(pod, name) || find(pod, name).is_some_and(external::is_read_only)
}

fn is_written_by_kubelet(pod: &Pod, name: &str) -> bool {
    find(pod, name).is_some_and(|it| {
        it.config_map.is_some()
            || it.secret.is_some()
            || it.downward_api.is_some()
            || it.projected.is_some()
    })
}

fn find<'a>(pod: &'a Pod, name: &str) -> Option<&'a Volume> {
    let mut volumes = pod.spec().volumes.iter().flatten();
    volumes.find(|it| it.name == name)
}

/// Creates the mount points that other mounts need in a read-only volume, where the runtime cannot.
pub(super) fn create_nested_mount_points(
    outer: &cri::Mount,
    mounts: &[cri::Mount],
) -> std::io::Result<()> {
    for inner in mounts {
        if let Ok(path) = Path::new(&inner.container_path).strip_prefix(&outer.container_path)
            && let (Some(parent), Some(name)) = (path.parent(), path.file_name())
            && !path.components().any(|part| part == Component::ParentDir)
        {
            let is_directory = !fs::metadata(&inner.host_path).is_ok_and(|it| !it.is_dir());
            let parent = super::sub_path::open_or_create(Path::new(&outer.host_path), parent)?;
            parent.create(name, is_directory)?;
        }
    }
    Ok(())
}

/// Running containers have this very file mounted, so it is written in place. It is not truncated
/// first, which on a full disk would leave it empty.
pub(super) fn overwrite(path: &Path, text: &str) -> std::io::Result<()> {
    let mut options = fs::File::options();
    let file = options
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)?;
    file.set_permissions(fs::Permissions::from_mode(0o644))?;
    file.write_all_at(text.as_bytes(), 0)?;
    file.set_len(text.len() as u64)
}

fn plain(host: &Path, container: &str) -> cri::Mount {
    cri::Mount {
        host_path: host.display().to_string(),
        container_path: container.to_owned(),
        ..cri::Mount::default()
    }
}

/// A `subPath` is bind mounted at `sub_path_target`.
fn cri_mount(
    mount: &VolumeMount,
    location: &VolumeLocation,
    sub_path_target: &Path,
    variables: &Variables,
) -> Result<cri::Mount, Error> {
    let sub_path = sub_path(mount, variables)?;
    let container = if mount.mount_path.starts_with('/') {
        mount.mount_path.clone()
    } else {
        format!("/{}", mount.mount_path)
    };
    let path = match location {
        VolumeLocation::Image(reference) => {
            return Ok(cri::Mount {
                container_path: container,
                readonly: true,
                image: Some(crate::host::cri::image(reference)),
                image_sub_path: sub_path,
                ..cri::Mount::default()
            });
        }
        VolumeLocation::Path(path) if sub_path.is_empty() => path.clone(),
        VolumeLocation::Path(path) => {
            bind_sub_path(path, &sub_path, sub_path_target)?;
            sub_path_target.to_owned()
        }
    };
    let propagation = match mount.mount_propagation.as_deref() {
        Some("HostToContainer") => cri::MountPropagation::PropagationHostToContainer,
        Some("Bidirectional") => cri::MountPropagation::PropagationBidirectional,
        _ => cri::MountPropagation::PropagationPrivate,
    };
    Ok(cri::Mount {
        readonly: mount.read_only == Some(true),
        propagation: propagation.into(),
        ..plain(&path, &container)
    })
}

/// The mount's `subPath`, or its expanded `subPathExpr`.
fn sub_path(mount: &VolumeMount, variables: &Variables) -> Result<String, Error> {
    let plain = mount.sub_path.clone().unwrap_or_default();
    let path = match mount.sub_path_expr.as_deref() {
        Some(pattern) if !pattern.is_empty() => {
            let missing = std::cell::OnceCell::new();
            let path = expand_to_text(pattern, &mut Budget::for_sub_path(), |name| {
                let value = variables.get(name).map(Vec::as_slice);
                // An empty value would give the container the directories of all others.
                if value.is_none_or(<[u8]>::is_empty) {
                    missing.get_or_init(|| name.to_owned());
                }
                value
            });
            if let Some(name) = missing.get() {
                return Err(Error::Invalid(format!("missing value for {name}")));
            }
            path?
        }
        _ => plain,
    };
    let parts = Path::new(&path).components();
    let mut parts = parts.peekable();
    if parts.peek() == Some(&Component::RootDir) {
        let text = format!("error SubPath `{path}` must not be an absolute path");
        return Err(Error::Invalid(text));
    }
    if parts.any(|part| part == Component::ParentDir) {
        return Err(Error::Invalid(format!(
            "unable to provision SubPath `{path}`"
        )));
    }
    Ok(path)
}

/// Bind mounts a `subPath` at `target`, and creates it if it is missing. Symlinks are resolved once, here, and only
/// within the volume, so changing them later does not affect the container.
fn bind_sub_path(volume: &Path, sub_path: &str, target: &Path) -> Result<(), Error> {
    let fail = |error: std::io::Error| Error::SubPath(sub_path.to_owned(), error);
    let source = match super::sub_path::open_or_create(volume, Path::new(sub_path)) {
        Err(rustix::io::Errno::XDEV) => {
            let text = format!("subpath {sub_path:?} not within volume path");
            return Err(Error::Invalid(text));
        }
        Err(error) => return Err(fail(error.into())),
        Ok(source) => source,
    };
    mount::bind(&source, target).map_err(fail)
}
