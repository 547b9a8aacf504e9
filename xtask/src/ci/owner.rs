//! The gate under sudo: the user builds, root tests, and the user owns all files afterwards.

use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::Context as _;

use crate::run_quietly;

/// The user who owns the checkout, and has called sudo.
pub(super) struct Owner {
    workspace: PathBuf,
    uid: u32,
    gid: u32,
    /// Cargo's directory, if it is the user's. Otherwise Rust is root's, and root builds.
    cargo_home: Option<PathBuf>,
}

/// sudo is asked once, since its permission would expire during the build.
pub(super) fn run_again_as_root(flag: &str) -> anyhow::Result<()> {
    let mut sudo = Command::new("sudo");
    sudo.args([
        "--preserve-env",
        "--prompt=The gate needs root. [sudo] password for %p: ",
        "env",
    ]);
    // sudo replaces these two even so.
    for name in ["HOME", "PATH"] {
        sudo.arg(format!("{name}={}", env::var(name).unwrap_or_default()));
    }
    Err(sudo.args(env::args_os()).arg(flag).exec())
        .context("the gate needs root or sudo; `cargo test` needs neither")
}

impl Owner {
    pub(super) fn of(workspace: &Path) -> anyhow::Result<Option<Self>> {
        let checkout = fs::metadata(workspace)?;
        let (uid, gid) = (checkout.uid(), checkout.gid());
        if uid == 0 || env::var("SUDO_UID") != Ok(uid.to_string()) {
            return Ok(None);
        }
        let cargo_home = env::var_os("CARGO_HOME").map(PathBuf::from);
        let cargo_home = cargo_home.or_else(|| Some(env::home_dir()?.join(".cargo")));
        Ok(Some(Self {
            workspace: workspace.to_owned(),
            uid,
            gid,
            cargo_home: cargo_home.filter(|it| fs::metadata(it).is_ok_and(|it| it.uid() == uid)),
        }))
    }

    /// Adds to a command what goes before a step's program.
    pub(super) fn prepare(&self, command: &mut Command, needs_root: bool) {
        // Pintle would take the user for its caller, and edit that user's kubeconfig.
        for name in [
            "SUDO_COMMAND",
            "SUDO_GID",
            "SUDO_HOME",
            "SUDO_UID",
            "SUDO_USER",
        ] {
            command.env_remove(name);
        }
        // Both users fill Go's caches, so these are not the ones in the home directory.
        let peers = self.workspace.join("target/peers");
        command
            .env("GOCACHE", peers.join("go-cache"))
            .env("GOMODCACHE", peers.join("go-modules"));
        command.env(
            "GOFLAGS",
            env::var("GOFLAGS").unwrap_or_default() + " -modcacherw",
        );
        if self.cargo_home.is_some() && !needs_root {
            command.args(["setpriv", "--init-groups"]);
            command.args([
                format!("--reuid={}", self.uid),
                format!("--regid={}", self.gid),
            ]);
            return;
        }
        command.env("HOME", "/root");
        for name in [
            "XDG_CACHE_HOME",
            "XDG_CONFIG_HOME",
            "XDG_DATA_HOME",
            "XDG_RUNTIME_DIR",
            "XDG_STATE_HOME",
        ] {
            command.env_remove(name);
        }
        command.envs([
            ("GIT_CONFIG_COUNT", "1"),
            ("GIT_CONFIG_KEY_0", "safe.directory"),
        ]);
        command.env("GIT_CONFIG_VALUE_0", &self.workspace);
    }

    /// Gives the user what root has written to `target`, to cargo's directory, and to the index that `git diff` refreshes.
    pub(super) fn take_files(&self) -> anyhow::Result<()> {
        let mut chown = Command::new("chown");
        chown.args([
            "--recursive",
            "--no-dereference",
            "--from=0",
            &format!("{}:{}", self.uid, self.gid),
        ]);
        let written = ["target", ".git/index"].map(|it| self.workspace.join(it));
        chown.args(written.iter().filter(|it| it.exists()));
        run_quietly(chown.args(&self.cargo_home)).map(drop)
    }
}
