//! ext4 file systems in image files, mounted through loop devices. All functions block.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use anyhow::{Context, bail};

/// A file of this size shows whether files can have holes.
const SPARSE_PROBE: u64 = 16 << 20;

/// Creates an empty file system at `staged`, and renames it to `image` when it is complete.
///
/// # Errors
/// If the disk has no sparse files, or `mkfs.ext4` is missing or fails.
pub fn create(image: &Path, staged: &Path, size: u64) -> anyhow::Result<()> {
    create_sparse(image, staged, size, 16384)
}

pub(crate) fn create_sparse(
    image: &Path,
    staged: &Path,
    size: u64,
    bytes_per_inode: u32,
) -> anyhow::Result<()> {
    let format = || {
        let file = File::create(staged)?;
        file.set_permissions(Permissions::from_mode(0o600))?;
        file.set_len(SPARSE_PROBE)?;
        if file.metadata()?.blocks() * 512 >= SPARSE_PROBE {
            bail!("the file system has no sparse files");
        }
        file.set_len(size)?;
        mkfs(staged, bytes_per_inode)?;
        file.sync_all()?;
        fs::rename(staged, image)?;
        Ok(osutil::fs::sync_name(image)?)
    };
    format().inspect_err(|_| drop(fs::remove_file(staged)))
}

/// Creates an empty file system in an existing file, and keeps the file's blocks.
pub(crate) fn mkfs(image: &Path, bytes_per_inode: u32) -> anyhow::Result<()> {
    // The defaults for small file systems would stay when it grows.
    let mut mkfs = command("mkfs.ext4");
    mkfs.args(["-q", "-F", "-m0", "-b4096", "-I256"]);
    mkfs.arg(format!("-i{bytes_per_inode}"));
    mkfs.args(["-E", "lazy_itable_init=1,lazy_journal_init=1,nodiscard"]);
    run(mkfs.arg(image)).map(drop)
}

/// Mounts the image at an existing directory, unless something is mounted there.
///
/// # Errors
/// If `mount` fails.
pub fn mount(image: &Path, target: &Path) -> anyhow::Result<()> {
    mount_with(image, target, "discard")
}

pub(crate) fn mount_with(image: &Path, target: &Path, options: &str) -> anyhow::Result<()> {
    if sys::fs::is_mount_point(target)? {
        return Ok(());
    }
    // mount(8) reuses the file's loop device if another mount namespace has one, and frees it with the last unmount.
    let mut mount = command("mount");
    mount.args(["-t", "ext4", "-o", &format!("loop,noinit_itable,{options}")]);
    run(mount.arg(image).arg(target))
        .map(drop)
        .with_context(|| format!("failed to mount {}", image.display()))
}

/// Grows the file system, online if it is mounted anywhere.
///
/// # Errors
/// If a tool fails. Online growth needs `CAP_SYS_RESOURCE`.
pub(crate) fn grow(image: &Path, size: u64) -> anyhow::Result<()> {
    let file = File::options().write(true).open(image)?;
    file.set_len(size.max(file.metadata()?.len()))?;
    file.sync_all()?;
    if let Some(device) = loop_device(image)? {
        run(command("losetup").arg("--set-capacity").arg(&device))?;
        return run(command("resize2fs").arg(&device)).map(drop);
    }
    check(image, &["-f"])?;
    run(&mut on_image("resize2fs", &[], image)).map(drop)
}

/// Replays the journal of an image that is not mounted anywhere, and repairs it if it is marked as having errors.
pub(crate) fn check(image: &Path, options: &[&str]) -> anyhow::Result<()> {
    let checked = output(&mut on_image("e2fsck", &[&["-p"], options].concat(), image))?;
    match checked.status.code() {
        Some(0) => {}
        Some(1) => tracing::warn!(image = %image.display(), "e2fsck has repaired a file system"),
        _ => bail!(
            "e2fsck failed with {}: if its disk is full, free some space; otherwise copy the image and run \
             `cd {} && e2fsck -f {}`",
            checked.status,
            osutil::shell::path(osutil::fs::parent(image)),
            osutil::shell::word(image.file_name().unwrap_or_default())
        ),
    }
    Ok(())
}

/// Names the image from its own directory, because e2fsprogs read what follows a `?` in a path as options.
fn on_image(program: &str, options: &[&str], image: &Path) -> Command {
    let mut command = command(program);
    command.current_dir(osutil::fs::parent(image)).args(options);
    command.arg(Path::new(".").join(image.file_name().unwrap_or_default()));
    command
}

/// Whether the superblock of an image is marked as having errors.
pub(crate) fn is_marked_with_errors(image: &Path) -> bool {
    /// The offset of `s_state`, and its bit `EXT4_ERROR_FS`.
    const STATE: (u64, u8) = (1024 + 58, 2);
    let mut state = [0];
    let read = File::open(image).and_then(|file| file.read_exact_at(&mut state, STATE.0));
    read.is_ok() && state[0] & STATE.1 != 0
}

/// Whether the kernel has found errors in a mounted file system.
pub(crate) fn has_errors(mount_point: &Path) -> bool {
    let count = || {
        let device = fs::metadata(mount_point).ok()?.dev();
        let (major, minor) = (rustix::fs::major(device), rustix::fs::minor(device));
        let link = fs::read_link(format!("/sys/dev/block/{major}:{minor}")).ok()?;
        let directory = Path::new("/sys/fs/ext4").join(link.file_name()?);
        fs::read_to_string(directory.join("errors_count")).ok()
    };
    count().is_some_and(|it| it.trim() != "0")
}

/// The loop device of an image, which exists while it is mounted in any namespace.
pub(crate) fn loop_device(image: &Path) -> anyhow::Result<Option<String>> {
    let listed = run(command("losetup")
        .args(["-n", "-O", "NAME", "-j"])
        .arg(image))?;
    Ok(listed.split_whitespace().next().map(str::to_owned))
}

pub(crate) fn command(program: &str) -> Command {
    // `su` without a login shell has no sbin on its PATH.
    let mut path = std::env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into());
    path.push(":/usr/sbin:/sbin");
    let mut command = Command::new(program);
    command.env("PATH", path).stdin(Stdio::null());
    command
}

fn output(command: &mut Command) -> anyhow::Result<Output> {
    let output = command.output();
    output.with_context(|| format!("failed to run {}", command.get_program().display()))
}

/// Returns the program's stdout.
pub(crate) fn run(command: &mut Command) -> anyhow::Result<String> {
    let output = output(command)?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        // resize2fs begins with its version.
        let cause = stderr.lines().find(|line| line.contains(": "));
        let cause = cause.or(stderr.lines().next()).unwrap_or_default();
        let program = command.get_program().display();
        bail!("{program} failed with {}: {cause}", output.status);
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
