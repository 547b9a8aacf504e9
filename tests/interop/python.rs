//! Python: `etcd3`, the most used client, in a virtual environment of its own.

use std::process::Command;

use crate::program::{run, sources};

#[test]
fn etcd3() {
    let mut program = Command::new(harness::build::python("tests/interop/python"));
    run(program.arg(sources("python/main.py")), 13);
}
