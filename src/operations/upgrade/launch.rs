//! Restarts a running server or node the way it was started: by systemd, by a given command, or as a plain process with
//! the same arguments, environment, directory and output. That works with the binary of every release.

use std::collections::HashMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, bail, ensure};
use procfs::process::{Process, Stat};
use serde::{Deserialize, Serialize};

use super::{Machine, systemctl};
use crate::state::data_dir::lock::Lock;

/// Programs that start a process again when it exits.
const SUPERVISORS: [&str; 6] = [
    "procd",
    "runsv",
    "s6-supervise",
    "supervise",
    "supervise-daemo",
    "supervisord",
];
/// Programs that, as process 1 of a container, end with their child.
const INITS: [&str; 4] = ["catatonit", "docker-init", "dumb-init", "tini"];
const SHELLS: [&str; 4] = ["ash", "bash", "dash", "sh"];

/// How the process of a data directory was started.
pub(super) struct Launch {
    data_dir: PathBuf,
    /// The binary that the process runs, until that is restarted.
    pub(super) running: PathBuf,
    /// The path from which it was started, whether or not that still is its binary.
    pub(super) executable: PathBuf,
    /// Whether it runs a kubelet.
    pub(super) has_node: bool,
    way: Way,
}

/// What it takes to restart a systemd service whose process is gone.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Service {
    unit: String,
    has_node: bool,
}

enum Way {
    Unit(String),
    Shell(String),
    Plain(Plain),
}

struct Plain {
    arguments: Vec<OsString>,
    environment: HashMap<OsString, OsString>,
    directory: PathBuf,
    /// Standard output and standard error, if they can be opened.
    output: [Option<File>; 2],
}

/// A process that has been started, and may not have taken its lock yet.
pub(super) enum Started {
    Child(Child),
    Unit {
        name: String,
        pid: Option<u32>,
    },
    /// By a command, which may itself wait. Only the process that it replaces is known.
    Elsewhere {
        command: Child,
        replaced: Option<u32>,
    },
}

impl Launch {
    /// `None` if nothing runs on the directory.
    pub(super) fn find(
        data_dir: &Path,
        machine: &impl Machine,
        restart_command: Option<String>,
    ) -> anyhow::Result<Option<Self>> {
        let Some(pid) = Lock::holder(data_dir) else {
            return Ok(None);
        };
        let process = PathBuf::from(format!("/proc/{pid}"));
        let failed = || format!("failed to examine process {pid}");
        let handle = Process::new(pid.cast_signed()).with_context(failed)?;
        let stat = handle.stat().with_context(failed)?;
        let link = handle.exe().with_context(failed)?;
        let name = link.as_os_str().as_bytes();
        let executable = PathBuf::from(OsStr::from_bytes(
            name.strip_suffix(b" (deleted)").unwrap_or(name),
        ));
        ensure!(
            shares("pid", &process) && !has_init_as_parent(&stat),
            "pintle runs in a container or a local cluster: give that the new binary, and restart it"
        );
        let way = match (restart_command, unit(pid)) {
            (Some(command), _) => Way::Shell(command),
            (None, Some(unit)) => Way::Unit(unit),
            (None, None) => Way::Plain(Plain::of(&process, &handle).with_context(failed)?),
        };
        let has_node = machine.runs_node().with_context(failed)?;
        Ok(Some(Self {
            data_dir: data_dir.to_owned(),
            running: process.join("exe"),
            executable,
            has_node,
            way,
        }))
    }

    /// That of a service without a process, if that is because it keeps crashing.
    pub(super) fn of_crashed(
        data_dir: &Path,
        executable: &Path,
        service: &Service,
    ) -> Option<Self> {
        systemctl::is_meant_to_run(&service.unit).then(|| Self {
            data_dir: data_dir.to_owned(),
            running: executable.to_owned(),
            executable: executable.to_owned(),
            has_node: service.has_node,
            way: Way::Unit(service.unit.clone()),
        })
    }

    pub(super) fn service(&self) -> Option<Service> {
        let Way::Unit(unit) = &self.way else {
            return None;
        };
        Some(Service {
            unit: unit.clone(),
            has_node: self.has_node,
        })
    }

    /// Checks that the process which has the directory now runs the file at the executable's path.
    pub(super) fn check_running(&self) -> anyhow::Result<()> {
        let identity = |path: &Path| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
        let running = Lock::holder(&self.data_dir)
            .and_then(|pid| identity(Path::new(&format!("/proc/{pid}/exe"))));
        ensure!(
            running == identity(&self.executable),
            "the restart has started another file than {}",
            self.executable.display()
        );
        Ok(())
    }

