//! Named network namespaces, in which tasks run nodes without touching this machine's network.

use std::ffi::OsStr;
use std::fs::File;
use std::net::{SocketAddr, TcpListener};
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::thread;

use anyhow::Context as _;
use rustix::process::{Pid, Signal, kill_process};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::{run_quietly, say};

/// A network namespace. Dropping it kills the processes that are still in it, and deletes it.
pub(crate) struct Namespace {
    name: String,
}

impl Namespace {
    /// Creates a namespace with only a loopback. Its name is `pintle-<pid of this process>-<suffix>`.
    pub(crate) fn create(suffix: &str) -> anyhow::Result<Self> {
        let name = format!("pintle-{}-{suffix}", std::process::id());
        ip(&format!("netns add {name}"))?;
        let namespace = Self { name };
        ip(&format!("-n {} link set lo up", namespace.name))?;
        Ok(namespace)
    }

    /// A command that runs in the namespace. `ip netns exec` would mount a new /sys, without the cgroups.
    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut nsenter = Command::new("nsenter");
        nsenter.arg(format!("--net={}", self.path())).arg(program);
        nsenter
    }

    /// Opens a listening socket in the namespace.
    pub(crate) fn listen(&self, address: SocketAddr) -> anyhow::Result<TcpListener> {
        let namespace = File::open(self.path())?;
        // Only this thread moves, and a socket stays in the namespace in which it was created.
        let binding = thread::spawn(move || {
            move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
            TcpListener::bind(address)
        });
        let listener = binding.join().expect("binding does not panic");
        listener.with_context(|| format!("failed to listen on {address} in {}", self.name))
    }

    fn path(&self) -> String {
        format!("/run/netns/{}", self.name)
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        let pids = ip(&format!("netns pids {}", self.name)).unwrap_or_default();
        for pid in pids
            .lines()
            .filter_map(|pid| Pid::from_raw(pid.parse().ok()?))
        {
            // It may have exited since.
            let _ = kill_process(pid, Signal::KILL);
        }
        if let Err(error) = ip(&format!("netns delete {}", self.name)) {
            let _ = say(&format!("failed to delete a namespace: {error:#}"));
        }
    }
}

fn ip(arguments: &str) -> anyhow::Result<String> {
    // In a process group of its own, so that Ctrl-C does not abort the cleanup.
    run_quietly(
        Command::new("ip")
            .args(arguments.split(' '))
            .process_group(0),
    )
}
