//! XFS project quotas, which make the size of a directory volume a hard limit. All functions block.
//!
//! Nothing is recorded. A project's ID follows from the inode of the volume's `data`, so a copy has another, and a pod
//! cannot choose it. XFS reports an enforced limit as the size of that directory's file system, so checking one runs no
//! program. A limit is set only after all files are in the project.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::fs::IFlags;

use super::error::{VolumeError, failed_to};
use crate::ext4::{command, run};

/// A prime, because inode numbers above it differ mostly in their high bits. It keeps IDs below 2^31.
const PROJECTS: u64 = 1_073_741_789;
/// Limits are multiples of this, and so of every block size.
const UNIT: u64 = 1 << 20;

/// Whether a directory, which need not exist yet, is on XFS that enforces project quotas.
#[must_use]
pub fn has_project_quotas(path: &Path) -> bool {
    let Some(found) = path.ancestors().find_map(|it| it.metadata().ok()) else {
        return false;
    };
    let major = rustix::fs::major(found.dev());
    let minor = rustix::fs::minor(found.dev());
    let table = fs::read("/proc/thread-self/mountinfo").unwrap_or_default();
    is_enforcing(
        &String::from_utf8_lossy(&table),
        &format!("{major}:{minor}"),
    )
}

/// Limits a volume's `data` to `size`. Files are added to the project only while no pod can replace them by links.
pub(super) fn enforce(
    data: &Path,
    size: u64,
    is_used: impl FnOnce() -> bool,
) -> Result<(), VolumeError> {
    let size = size.next_multiple_of(UNIT);
    let disk = reported_size(osutil::fs::parent(data))?;
    let is_enforced = || reported_size(data).map(|it| it == size.min(disk));
    if is_enforced()? {
        return Ok(());
    }
    if !has_project_quotas(data) {
        return Err(VolumeError::NoQuotas(data.to_owned()));
    }
    if has_limit(data)? {
        set_limit(data, size)?;
    }
    if !is_enforced()? && !is_used() {
        assign(data)?;
        set_limit(data, size)?;
    }
    if !is_enforced()? {
        return Err(VolumeError::QuotaPending(data.to_owned()));
    }
    Ok(())
}

/// Removes the limit that [`enforce`] has set. That of an administrator's own project stays.
pub(super) fn lift(data: &Path) -> Result<(), VolumeError> {
    if has_limit(data)? && has_project_quotas(data) {
        set_limit(data, 0)?;
    }
    Ok(())
}

/// Gives an empty `data` its project without a limit, unless it has inherited an administrator's.
///
/// A symlink gets a project only when it is created, and XFS refuses to rename one that lacks its directory's.
pub(super) fn prepare(data: &Path) -> Result<(), VolumeError> {
    if !has_project_quotas(data) {
        return Ok(());
    }
    let directory = fs::File::open(data).map_err(failed_to("open", data))?;
    let flags = rustix::fs::ioctl_getflags(directory).map_err(failed_to("examine", data))?;
    if flags.contains(IFlags::PROJECT_INHERIT) {
        return Ok(());
    }
    assign(data)
}

/// Whether `mountinfo` lists the device `MAJOR:MINOR` as XFS with `prjquota`, which is also how it shows `pquota`.
pub(super) fn is_enforcing(mountinfo: &str, device: &str) -> bool {
    mountinfo.lines().any(|line| {
        let (mount, file_system) = line.split_once(" - ").unwrap_or_default();
        let options = file_system.rsplit(' ').next().unwrap_or_default();
        mount.split(' ').nth(2) == Some(device)
            && file_system.starts_with("xfs ")
            && options.split(',').any(|it| it == "prjquota")
    })
}

fn has_limit(data: &Path) -> Result<bool, VolumeError> {
    Ok(reported_size(data)? != reported_size(osutil::fs::parent(data))?)
}

fn reported_size(path: &Path) -> Result<u64, VolumeError> {
    let disk = rustix::fs::statvfs(path).map_err(failed_to("examine", path))?;
    Ok(disk.f_blocks.saturating_mul(disk.f_frsize))
}

fn assign(data: &Path) -> Result<(), VolumeError> {
    // A deleted volume may have had this inode.
    set_limit(data, 0)?;
    xfs_quota(data, "project -s -p .")
}

/// 0 means no limit.
fn set_limit(data: &Path, size: u64) -> Result<(), VolumeError> {
    xfs_quota(data, &format!("limit -p bhard={}k", size >> 10))
}

/// Runs a subcommand for the project of `data`, and in that directory, because subcommands cannot quote a path.
fn xfs_quota(data: &Path, subcommand: &str) -> Result<(), VolumeError> {
    let inode = data.metadata().map_err(failed_to("examine", data))?.ino();
    let project = u64::from(sys::xfs::FIRST_VOLUME_PROJECT) + inode % PROJECTS;
    let mount = sys::mount::containing(data).map_err(failed_to("examine", data))?;
    let mut program = command("xfs_quota");
    program.args(["-x", "-D", "/dev/null", "-P", "/dev/null", "-c"]);
    program.arg(format!("{subcommand} {project}"));
    program.arg(mount.point).current_dir(data);
    run(&mut program).map(drop).map_err(VolumeError::Quota)
}
