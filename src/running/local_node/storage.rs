//! The file system below the embedded runtime's directory, which must be able to hold the upper layers of overlays.
//!
//! Overlayfs itself (inside a container, on a live system), NFS and most FUSE file systems cannot. There the directory
//! becomes the mount point of an ext4 file system in a sparse file beside it.

use std::ffi::CString;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use addons::ext4;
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
    if let Err(error) = create(&image, &runtime).and_then(|()| attach(data_dir)) {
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
    ext4::mount(&image, &runtime)?;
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
pub(crate) fn probe(directory: &Path) -> io::Result<()> {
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

/// Makes an empty file system in the directory `staging`; it gets its name only when it is complete.
pub(crate) fn create(image: &Path, staging: &Path) -> anyhow::Result<()> {
    let disk = rustix::fs::statvfs(osutil::fs::parent(image))?;
    let free = disk.f_bavail.saturating_mul(disk.f_frsize);
    let staged = staging.join(IMAGE);
    ext4::create(image, &staged, free.saturating_sub(MARGIN).min(MAX_SIZE))
}
