//! OCI `createContainer` hooks: programs of the host that change a container's root before it starts.
//!
//! They need the host's files and the finished root together, which init never has. So a helper is forked while init is
//! still outside any shared PID namespace. Init ends up in the helper's mount namespace, so the hooks' mounts persist:
//!
//! ```text
//! init     a clone of its root ─▶                                                                 enters it
//! helper   mounts that in a copy of the host's namespace, runs the hooks, pivots, its namespace ─▶
//! ```

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::fs::FileExt as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use rustix::fs::{CWD, MemfdFlags};
use rustix::mount::MoveMountFlags;
use rustix::process::{Pid, Signal, WaitOptions};

use super::{Failure, bundle, explain, root};
use crate::oci::config;
use crate::spec::{Hook, Identity, Spec};

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How much of the end of a failed hook's output is reported, in bytes.
const MAX_OUTPUT: usize = 1024;
/// Beyond this many bytes, earlier output is discarded.
const MAX_BUFFERED: u64 = 1 << 20;

/// Init's handle on the helper, which exits when this is dropped.
pub(super) struct Helper {
    socket: UnixStream,
    pid: Pid,
}

impl Helper {
    /// Forks the helper. There it returns `None`, once its work is done. `host` is the host's mount namespace.
    pub(super) fn fork(spec: &Spec, host: &OwnedFd) -> Result<Option<Self>, Failure> {
        let (socket, theirs) = UnixStream::pair().map_err(failed)?;
        if let Some(pid) = sys::process::fork().map_err(failed)? {
            return Ok(Some(Self { socket, pid }));
        }
        drop(socket);
        if let Ok(Some(((), trees))) = ipc::receive::<()>(&theirs)
            && let [tree] = trees.as_slice()
        {
            // Init reports a missing response.
            _ = match run_all(spec, host, tree) {
                Ok(namespace) => ipc::send(&theirs, &None::<Failure>, &[namespace.as_fd()]),
                Err(failure) => ipc::send(&theirs, &Some(failure), &[]),
            };
        }
        Ok(None)
    }

    /// Has the hooks run on this process's root, and moves to the result.
    pub(super) fn run(self) -> Result<(), Failure> {
        let tree = root::tree(Path::new("/"))?;
        ipc::send(&self.socket, &(), &[tree.as_fd()]).map_err(failed)?;
        let response = ipc::receive::<Option<Failure>>(&self.socket).map_err(failed)?;
        // If init has forked into a shared PID namespace, the shim reaps the helper instead.
        _ = rustix::process::waitpid(Some(self.pid), WaitOptions::empty());
        kill_leftovers();
        let (failure, namespaces) = response.unwrap_or_default();
        match namespaces.first() {
            Some(namespace) => root::switch(namespace.as_fd()),
            None => Err(failure.unwrap_or_else(|| failed(io::ErrorKind::UnexpectedEof.into()))),
        }
    }
}

/// Kills what hooks have left in the container's own PID namespace, where it would expose the host's files and all
/// capabilities. Hooks do not run in a namespace that the pod's containers share.
fn kill_leftovers() {
    if rustix::process::getpid() == Pid::INIT {
        // This is `kill(-1)`: every other process of the namespace. It fails if there is none.
        _ = rustix::process::kill_process_group(Pid::INIT, Signal::KILL);
        while rustix::process::wait(WaitOptions::empty()).is_ok() {}
    }
}

/// Returns a mount namespace that has only the container's root.
fn run_all(spec: &Spec, host: &OwnedFd, tree: &OwnedFd) -> Result<File, Failure> {
    let (rootfs, directory) = (spec.directory.join("root"), spec.directory.join("bundle"));
    root::switch(host.as_fd())?;
    bundle::leave_host_mounts().map_err(failed)?;
    rustix::mount::move_mount(
        tree,
        "",
        CWD,
        &rootfs,
        MoveMountFlags::MOVE_MOUNT_F_EMPTY_PATH,
    )
    .map_err(|error| failed(error.into()))?;
    write_bundle(spec, &directory, &rootfs).map_err(failed)?;
    for hook in &spec.hooks {
        run_one(hook, &directory).map_err(|error| {
            format!(
                "failed to run {} hook {}: {error}",
                hook.hook_name, hook.path
            )
        })?;
    }
    let namespace = File::open("/proc/self/ns/mnt").map_err(failed)?;
    root::pivot(&rootfs)?;
    Ok(namespace)
}

fn write_bundle(spec: &Spec, directory: &Path, rootfs: &Path) -> io::Result<()> {
    // The environment may have secrets.
    osutil::fs::create_private_dir(directory)?;
    let mut process = config::process(&spec.process, &Identity::default(), false);
    // The user is resolved only later.
    process["user"].take();
    let config = serde_json::json!({
        "ociVersion": config::VERSION,
        "root": {"path": rootfs, "readonly": spec.read_only},
        "process": process,
    });
    let state = serde_json::json!({
        "ociVersion": config::VERSION,
        "id": spec.directory.file_name().unwrap_or_default().to_string_lossy(),
        "status": "creating",
        "pid": fs::read_link("/proc/self")?.to_string_lossy().parse::<u32>().ok(),
        "bundle": directory,
    });
    fs::write(directory.join("config.json"), config.to_string())?;
    fs::write(directory.join("state.json"), state.to_string())
}

fn run_one(hook: &Hook, directory: &Path) -> io::Result<()> {
    // It counts towards the container's memory, and unlike a pipe needs no reader.
    let output = File::from(rustix::fs::memfd_create("hook", MemfdFlags::CLOEXEC)?);
    let mut child = Command::new(&hook.path)
        .arg0(hook.args.first().unwrap_or(&hook.path))
        .args(hook.args.iter().skip(1))
        .env_clear()
        .envs(hook.env.iter().filter_map(|it| it.split_once('=')))
        .current_dir(directory)
        .stdin(File::open(directory.join("state.json"))?)
        .stdout(output.try_clone()?)
        .stderr(output.try_clone()?)
        .spawn()?;
    let (started, seconds) = (Instant::now(), hook.timeout_seconds());
    let cause = loop {
        match child.try_wait()? {
            Some(status) if status.success() => return Ok(()),
            Some(status) => break status.to_string(),
            None if started.elapsed().as_secs() >= seconds => {
                child.kill()?;
                break format!("timed out after {seconds} s");
            }
            None if output.metadata()?.len() > MAX_BUFFERED => output.set_len(0)?,
            None => {}
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    let mut tail = [0; MAX_OUTPUT];
    let length = output.read_at(
        &mut tail,
        output.metadata()?.len().saturating_sub(MAX_OUTPUT as u64),
    )?;
    let text = String::from_utf8_lossy(&tail[..length]);
    Err(io::Error::other(format!(
        "{cause}, output: {:?}",
        text.trim_matches(['\0', '\n'])
    )))
}

fn failed(error: io::Error) -> Failure {
    explain("run", "the container's hooks", error)
}
