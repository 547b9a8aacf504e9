//! Runs a pod's containers and exec processes with an [external OCI runtime](crate::oci).
//!
//! The runtime detaches from what it starts, and the shim, a subreaper, adopts it. From then on a container of runc or
//! crun is a child like those of the built-in runtime.

mod call;
mod sandbox;

use std::cell::OnceCell;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::PathBuf;
use std::process::Stdio;

use rustix::fs::FileType;
use serde_json::{Value, json};

use self::call::Call;
use self::sandbox::Sandbox;
use super::children::Child;
use super::container::{Launched, RunningContainer};
use super::pod::Shim;
use crate::message::{Container, PidNamespace, Pod};
use crate::oci::{Bundle, Launch, OciRuntime, config};
use crate::spec::{Identity, Process};
use ipc::Channel;

/// The failure of a call of the runtime, or of its preparation.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("OCI runtime failed: {0}")]
    Runtime(String),
    #[error(
        "this runsc is too old to run its network stack on this kernel: upgrade gVisor, or accept the host \
         kernel's stack with --runtime-handler \"runsc=runsc --network=host\""
    )]
    NetworkStack,
    #[error("{0}")]
    Preparation(String),
    #[error("failed to call the OCI runtime: {0}")]
    Io(#[from] io::Error),
}

/// The external runtime of a pod.
#[derive(Debug)]
pub(super) struct Driver {
    runtime: OciRuntime,
    /// The pod's state directory.
    state: PathBuf,
    has_network: bool,
    shared_pid: bool,
    sandbox: OnceCell<Sandbox>,
}

impl Driver {
    /// `None` if the pod uses the built-in runtime.
    pub(super) fn of(pod: &Pod) -> Option<Self> {
        Some(Self {
            runtime: pod.oci.clone()?,
            state: pod.state.clone(),
            has_network: pod.network,
            shared_pid: pod.shared_pid,
            sandbox: OnceCell::new(),
        })
    }

    pub(super) fn is_gvisor(&self) -> bool {
        self.runtime.is_gvisor
    }

    /// Starts a container with volumes from the mount namespace `host`. If that fails, the runtime has forgotten it.
    pub(super) async fn run(
        &self,
        shim: &Shim,
        container: &Container,
        host: BorrowedFd<'_>,
        streams: Vec<OwnedFd>,
    ) -> Result<Launched, Error> {
        let (id, terminal) = (&container.id, container.spec.process.terminal);
        let started = async {
            let (user, mounts) = self.prepare(shim, container, host).await?;
            let (child, terminal) = self
                .launch(shim, id, terminal, stdio(streams)?, mounts.first())
                .await?;
            Ok(Launched {
                child,
                user,
                terminal,
            })
        };
        let started = started.await;
        if started.is_err() {
            self.delete(shim, id).await;
        }
        started
    }

    /// Starts a process in a container. With gVisor, also returns the flag of [`Self::signal`] that selects it.
    pub(super) async fn exec(
        &self,
        shim: &Shim,
        live: &RunningContainer,
        mut process: Process,
        streams: Vec<OwnedFd>,
    ) -> Result<(Launched, Option<String>), Error> {
        restrict_to_own_rights(&mut process);
        let mut call = self.call("exec")?;
        let config = config::process(&process, &live.user, self.is_gvisor());
        fs::write(call.file("process"), config.to_string())?;
        call.file_flag("process").detach(process.terminal)?;
        if self.is_gvisor() {
            call.file_flag("internal-pid-file");
        }
        call.add(&[&live.id]);
        let _orphans = shim.children.expect_orphan();
        let runtime = {
            let [input, output, errors] = stdio(streams)?;
            let mut command = self.runtime.command(&call.arguments);
            shim.children
                .spawn_command(command.stdin(input).stdout(output).stderr(errors))?
        };
        call.finish(runtime).await?;
        let launched = Launched {
            child: shim.children.adopt(call.pid("pid-file")?),
            user: live.user.clone(),
            terminal: call.terminal()?,
        };
        let inner = self
            .is_gvisor()
            .then(|| call.pid("internal-pid-file"))
            .transpose()?;
        Ok((launched, inner.map(|pid| format!("--pid={pid}"))))
    }

