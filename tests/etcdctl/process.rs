//! Our etcdctl as a process of its own, for tests that signal it or wait for its exit.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use harness::{DEADLINE, Signal, eventually};
use rustix::process::Pid;
use tempfile::TempDir;

/// A running or finished etcdctl; dropping it kills it.
pub(crate) struct Etcdctl {
    child: Child,
    dir: TempDir,
}

impl Etcdctl {
    pub(crate) fn start(variables: &[(&str, &str)], arguments: &[&str]) -> Self {
        Self::start_by(&harness::binary("etcdctl").unwrap(), variables, arguments)
    }

    /// Starts another program, which runs etcdctl.
    pub(crate) fn start_by(program: &Path, variables: &[(&str, &str)], arguments: &[&str]) -> Self {
        let dir = TempDir::new().unwrap();
        let child = Command::new(program)
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap())
            .envs(variables.iter().copied())
            .args(arguments)
            .current_dir(dir.path())
            .stdin(Stdio::piped())
            .stdout(File::create(dir.path().join("stdout")).unwrap())
            .stderr(File::create(dir.path().join("stderr")).unwrap())
            .spawn()
            .unwrap();
        Self { child, dir }
    }

    pub(crate) fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    pub(crate) fn stdout(&self) -> String {
        fs::read_to_string(self.dir.path().join("stdout")).unwrap()
    }

    pub(crate) fn stderr(&self) -> String {
        fs::read_to_string(self.dir.path().join("stderr")).unwrap()
    }

    pub(crate) fn type_line(&mut self, line: &str) {
        writeln!(self.child.stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    /// Creates a file in the working directory, which a job can wait for.
    pub(crate) fn touch(&self, name: &str) {
        fs::write(self.dir.path().join(name), "").unwrap();
    }

    pub(crate) fn interrupt(&mut self) {
        harness::signal(&mut self.child, Signal::INT).unwrap();
    }

    #[track_caller]
    pub(crate) fn awaits(&self, is_expected: impl Fn(&str) -> bool) {
        let is_printed = eventually(DEADLINE, || is_expected(&self.stdout()));
        assert!(is_printed, "{}\n{}", self.stdout(), self.stderr());
    }

    #[track_caller]
    pub(crate) fn exit_code(&mut self) -> i32 {
        let has_exited = eventually(DEADLINE, || self.child.try_wait().unwrap().is_some());
        assert!(has_exited, "{}\n{}", self.stdout(), self.stderr());
        self.child.wait().unwrap().code().unwrap()
    }

    /// Waits for the exit code 0, and returns stdout.
    #[track_caller]
    pub(crate) fn succeeds(&mut self) -> String {
        assert_eq!(self.exit_code(), 0, "{}", self.stderr());
        self.stdout()
    }
}

impl Drop for Etcdctl {
    fn drop(&mut self) {
        // It may have exited by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
