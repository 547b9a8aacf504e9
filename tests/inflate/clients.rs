//! client-go and the official Python client, which decode responses into their typed objects.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Stdio};

use harness::machines::Machine;
use serde_json::json;

use crate::kinds::Kind;
use crate::trial::Fault;

const READ_PY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/inflate/read.py");

/// Builds the Go and Python clients of `tests/kube`. The first call may need the network.
pub(crate) fn build() -> [PathBuf; 2] {
    [
        harness::build::go("tests/kube/go"),
        harness::build::python("tests/kube/python"),
    ]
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
        let start = |name, program: PathBuf, argument: &str| {
            let mut command = machine.command(program);
            command.arg(argument).stdin(Stdio::piped());
            let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
            let responses = BufReader::new(child.stdout.take().unwrap());
            Self {
                name,
                child,
                responses,
            }
        };
        let [go, python] = build();
        [
            start("Go", go, "inflated"),
            start("Python", python, READ_PY),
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