    /// Stops whichever process has the directory now, and starts the executable.
    pub(super) fn restart(&self) -> anyhow::Result<Started> {
        match &self.way {
            Way::Unit(name) => {
                systemctl::run(&["stop", name])?;
                // It fails for a unit that has not failed.
                let _ = systemctl::run(&["reset-failed", name]);
                systemctl::run(&["start", "--no-block", name])?;
                Ok(Started::Unit {
                    name: name.clone(),
                    pid: None,
                })
            }
            Way::Shell(command) => {
                let replaced = Lock::holder(&self.data_dir);
                let command = Command::new("/bin/sh")
                    .args(["-c", command])
                    .stdin(Stdio::null())
                    .process_group(0)
                    .spawn();
                Ok(Started::Elsewhere {
                    command: command.context("failed to run --restart-command")?,
                    replaced,
                })
            }
            Way::Plain(plain) => {
                drop(Lock::take_over(&self.data_dir)?);
                let child = plain.spawn(&self.executable);
                Ok(Started::Child(child.with_context(|| {
                    format!("failed to start {}", self.executable.display())
                })?))
            }
        }
    }
}

impl Plain {
    fn of(process: &Path, handle: &Process) -> anyhow::Result<Self> {
        ensure!(
            ["net", "mnt", "user"]
                .iter()
                .all(|kind| shares(kind, process))
                && fs::metadata(process)?.uid() == rustix::process::geteuid().as_raw(),
            "it runs as another user or in other namespaces: pass --restart-command"
        );
        let parent = parent_name(&handle.stat()?);
        ensure!(
            !SUPERVISORS.contains(&&*parent),
            "{parent} supervises it: pass --restart-command"
        );
        // procfs drops empty arguments, and refuses those that are not UTF-8.
        let bytes = fs::read(process.join("cmdline"))?;
        let words = bytes
            .strip_suffix(b"\0")
            .unwrap_or(&bytes)
            .split(|byte| *byte == 0);
        Ok(Self {
            arguments: words.map(|it| OsStr::from_bytes(it).to_owned()).collect(),
            environment: handle.environ()?,
            directory: handle.cwd()?,
            output: ["fd/1", "fd/2"]
                .map(|name| File::options().append(true).open(process.join(name)).ok()),
        })
    }

    fn spawn(&self, executable: &Path) -> std::io::Result<Child> {
        let output = |index: usize| {
            self.output[index]
                .as_ref()
                .map_or(Ok(Stdio::null()), |it| it.try_clone().map(Stdio::from))
        };
        let mut command = Command::new(executable);
        command
            .arg0(&self.arguments[0])
            .args(&self.arguments[1..])
            .env_clear()
            .envs(&self.environment)
            .current_dir(&self.directory)
            .stdin(Stdio::null())
            .stdout(output(0)?)
            .stderr(output(1)?)
            .process_group(0);
        command.spawn()
    }
}

impl Started {
    /// Whether the new process has the data directory.
    ///
    /// # Errors
    /// It has exited.
    pub(super) fn has_directory(&mut self, data_dir: &Path) -> anyhow::Result<bool> {
        let holder = Lock::holder(data_dir);
        match self {
            Self::Child(child) => match child.try_wait()? {
                Some(status) => bail!("it ended with {status}; see its log"),
                None => Ok(holder.is_some()),
            },
            Self::Unit { name, pid } => {
                let present = systemctl::main_pid(name);
                ensure!(
                    !systemctl::has_crashed(name) && pid.is_none_or(|it| present == Some(it)),
                    "it exited; see `journalctl -u {name}`"
                );
                *pid = present;
                Ok(holder.is_some())
            }
            Self::Elsewhere { command, replaced } => match command.try_wait()? {
                Some(status) if !status.success() => {
                    bail!("--restart-command failed with {status}")
                }
                _ => Ok(holder.is_some() && holder != *replaced),
            },
        }
    }

    /// Kills a child, which may ignore SIGTERM.
    pub(super) fn abandon(&mut self) {
        if let Self::Child(child) | Self::Elsewhere { command: child, .. } = self {
            // It may have exited.
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}

/// The systemd service whose main process this is.
fn unit(pid: u32) -> Option<String> {
    let cgroups = fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
    let mut services = cgroups
        .split(['/', '\n'])
        .filter(|it| it.ends_with(".service") && osutil::systemd::systemctl::is_available());
    services
        .find(|name| systemctl::main_pid(name) == Some(pid))
        .map(str::to_owned)
}

/// Whether a process is in this one's namespace of a kind.
fn shares(kind: &str, process: &Path) -> bool {
    let namespace = |process: &Path| fs::read_link(process.join("ns").join(kind)).ok();
    namespace(process) == namespace(Path::new("/proc/self"))
}

/// Whether its parent is a process 1 that would end with it, as in a container. A shell only adopts a process that leads
/// a group of its own.
fn has_init_as_parent(own: &Stat) -> bool {
    let init = parent_name(own);
    let ends_with_child = SHELLS.contains(&&*init) || init == own.comm;
    own.ppid == 1 && (INITS.contains(&&*init) || (own.pgrp != own.pid && ends_with_child))
}

/// Empty if it cannot be read.
fn parent_name(child: &Stat) -> String {
    let parent = Process::new(child.ppid).and_then(|it| it.stat());
    parent.map(|it| it.comm).unwrap_or_default()
}
