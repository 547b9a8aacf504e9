//! Joins a PID namespace in which containers already run.
//!
//! They see every process in it, and with `CAP_SYS_PTRACE` its root directory and descriptors too. So init starts
//! outside, and forks into the namespace only once the host's files are out of its reach:
//!
//! ```text
//! shim                       tracks the PID, () ─▶                    adopts the child as its subreaper
//! init    forks, Forked ─▶                           releases the child, exits
//! child                                                               sets up the process, Ready ─▶
//! ```

use std::io::{self, Read as _, Write as _};
use std::os::fd::{AsFd as _, OwnedFd};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::{Failure, explain};
use crate::message::InitResponse;

/// Whether this side of the fork executes the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Inside,
    /// The parent, which has nothing left to do.
    Outside,
}

/// Forks into `namespace`. Without one, init is in the right namespace already.
pub(super) fn join(socket: &OwnedFd, namespace: Option<OwnedFd>) -> Result<Side, Failure> {
    let Some(namespace) = namespace else {
        return Ok(Side::Inside);
    };
    fork(socket, namespace).map_err(|error| explain("enter", "the PID namespace", error))
}

fn fork(socket: &OwnedFd, namespace: OwnedFd) -> io::Result<Side> {
    move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::ProcessID))?;
    drop(namespace);
    let (mut released, mut release) = io::pipe()?;
    let Some(child) = sys::process::fork()? else {
        drop(release);
        // If the parent fails instead, the shim may not know of this process, so it must not run.
        released.read_exact(&mut [0])?;
        return Ok(Side::Inside);
    };
    ipc::send(
        socket,
        &InitResponse::Forked(child.as_raw_nonzero().get()),
        &[],
    )?;
    // While the parent lives, the shim cannot reap the child, and so cannot miss its exit.
    ipc::receive::<()>(socket)?.ok_or(io::ErrorKind::UnexpectedEof)?;
    release.write_all(&[0])?;
    Ok(Side::Outside)
}
