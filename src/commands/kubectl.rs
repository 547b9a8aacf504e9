//! `pintle kubectl`: runs kubectl on the cluster that the other commands would act on.
//!
//! kubectl runs as the user, also for a server of root's: only the kubeconfig comes through sudo.

mod download;

use std::ffi::OsString;
use std::fs::File;
use std::os::fd::AsRawFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};
use rustix::fs::{MemfdFlags, memfd_create};
use sha2::{Digest as _, Sha256};
use url::Url;

use crate::host::{shell, sudo};
use crate::local_cluster::current::{self, Current};
use crate::operations::admin::Admin;
use crate::running::locate::{self, Error, Invocation, Location};
use crate::state::admin_kubeconfig;

/// Has a digest of the arguments with which this command has run kubectl.
const CALL_VARIABLE: &str = "_PINTLE_KUBECTL_CALL";

/// The arguments of `pintle kubectl`.
#[derive(clap::Args)]
pub(crate) struct Kubectl {
    /// Where to download kubectl if PATH has none; it has the layout of Kubernetes' own site
    #[arg(
        long,
        value_name = "URL",
        env = "PINTLE_KUBECTL_MIRROR",
        default_value = "https://dl.k8s.io/release"
    )]
    mirror: Url,
    #[command(flatten)]
    admin: Admin,
    /// Arguments for kubectl; Pintle's flags go before them
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

impl Kubectl {
    /// Becomes kubectl, so it returns only an error.
    pub(crate) fn run(&self, invocation: &Invocation) -> anyhow::Result<()> {
        // The `kubectl` on PATH may be a script that runs this command.
        let line = self.arguments.join(" ".as_ref());
        let call = format!("{:x}", Sha256::digest(line.as_encoded_bytes()));
        let is_called_back = std::env::var(CALL_VARIABLE).is_ok_and(|it| it == call);
        let program = match !is_called_back && which::which("kubectl").is_ok() {
            true => PathBuf::from("kubectl"),
            false => download::cached(&self.mirror)?,
        };
        let mut kubectl = Command::new(&program);
        kubectl.args(&self.arguments).env(CALL_VARIABLE, call);
        // It stays open, so that kubectl inherits it.
        let in_memory;
        match locate::cluster(invocation, current::is_running) {
            _ if self.names_cluster() => {}
            Ok(Location::Missing) => {
                let is_local = matches!(
                    current::find()?,
                    Current::Local(_) | Current::Hidden(Some(_))
                );
                ensure!(
                    is_local
                        || matches!(
                            self.verb(),
                            None | Some("config" | "completion" | "kustomize")
                        ),
                    "found no cluster on this machine: start one with `pintle up`, or name another with --context or \
                     --kubeconfig"
                );
            }
            Ok(Location::AsGiven | Location::Rootless) => {
                kubectl.env("KUBECONFIG", kubeconfig(self.admin.data_dir.clone())?);
            }
            Ok(Location::Directory(data_dir)) => {
                _ = kubectl.env("KUBECONFIG", kubeconfig(data_dir)?)
            }
            Err(error @ (Error::Denied(_) | Error::RunsAsRoot)) => {
                ensure!(
                    !self.changes_kubeconfig(),
                    "the cluster's kubeconfig belongs to root: get a context of your own with `{} kubeconfig --merge`, \
                     and pass --context",
                    shell::sudo_pintle()
                );
                let data_dir = matches!(error, Error::Denied(_)).then_some(&*self.admin.data_dir);
                in_memory = kubeconfig_of_root(data_dir).context(error)?;
                kubectl.env(
                    "KUBECONFIG",
                    format!("/proc/self/fd/{}", in_memory.as_raw_fd()),
                );
            }
            Err(error) => return Err(error.into()),
        }
        Err(kubectl.exec()).with_context(|| format!("failed to run {}", program.display()))
    }

    fn verb(&self) -> Option<&str> {
        self.arguments.first()?.to_str()
    }

    fn changes_kubeconfig(&self) -> bool {
        let second = self.arguments.get(1).and_then(|it| it.to_str());
        let changes = ["set", "unset", "use", "rename", "delete"];
        self.verb() == Some("config")
            && second.is_some_and(|it| changes.iter().any(|start| it.starts_with(start)))
    }

    /// Whether the arguments choose a cluster, or the command needs none.
    fn names_cluster(&self) -> bool {
        let own = self.arguments.iter().take_while(|it| *it != "--");
        let mut names = own.filter_map(|it| it.to_str()?.split('=').next());
        names.any(|it| {
            matches!(
                it,
                "--context" | "--kubeconfig" | "--server" | "--client" | "--help" | "-h"
            )
        })
    }
}

fn kubeconfig(data_dir: PathBuf) -> anyhow::Result<PathBuf> {
    let path = std::path::absolute(admin_kubeconfig::path(&data_dir))?;
    Admin { data_dir }.check()?;
    if !path.as_os_str().as_encoded_bytes().contains(&b':') {
        return Ok(path);
    }
    // `KUBECONFIG` is a list, so kubectl inherits the directory as a descriptor.
    let flags = rustix::fs::OFlags::PATH;
    let directory = rustix::fs::open(osutil::fs::parent(&path), flags, rustix::fs::Mode::empty())?;
    let directory = format!(
        "/proc/self/fd/{}",
        std::os::fd::IntoRawFd::into_raw_fd(directory)
    );
    Ok(Path::new(&directory).join(path.file_name().unwrap_or_default()))
}

/// A file without a name, so that the administrator's key reaches no disk.
fn kubeconfig_of_root(data_dir: Option<&Path>) -> anyhow::Result<File> {
    let file = File::from(memfd_create("kubeconfig", MemfdFlags::empty())?);
    let mut command = sudo::pintle("The cluster belongs to root.")?;
    command.arg("kubeconfig").stdout(file.try_clone()?);
    if let Some(data_dir) = data_dir {
        command
            .arg("--data-dir")
            .arg(std::path::absolute(data_dir)?);
    }
    let status = command.status().context("failed to run sudo")?;
    ensure!(status.success(), "`sudo pintle kubeconfig` failed");
    Ok(file)
}
