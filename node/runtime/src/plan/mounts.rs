//! The mount list of a container: the standard Linux file systems, the pod's own files, and the requested volumes.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use proto::cri::{
    ContainerConfig, LinuxSandboxSecurityContext, MountPropagation, NamespaceMode, NamespaceOption,
    PodSandboxConfig,
};

use super::Error;
use crate::image::{Config, Image};
use crate::spec::{Mount, Propagation, Restrictions, Source};

/// Each volume of an image costs a mount and a descriptor.
const IMAGE_VOLUMES_MAX: usize = 256;

/// A container's mounts, in mount order.
pub(super) fn all(
    pod: &PodSandboxConfig,
    config: &ContainerConfig,
    volumes: &[Arc<Image>],
    files: &Path,
    shm: &Path,
) -> Vec<Mount> {
    let security = super::security(config);
    let mut wanted = requested(config, volumes);
    let mut mounts = default_mounts(security.privileged);
    let shm = match namespaces(pod).ipc() {
        NamespaceMode::Node => Path::new("/dev/shm"),
        _ => shm,
    };
    let shm = host("/dev/shm", shm, false);
    match position(&wanted, "/dev") {
        _ if position(&wanted, &shm.target).is_some() => {}
        Some(index) => wanted.insert(index + 1, shm),
        None => mounts.insert(3, shm),
    }
    mounts.retain(|mount| wanted.iter().all(|other| other.target != mount.target));
    // These come last, since they may be symlinks into a volume, such as `/run`.
    let files = ["hostname", "hosts", "resolv.conf"].map(|name| {
        host(
            &format!("/etc/{name}"),
            &files.join(name),
            security.readonly_rootfs,
        )
    });
    let files = files
        .into_iter()
        .filter(|file| position(&wanted, &file.target).is_none());
    let files: Vec<Mount> = files.collect();
    [mounts, wanted, files].concat()
}

/// The image's `VOLUME` paths, parents first, except those that one of the pod's volumes covers.
pub(super) fn image_volumes(
    image: &Config,
    config: &ContainerConfig,
) -> Result<Vec<String>, Error> {
    if image.volumes.len() > IMAGE_VOLUMES_MAX {
        return Err(Error::TooManyVolumes(IMAGE_VOLUMES_MAX));
    }
    let mut paths: Vec<String> = image.volumes.iter().map(|path| clean(path)).collect();
    paths.retain(|path| {
        let mut mounts = config.mounts.iter();
        !mounts.any(|mount| Path::new(path).starts_with(clean(&mount.container_path)))
    });
    paths.sort();
    paths.dedup();
    Ok(paths)
}

/// A sandbox's namespace options.
pub(crate) fn namespaces(pod: &PodSandboxConfig) -> NamespaceOption {
    let context: Option<&LinuxSandboxSecurityContext> = pod
        .linux
        .as_ref()
        .and_then(|linux| linux.security_context.as_ref());
    let options = context.and_then(|context| context.namespace_options.clone());
    options.unwrap_or_default()
}

fn host(target: &str, source: &Path, read_only: bool) -> Mount {
    Mount {
        target: target.to_owned(),
        source: Source::Host {
            path: source.to_owned(),
            propagation: Propagation::Private,
            recursive_read_only: false,
            devices: false,
        },
        read_only,
        id_mapped: false,
        restrictions: Restrictions::default(),
    }
}

fn default_mounts(privileged: bool) -> Vec<Mount> {
    let new = |target: &str, kind: &str, options: &str| Mount {
        target: target.to_owned(),
        source: Source::New {
            kind: kind.to_owned(),
            options: options.to_owned(),
            exec: target == "/dev",
            devices: target == "/dev" || target == "/dev/pts",
        },
        read_only: target == "/sys" && !privileged,
        id_mapped: false,
        restrictions: Restrictions::default(),
    };
    let terminals = "newinstance,ptmxmode=0666,mode=0620,gid=5";
    vec![
        new("/proc", "proc", ""),
        new("/dev", "tmpfs", "mode=755,size=65536k"),
        new("/dev/pts", "devpts", terminals),
        new("/dev/mqueue", "mqueue", ""),
        new("/sys", "sysfs", ""),
        Mount {
            target: "/sys/fs/cgroup".to_owned(),
            source: Source::Groups,
            read_only: !privileged,
            id_mapped: false,
            restrictions: Restrictions::default(),
        },
    ]
}

/// The requested mounts, parents before children.
fn requested(config: &ContainerConfig, volumes: &[Arc<Image>]) -> Vec<Mount> {
    let mut volumes = volumes.iter();
    let mut mount = |mount: &proto::cri::Mount| Mount {
        target: clean(&mount.container_path),
        source: match mount.image.as_ref().and_then(|_| volumes.next()) {
            Some(image) => Source::Image {
                layers: image.layers.clone(),
                part: mount.image_sub_path.clone(),
            },
            None => host_source(mount),
        },
        read_only: mount.readonly || mount.image.is_some(),
        id_mapped: !mount.uid_mappings.is_empty(),
        restrictions: Restrictions::default(),
    };
    let mut mounts: Vec<Mount> = config.mounts.iter().map(&mut mount).collect();
    mounts.sort_by_key(|mount| normalize(&mount.target).iter().count());
    mounts
}

fn host_source(mount: &proto::cri::Mount) -> Source {
    Source::Host {
        path: mount.host_path.clone().into(),
        propagation: match mount.propagation() {
            MountPropagation::PropagationPrivate => Propagation::Private,
            MountPropagation::PropagationHostToContainer => Propagation::HostToContainer,
            MountPropagation::PropagationBidirectional => Propagation::Bidirectional,
        },
        recursive_read_only: mount.recursive_read_only,
        devices: true,
    }
}

/// The index of the topmost mount on `target`.
fn position(mounts: &[Mount], target: &str) -> Option<usize> {
    mounts
        .iter()
        .rposition(|mount| normalize(&mount.target) == Path::new(target))
}

/// Where a path in the container leads if it has no symlinks.
pub(crate) fn normalize(path: &str) -> PathBuf {
    let mut normal = PathBuf::from("/");
    for part in Path::new(path) {
        if part == ".." {
            normal.pop();
        } else if part != "." {
            normal.push(part);
        }
    }
    normal
}

/// Makes a path absolute, without trailing or repeated slashes.
pub(crate) fn clean(path: &str) -> String {
    let parts = path
        .split('/')
        .filter(|part| !part.is_empty() && *part != ".");
    let mut clean = String::new();
    for part in parts {
        clean.push('/');
        clean.push_str(part);
    }
    match clean.is_empty() {
        true => "/".to_owned(),
        false => clean,
    }
}