    /// Whether a container that ended with `code` did so because its sandbox ran out of memory.
    pub(super) fn is_out_of_memory(&self, code: i32) -> bool {
        let is_full = |sandbox: &Sandbox| crate::cgroup::out_of_memory(&sandbox.groups);
        code == sandbox::KILLED && self.sandbox.get().is_some_and(is_full)
    }

    /// Runs the runtime's `delete`, which kills a container's remaining processes and removes its cgroup.
    pub(super) async fn delete(&self, shim: &Shim, id: &str) {
        // A sandbox that is being killed takes its containers with it.
        if !(self.is_gvisor() && shim.stopping.get()) {
            let deleted = async {
                let mut call = self.call("delete")?;
                self.execute(shim, call.add(&["--force", id])).await
            };
            if let Err(error) = deleted.await {
                super::log_error(&format!("failed to delete container {id}: {error}"));
            }
        }
        if let Err(error) = sys::fs::remove_tree(&self.bundle(id)) {
            super::log_error(&format!(
                "failed to remove the bundle of container {id}: {error}"
            ));
        }
    }

    /// Makes the bundle. Returns the container's user, and the mount namespace in which the bundle is complete.
    async fn prepare(
        &self,
        shim: &Shim,
        container: &Container,
        host: BorrowedFd<'_>,
    ) -> Result<(Identity, Vec<OwnedFd>), Error> {
        let failed = |text: &str| Error::Preparation(text.to_owned());
        let sandbox = self.sandbox.get().map(|sandbox| sandbox.id.clone());
        if self.is_gvisor() && sandbox.is_none() {
            return Err(failed("the pod has no gVisor sandbox"));
        }
        let options = container.oci.clone();
        let mut bundle = Bundle {
            options: options
                .ok_or_else(|| failed("this server cannot use the pod's OCI runtime"))?,
            pid_namespace: self.pid_namespace(shim, container)?,
            directory: self.create_bundle(&container.id)?,
            spec: container.spec.clone(),
            sandbox,
        };
        restrict_to_own_rights(&mut bundle.spec.process);
        let (channel, theirs) = Channel::pair()?;
        let helper = shim.children.spawn("bundle", theirs, false)?;
        channel.send(&bundle, &[host]).await?;
        let response = channel.receive::<Result<Identity, String>>().await?;
        // runc refuses a cgroup that has processes.
        let _ = helper.ended.await;
        let (user, mounts) =
            response.ok_or_else(|| failed("container init process exited unexpectedly"))?;
        Ok((user.map_err(Error::Preparation)?, mounts))
    }

    fn pid_namespace(&self, shim: &Shim, container: &Container) -> io::Result<Option<Value>> {
        let existing = super::container::namespace_owner(shim, &container.pid);
        let path = match (&container.pid, self.is_gvisor()) {
            (PidNamespace::Host, _) | (PidNamespace::Pod, true) => return Ok(None),
            (PidNamespace::Target(_), true) if self.shared_pid => return Ok(None),
            // gVisor opens no path: containers that name the same one share a namespace.
            (PidNamespace::Target(id), true) => existing.map(|_| Some(format!("/pid/{id}")))?,
            (PidNamespace::Own, true) => Some(format!("/pid/{}", container.id)),
            (_, false) => existing?.map(|pid| format!("/proc/{pid}/ns/pid")),
        };
        Ok(Some(match path {
            Some(path) => json!({"type": "pid", "path": path}),
            None => json!({"type": "pid"}),
        }))
    }

    /// Runs the bundle of a container or sandbox. Returns what to wait for, and the master of its terminal.
    async fn launch(
        &self,
        shim: &Shim,
        id: &str,
        terminal: bool,
        streams: [OwnedFd; 3],
        mounts: Option<&OwnedFd>,
    ) -> Result<(Child, Option<OwnedFd>), Error> {
        // Wrappers of runc, such as NVIDIA's, edit the bundle only on `create`. gVisor gets no devices from them.
        let mut call = self.call(if self.is_gvisor() { "run" } else { "create" })?;
        if self.is_gvisor() {
            call.detach(terminal)?;
        } else {
            call.report_process(terminal)?;
        }
        call.add(&[&format!("--bundle={}", self.bundle(id).display()), id]);
        let _orphans = shim.children.expect_orphan();
        self.execute_with_bundle(shim, &call, id, streams, mounts)
            .await?;
        let pid = call.pid("pid-file")?;
        let child = match self.sandbox.get() {
            Some(sandbox) if sandbox.id != id => self.watch(shim, id, pid)?,
            _ => shim.children.adopt(pid),
        };
        let terminal = call.terminal()?;
        if !self.is_gvisor() {
            let mut start = self.call("start")?;
            start.add(&[id]);
            self.execute_with_bundle(shim, &start, id, stdio(Vec::new())?, mounts)
                .await?;
        }
        Ok((child, terminal))
    }

