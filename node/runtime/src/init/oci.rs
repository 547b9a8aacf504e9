//! Executes an [external OCI runtime](crate::oci) in the mount namespace of a bundle.

use std::convert::Infallible;
use std::fs::{self, Permissions};
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;

use rustix::mount::MountFlags;
use rustix::thread::LinkNameSpaceType;

use super::{Failure, bundle, explain, join};
use crate::oci::{Launch, config, gvisor};

/// Executes the shim's task, which comes on stdin. Returns only on failure.
pub(crate) fn run() -> io::Result<()> {
    let socket = io::stdin().as_fd().try_clone_to_owned()?;
    let Some((launch, descriptors)) = ipc::receive::<Launch>(&socket)? else {
        return Ok(());
    };
    let Err(failure) = execute(&launch, descriptors);
    ipc::send(&socket, &failure, &[])
}

fn execute(launch: &Launch, descriptors: Vec<OwnedFd>) -> Result<Infallible, Failure> {
    join(&launch.groups)?;
    let execute = || -> io::Result<Infallible> {
        let mut descriptors = descriptors.into_iter();
        let mut stream = || descriptors.next().ok_or(io::ErrorKind::InvalidInput);
        let mut command = launch.runtime.command(&launch.arguments);
        command.stdin(stream()?).stdout(stream()?).stderr(stream()?);
        match descriptors.next() {
            Some(mounts) => {
                let kind = Some(LinkNameSpaceType::Mount);
                rustix::thread::move_into_link_name_space(mounts.as_fd(), kind)?;
            }
            None => mount_sandbox_root(&launch.bundle.join(config::ROOT))?,
        }
        sys::process::reset()?;
        Err(command.exec())
    };
    execute().map_err(|error| explain("execute", launch.runtime.program.display(), error))
}

/// The state directory may be `noexec`, so the pause program gets a file system of its own.
fn mount_sandbox_root(root: &Path) -> io::Result<()> {
    bundle::leave_host_mounts()?;
    fs::create_dir(root)?;
    let flags = MountFlags::NOSUID | MountFlags::NODEV;
    rustix::mount::mount("tmpfs", root, "tmpfs", flags, c"mode=755,size=1m")?;
    let program = root.join(gvisor::PAUSE);
    fs::write(&program, crate::pause_program::executable()?)?;
    fs::set_permissions(program, Permissions::from_mode(0o555))
}
