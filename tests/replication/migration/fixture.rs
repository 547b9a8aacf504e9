//! A migration, driven as its operator would.

use std::path::{Path, PathBuf};
use std::process::Command;

use harness::Process;
use tempfile::TempDir;

use crate::stores::{Store, etcdctl, failed, succeeded};

pub(super) const NO_GATEWAY: &str = "--gateways=none";

pub(super) struct Migration {
    /// `migration run`.
    pub(super) process: Process,
    /// Its arguments.
    pub(super) line: String,
    dir: TempDir,
}

impl Migration {
    pub(super) fn start(source: &Store, target: &Store, flags: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let line = format!(
            "migration run {}/state {} --target={} --switch-timeout=1m {flags}",
            dir.path().display(),
            source.flags(),
            target.urls
        );
        let process = spawn("etcdctl", &line, &dir.path().join("run.log"));
        Self { process, line, dir }
    }

    /// Starts a migration and its target, and waits until it can switch.
    pub(super) fn ready(source: &Store, target: &mut Store, flags: &str) -> Self {
        let mut migration = Self::start(source, target, flags);
        target.restore(&migration.seed(), "");
        migration.await_ready();
        migration
    }

    pub(super) fn seed(&mut self) -> PathBuf {
        self.process.wait_for_line(&["Waiting for the target"]);
        self.path("seed.db")
    }

    pub(super) fn await_ready(&mut self) {
        self.process.wait_for_line(&["Ready to switch"]);
    }

    /// Kills the command if it runs, and repeats it.
    pub(super) fn resume(&mut self) {
        self.process.kill();
        self.process = spawn("etcdctl", &self.line, &self.dir.path().join("run.log"));
    }

    /// Runs another `migration` command on the directory.
    pub(super) fn command(&self, words: &str) -> (bool, String) {
        etcdctl(&format!("migration {words} {}", self.path("").display()))
    }

    #[track_caller]
    pub(super) fn switch(&mut self) -> String {
        let report = succeeded(self.command("switch"));
        assert!(self.process.wait().success());
        report
    }

    pub(super) fn begin_switch(&self) -> Process {
        let line = format!("migration switch {}", self.path("").display());
        spawn("etcdctl", &line, &self.dir.path().join("switch.log"))
    }

    /// Expects the command to fail with `text`, and the source to take writes.
    #[track_caller]
    pub(super) fn stops(&mut self, text: &str, source: &Store) {
        failed((self.process.wait().success(), self.process.log()), text);
        source.ok("put still serving");
    }

    /// The flag with which `etcdctl` gets into the closed target.
    pub(super) fn login(&self) -> String {
        let state = std::fs::read(self.path("state.json")).unwrap();
        let state: serde_json::Value = serde_json::from_slice(&state).unwrap();
        format!(
            "--user=migration-{:016x}:{}",
            state["id"].as_u64().unwrap(),
            state["password"].as_str().unwrap()
        )
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join("state").join(name)
    }
}

/// Starts one of our programs with the words of `line`.
pub(super) fn spawn(program: &str, line: &str, log: &Path) -> Process {
    let mut command = Command::new(harness::binary(program).unwrap());
    Process::start(command.args(line.split_whitespace()), log)
}
