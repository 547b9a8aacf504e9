//! client-go and the official Python client, which decode responses into their typed objects.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use serde_json::json;

use crate::kinds::Kind;
use crate::rig::{Machine, result};
use crate::trial::Fault;

/// The longest a build may take when every dependency must be downloaded first.
const BUILD_TIMEOUT: Duration = Duration::from_secs(600);

fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests")
        .join(path)
}

/// The clients and their build directories are those of `tests/kube`.
fn built(path: &str) -> PathBuf {
    harness::target_dir().unwrap().join("kube").join(path)
}

/// Builds both clients, which may need the network.
pub(crate) fn build() {
    let succeed = |command: &mut Command| {
        result(harness::output(command, BUILD_TIMEOUT).unwrap()).unwrap();
    };
    let mut go = Command::new(harness::tool("go", "install Go 1.26 or newer").unwrap());
    go.args(["build", "-mod=readonly", "-buildvcs=false", "-o"]);
    succeed(go.arg(built("go/client")).current_dir(source("kube/go")));
    let python = harness::tool(
        "python3",
        "install Python 3.9 or newer with its venv module",
    );
    let mut venv = Command::new(python.unwrap());
    succeed(venv.args(["-m", "venv"]).arg(built("python")));
    let mut pip = Command::new(built("python/bin/pip"));
    pip.args(["install", "--quiet", "--disable-pip-version-check", "-r"]);
    succeed(pip.arg(source("kube/python/requirements.txt")));
}

/// A running client. Dropping it kills it.
pub(crate) struct Client {
    name: &'static str,
    child: Child,
    responses: BufReader<ChildStdout>,
}

impl Client {
    /// Starts both clients, as the machine's administrator.
    pub(crate) fn both(machine: &Machine) -> [Self; 2] {
        let start = |name, program, argument: &Path| {
            let mut command = machine.command(built(program));
            command.arg(argument).stdin(Stdio::piped());
            let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
            let responses = BufReader::new(child.stdout.take().unwrap());
            Self {
                name,
                child,
                responses,
            }
        };
        [
            start("Go", "go/client", Path::new("inflated")),
            start("Python", "python/bin/python", &source("inflate/read.py")),
        ]
    }

    /// Lists the objects of a kind, or creates the object of `file` in a dry run.
    pub(crate) fn read(&mut self, kind: &Kind, file: Option<&Path>) -> Result<(), Fault> {
        let order = json!({"collection": kind.collection, "apiVersion": kind.api_version, "kind": kind.name, "file": file});
        writeln!(self.child.stdin.as_mut().unwrap(), "{order}").unwrap();
        let mut response = String::new();
        self.responses.read_line(&mut response).unwrap();
        match response.trim() {
            "ok" => Ok(()),
            error => Err(Fault::Unreadable(self.name, error.to_owned())),
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // It may have exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
