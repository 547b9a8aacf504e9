//! The file system below the embedded runtime's directory, which must be able to hold the upper layers of overlays.
//!
//! Overlayfs itself (inside a container, on a live system), NFS and most FUSE file systems cannot. There the directory
//! becomes the mount point of an ext4 file system in a sparse file beside it.

use std::ffi::CString;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, bail};
use osutil::fs::create_private_dir;
use rustix::io::Errno;
use rustix::mount::{MountFlags, mount};

/// The file that holds the file system.
pub(crate) const IMAGE: &str = "runtime.img";
const RUNTIME: &str = "runtime";
/// The file system is as large as the free space at its creation, up to this.
const MAX_SIZE: u64 = 256 << 30;
/// What is left of that space for the store and for logs.
const MARGIN: u64 = 256 << 20;
/// A file of this size shows whether files can have holes.
const SPARSE_PROBE: u64 = 16 << 20;

/// Ensures that containers can run from `data_dir`.
///
/// # Errors
/// Says what the machine lacks, and what to do.
pub(crate) fn prepare(data_dir: &Path) -> anyhow::Result<()> {
    attach(data_dir)?;
    let runtime = data_dir.join(RUNTIME);
    // It holds the set-uid programs of images, which other users must not reach. The probe reports a failure.
    let _ = create_private_dir(&runtime);
    // Other errors, such as a full disk, say nothing about the file system and must not prevent a start.
    match probe(&runtime)
        .err()
        .and_then(|error| Errno::from_io_error(&error))
    {
        Some(Errno::NODEV) => bail!(
            "overlayfs is not available, and containers require it: install the kernel's module \
             and run `modprobe overlay`"
        ),
        Some(Errno::PERM | Errno::ACCESS) => bail!(
            "mounting in {} is not permitted, and containers require it: in a container, run it \
             privileged; or pass --no-node to run only the control plane",
            runtime.display()
        ),
        Some(Errno::INVAL) => {}
        _ => return Ok(()),
    }
    let image = data_dir.join(IMAGE);
    let unfit = format!(
        "the file system of {} cannot hold overlays",
        runtime.display()
    );
    let advice = "pass a --data-dir on ext4, xfs or btrfs";
    if image.exists() || sys::fs::is_mount_point(&runtime)? {
        bail!("{unfit}: {advice}");
    }
    if let Err(error) = create(&image).and_then(|()| attach(data_dir)) {
        // It is empty, and would be taken for a good one by the next start.
        let _ = fs::remove_file(&image);
        bail!("{unfit}: {advice} (an ext4 image in its place failed: {error:#})");
    }
    tracing::warn!(
        "{unfit}: images and containers are kept in {}, which is slower; to avoid that, {advice}",
        image.display()
    );
    Ok(())
}

/// Mounts the image, if the data directory has one that is not mounted.
pub(crate) fn attach(data_dir: &Path) -> anyhow::Result<()> {
    let (image, runtime) = (data_dir.join(IMAGE), data_dir.join(RUNTIME));
    if !image.exists() {
        return Ok(());
    }
    create_private_dir(&runtime)
        .with_context(|| format!("failed to create {}", runtime.display()))?;
    if sys::fs::is_mount_point(&runtime)? {
        return Ok(());
    }
    // mount(8) reuses the file's loop device if another mount namespace has one, and frees it with the last unmount.
    let mut command = Command::new("mount");
    command.args(["-t", "ext4", "-o", "loop,discard,noinit_itable"]);
    run(command.arg(&image).arg(&runtime))
        .with_context(|| format!("failed to mount {}", image.display()))?;
    Ok(fs::set_permissions(
        &runtime,
        Permissions::from_mode(0o700),
    )?)
}

/// Unmounts the image, if the data directory has one.
pub(crate) fn detach(data_dir: &Path) -> io::Result<()> {
    let runtime = data_dir.join(RUNTIME);
    if data_dir.join(IMAGE).exists() && runtime.exists() && sys::fs::is_mount_point(&runtime)? {
        sys::mount::detach(&runtime)?;
    }
    Ok(())
}

/// Mounts an overlay in `directory`, which also makes the kernel load its module.
fn probe(directory: &Path) -> io::Result<()> {
    let root = directory.join("overlay-probe");
    let clean = || sys::mount::unmount_below(&root).and_then(|()| sys::fs::remove_tree(&root));
    // The second attempt is for kernels before 5.10. Without `volatile`, the unmount syncs the whole disk.
    let mut mounted = Ok(());
    for extra in [",volatile", ""] {
        clean()?;
        for name in ["lower", "upper", "work", "merged"] {
            fs::create_dir_all(root.join(name))?;
        }
        // By descriptor, as the path may contain the separators of mount options.
        let handle = File::open(&root)?;
        let at = format!("/proc/self/fd/{}", handle.as_raw_fd());
        let options = format!("lowerdir={at}/lower,upperdir={at}/upper,workdir={at}/work{extra}");
        let (options, target) = (CString::new(options)?, root.join("merged"));
        mounted = mount(
            "overlay",
            &target,
            "overlay",
            MountFlags::empty(),
            options.as_c_str(),
        );
        if mounted != Err(Errno::INVAL) {
            break;
        }
    }
    clean()?;
    Ok(mounted?)
}

/// Makes an empty file system; it gets its name only when it is complete.
fn create(image: &Path) -> anyhow::Result<()> {
    let disk = rustix::fs::statvfs(osutil::fs::parent(image))?;
    let free = disk.f_bavail.saturating_mul(disk.f_frsize);
    let staged = image.with_file_name(RUNTIME).join(IMAGE);
    let format = || {
        let file = File::create(&staged)?;
        file.set_permissions(Permissions::from_mode(0o600))?;
        file.set_len(SPARSE_PROBE)?;
        if file.metadata()?.blocks() * 512 >= SPARSE_PROBE {
            bail!("the file system has no sparse files");
        }
        file.set_len(free.saturating_sub(MARGIN).min(MAX_SIZE))?;
        let mut command = Command::new("mkfs.ext4");
        command.args([
            "-q",
            "-F",
            "-m0",
            "-E",
            "lazy_itable_init=1,lazy_journal_init=1",
        ]);
        run(command.arg(&staged))?;
        Ok(fs::rename(&staged, image)?)
    };
    format().inspect_err(|_| drop(fs::remove_file(&staged)))
}

fn run(command: &mut Command) -> anyhow::Result<()> {
    let program = command.get_program().to_string_lossy().into_owned();
    // `su` without a login shell has no sbin on its PATH.
    let mut path = std::env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into());
    path.push(":/usr/sbin:/sbin");
    let output = command.env("PATH", path).stdin(Stdio::null()).output();
    let output = output.with_context(|| format!("failed to run {program}"))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let cause = stderr.lines().next().unwrap_or_default();
        bail!("{program} failed with {}: {cause}", output.status);
    }
    Ok(())
}
