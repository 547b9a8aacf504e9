//! Builds and runs the program that makes the cases.

use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use serde::de::DeserializeOwned;

/// The program, built once per process.
static BINARY: LazyLock<PathBuf> = LazyLock::new(|| {
    if let Some(binary) = std::env::var_os("PINTLE_VALIDATION_PROGRAM") {
        return binary.into();
    }
    harness::build::go("tests/interop/go/validation")
});

/// Generates the given number of cases per kind, or `PINTLE_VALIDATION_CASES`.
pub(crate) fn cases<T: DeserializeOwned>(count: usize) -> Vec<T> {
    let setting = |name: &str, default: usize| {
        std::env::var(name).map_or(default, |value| value.parse().expect("a whole number"))
    };
    let count = setting("PINTLE_VALIDATION_CASES", count);
    let seed = setting("PINTLE_VALIDATION_SEED", 1);
    let mut program = Command::new(&*BINARY);
    program.args([&seed.to_string(), &count.to_string()]);
    if let Ok(kinds) = std::env::var("PINTLE_VALIDATION_KINDS") {
        program.args(kinds.split(','));
    }
    let printed = output(&mut program);
    let lines = printed
        .split(|byte| *byte == b'\n')
        .filter(|line| !line.is_empty());
    let parse = |line: &[u8]| {
        serde_json::from_slice(line)
            .unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(line)))
    };
    lines.map(parse).collect()
}

/// The structs that errors show.
pub(crate) fn types() -> String {
    let printed = output(Command::new(&*BINARY).arg("types"));
    String::from_utf8(printed).expect("names are text")
}

fn output(command: &mut Command) -> Vec<u8> {
    let done = command
        .output()
        .unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let errors = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{command:?} failed:\n{errors}");
    done.stdout
}