    /// Runs a call in `mounts`, the mount namespace of a container's bundle. A sandbox gets a new one.
    async fn execute_with_bundle(
        &self,
        shim: &Shim,
        call: &Call,
        id: &str,
        streams: [OwnedFd; 3],
        mounts: Option<&OwnedFd>,
    ) -> Result<(), Error> {
        let groups = self.sandbox.get().map(|sandbox| sandbox.groups.clone());
        let launch = Launch {
            runtime: self.runtime.clone(),
            arguments: call.arguments.clone(),
            bundle: self.bundle(id),
            groups: groups.unwrap_or_default(),
        };
        let (channel, theirs) = Channel::pair()?;
        let runtime = shim.children.spawn("oci", theirs, false)?;
        let descriptors: Vec<_> = streams.iter().chain(mounts).map(AsFd::as_fd).collect();
        channel.send(&launch, &descriptors).await?;
        drop(streams);
        if let Some((text, _)) = channel.receive().await? {
            return Err(Error::Preparation(text));
        }
        call.finish(runtime).await
    }

    fn call(&self, subcommand: &str) -> io::Result<Call> {
        // runsc is started in the sandbox's cgroup, and applies a seccomp profile only on request.
        let flags: &[&str] = match (self.is_gvisor(), !self.has_network) {
            (false, _) => &[],
            (true, false) => &["--ignore-cgroups", "--oci-seccomp"],
            (true, true) => &["--ignore-cgroups", "--oci-seccomp", "--network=host"],
        };
        Call::new(&self.state, flags, subcommand)
    }

    /// Runs a call that has no output.
    async fn execute(&self, shim: &Shim, call: &Call) -> Result<(), Error> {
        let mut command = self.runtime.command(&call.arguments);
        let runtime = shim.children.spawn_command(command.stderr(Stdio::null()))?;
        call.finish(runtime).await
    }

    fn bundle(&self, id: &str) -> PathBuf {
        self.state.join("bundles").join(id)
    }

    /// runc refuses a root whose path has a symlink, so this returns the real one.
    fn create_bundle(&self, id: &str) -> io::Result<PathBuf> {
        fs::create_dir_all(self.bundle(id))?;
        fs::canonicalize(self.bundle(id))
    }
}

/// Leaves out what the shim cannot grant, as the built-in runtime does. An OCI runtime would fail instead.
fn restrict_to_own_rights(process: &mut Process) {
    if let Ok(own) = rustix::thread::capabilities(None) {
        process.capabilities.granted &= own.permitted.bits();
        process.capabilities.ambient &= own.permitted.bits();
        if !own
            .permitted
            .contains(rustix::thread::CapabilitySet::SYS_RESOURCE)
        {
            process.oom_score_adj = process.oom_score_adj.max(0);
        }
    }
}

/// The runtime's standard streams, which become those of the process unless that has a terminal.
fn stdio(streams: Vec<OwnedFd>) -> io::Result<[OwnedFd; 3]> {
    let Ok([input, output, errors]) = <[OwnedFd; 3]>::try_from(streams) else {
        let null = || {
            File::options()
                .write(true)
                .open("/dev/null")
                .map(OwnedFd::from)
        };
        return Ok([closed_pipe()?, null()?, null()?]);
    };
    // With the host's `/dev/null` as its stdin, a container could change the mode of that file.
    match FileType::from_raw_mode(rustix::fs::fstat(&input)?.st_mode) {
        FileType::CharacterDevice => Ok([closed_pipe()?, output, errors]),
        _ => Ok([input, output, errors]),
    }
}

/// A stream that is at its end.
fn closed_pipe() -> io::Result<OwnedFd> {
    Ok(io::pipe()?.0.into())
}
