//! ext4 file systems in sparse files, mounted through loop devices. All functions block.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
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
    let format = || {
        let file = File::create(staged)?;
        file.set_permissions(Permissions::from_mode(0o600))?;
        file.set_len(SPARSE_PROBE)?;
        if file.metadata()?.blocks() * 512 >= SPARSE_PROBE {
            bail!("the file system has no sparse files");
        }
        file.set_len(size)?;
        // The defaults for small file systems would stay when it grows.
        let mut mkfs = command("mkfs.ext4");
        mkfs.args(["-q", "-F", "-m0", "-b4096", "-i16384", "-I256"]);
        mkfs.args(["-E", "lazy_itable_init=1,lazy_journal_init=1"]);
        run(mkfs.arg(staged))?;
        file.sync_all()?;
        fs::rename(staged, image)?;
        Ok(osutil::fs::sync_name(image)?)
    };
    format().inspect_err(|_| drop(fs::remove_file(staged)))
}

/// Mounts the image at an existing directory, unless something is mounted there.
///
/// # Errors
/// If `mount` fails.
pub fn mount(image: &Path, target: &Path) -> anyhow::Result<()> {
    if sys::fs::is_mount_point(target)? {
        return Ok(());
    }
    // mount(8) reuses the file's loop device if another mount namespace has one, and frees it with the last unmount.
    let mut mount = command("mount");
    mount.args(["-t", "ext4", "-o", "loop,discard,noinit_itable"]);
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
    let checked = output(command("e2fsck").args(["-f", "-p"]).arg(image))?;
    // 1 means that it has repaired something.
    if !matches!(checked.status.code(), Some(0 | 1)) {
        bail!("e2fsck failed with {}", checked.status);
    }
    run(command("resize2fs").arg(image)).map(drop)
}

/// The loop device of an image, which exists while it is mounted in any namespace.
fn loop_device(image: &Path) -> anyhow::Result<Option<String>> {
    let listed = run(command("losetup")
        .args(["-n", "-O", "NAME", "-j"])
        .arg(image))?;
    Ok(listed.split_whitespace().next().map(str::to_owned))
}

fn command(program: &str) -> Command {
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
fn run(command: &mut Command) -> anyhow::Result<String> {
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
