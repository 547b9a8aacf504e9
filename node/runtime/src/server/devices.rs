//! Device passthrough: selects the host device nodes that a container gets.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use proto::cri::ContainerConfig;

use super::{Error, store};
use crate::rootless::in_user_namespace;
use crate::spec::{Device, Hook, Spec};
use crate::{cdi, cgroup, plan};

/// The character devices that every container has, with their major and minor numbers.
const DEFAULT_DEVICES: [(&str, u32, u32); 6] = [
    ("/dev/null", 1, 3),
    ("/dev/zero", 1, 5),
    ("/dev/full", 1, 7),
    ("/dev/random", 1, 8),
    ("/dev/urandom", 1, 9),
    ("/dev/tty", 5, 0),
];

/// The host's `/dev` entries that a privileged container does not get, since it has its own.
const OWN: [&str; 8] = [
    "pts",
    "shm",
    "fd",
    "mqueue",
    ".lxc",
    ".lxd-mounts",
    ".udev",
    "console",
];

/// A container's devices: the defaults, the requested ones, and all of the host's if it is privileged.
pub(super) fn all(config: &ContainerConfig, privileged: bool) -> io::Result<Vec<Device>> {
    let mut devices = Vec::new();
    if privileged {
        walk(Path::new("/dev"), &mut devices)?;
        devices.retain(|device| {
            DEFAULT_DEVICES
                .iter()
                .all(|(path, ..)| device.path != *path)
        });
    }
    devices.extend(DEFAULT_DEVICES.map(|(path, major, minor)| Device {
        path: path.to_owned(),
        mode: libc::S_IFCHR | 0o666,
        major,
        minor,
        uid: 0,
        gid: 0,
        access: "rwm".to_owned(),
    }));
    for wanted in &config.devices {
        let host = Path::new(&wanted.host_path);
        let explain = |error: io::Error| {
            let text = format!("failed to add device {}: {error}", host.display());
            io::Error::new(error.kind(), text)
        };
        let found = read(host, &wanted.container_path, &wanted.permissions).map_err(explain)?;
        if let Some(device) = found {
            devices.retain(|other| other.path != device.path);
            devices.push(device);
        } else {
            below(
                host,
                &wanted.container_path,
                &wanted.permissions,
                &mut devices,
            )?;
        }
    }
    Ok(devices)
}

/// The edits for a container's CDI devices, if its pod's runtime can apply them.
pub(super) fn cdi_edits(pod: &store::Pod, names: &[String]) -> Result<cdi::Edits, Error> {
    let edits = cdi::resolve(names, &cdi::DIRECTORIES).map_err(Error::failed)?;
    let has_hooks = !edits.hooks.is_empty();
    if pod.is_gvisor && (has_hooks || edits.has_nodes()) {
        return Err(Error::invalid(
            "gVisor does not support the device nodes and hooks of CDI devices",
        ));
    }
    if !pod.is_external
        && let Some(hook) = edits
            .hooks
            .iter()
            .find(|it| it.hook_name != Hook::CREATE_CONTAINER)
    {
        return Err(Error::invalid(format!(
            "the built-in runtime does not run the {} hook {} of a CDI device: use a RuntimeClass with runc or crun",
            hook.hook_name, hook.path
        )));
    }
    Ok(edits)
}

/// Restricts a container, whose cgroups exist, to the devices in its spec, unless it is privileged.
pub(super) fn confine(spec: &mut Spec, privileged: bool) -> io::Result<()> {
    if in_user_namespace() {
        if !privileged {
            plan::devices::confine_without_filter(spec);
        }
        plan::devices::bind_from_host(spec);
        return Ok(());
    }
    if privileged {
        return Ok(());
    }
    match cgroup::devices::allow_only(&spec.groups, &spec.devices) {
        Err(error) if error.kind() == io::ErrorKind::Unsupported => {
            tracing::warn!(%error, "failed to filter devices: the container gets nodev mounts and no CAP_MKNOD instead");
            plan::devices::confine_without_filter(spec);
            Ok(())
        }
        result => result,
    }
}

/// Describes a device node; `None` for any other file.
fn read(host: &Path, path: &str, access: &str) -> io::Result<Option<Device>> {
    let found = fs::metadata(host)?;
    let kind = rustix::fs::FileType::from_raw_mode(found.mode());
    use rustix::fs::FileType::{BlockDevice, CharacterDevice};
    let access = if access.is_empty() { "rwm" } else { access };
    Ok(
        matches!(kind, BlockDevice | CharacterDevice).then(|| Device {
            path: path.to_owned(),
            mode: found.mode(),
            major: rustix::fs::major(found.rdev()),
            minor: rustix::fs::minor(found.rdev()),
            uid: found.uid(),
            gid: found.gid(),
            access: access.to_owned(),
        }),
    )
}

fn below(host: &Path, path: &str, access: &str, devices: &mut Vec<Device>) -> io::Result<()> {
    for entry in fs::read_dir(host)? {
        let entry = entry?;
        let path = format!("{path}/{}", entry.file_name().to_string_lossy());
        devices.extend(read(&entry.path(), &path, access).ok().flatten());
    }
    Ok(())
}

fn walk(directory: &Path, devices: &mut Vec<Device>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let (path, kind) = (entry.path(), entry.file_type()?);
        if directory == Path::new("/dev") && OWN.iter().any(|own| entry.file_name() == *own) {
            continue;
        }
        if kind.is_dir() {
            match walk(&path, devices) {
                // Without root, some directories are closed.
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
                walked => walked?,
            }
        } else if !kind.is_symlink() {
            let text = path.to_string_lossy().into_owned();
            devices.extend(read(&path, &text, "rwm").ok().flatten());
        }
    }
    Ok(())
}
