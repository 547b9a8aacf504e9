//! Waits for a server's problems to be reported.

use harness::machines::Machine;
use harness::{DEADLINE, eventually};
use serde_json::Value;

/// Waits until `pintle status` lists a problem with this text, or none if the text is empty.
pub(super) fn await_problem(machine: &Machine, expected: &str) {
    let mut problems = Value::Null;
    let is_listed = eventually(DEADLINE, || {
        let mut command = machine.command(&machine.program);
        let done = harness::output(command.args(["status", "-o", "json"]), DEADLINE).unwrap();
        problems = serde_json::from_slice::<Value>(&done.stdout).unwrap()["problems"].take();
        done.status.success() == expected.is_empty() && problems.to_string().contains(expected)
    });
    assert!(is_listed, "{problems}");
}

/// Waits for an Event about the server `one`.
pub(super) fn await_event(machine: &Machine, reason: &str) {
    let get = format!(
        "get events --field-selector=reason={reason} -o jsonpath={{.items[0].involvedObject.name}}"
    );
    machine.await_kubectl(&get, "one");
}
