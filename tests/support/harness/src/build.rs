//! Builds the Go programs and Python environments that tests use, in `target/clients`.
//!
//! Each has a file lock, so tests in several threads or processes may ask for the same one. A failed build panics.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::error::or_fail;
use crate::{succeed, target_dir, tool};

/// The longest a build may take when every dependency must be downloaded first.
pub const TIMEOUT: Duration = Duration::from_secs(1800);

/// A `go` command that runs in a directory of the workspace.
pub fn go_command(directory: &str) -> Command {
    let mut command = Command::new(or_fail(tool("go", "install Go 1.26 or newer")));
    command.current_dir(sources(directory));
    command
}

/// Builds the Go program in a directory of the workspace, such as `tests/kube/go`, and returns its path.
pub fn go(directory: &str) -> PathBuf {
    let (output, _lock) = lock_output(directory);
    let program = output.join(directory.rsplit('/').next().unwrap_or(directory));
    let mut build = go_command(directory);
    build.args(["build", "-mod=readonly", "-buildvcs=false", "-o"]);
    succeed(build.arg(&program), TIMEOUT);
    program
}

/// Builds a tool of the Go module in a directory of the workspace, and returns its path in Go's cache.
pub fn go_tool(directory: &str, package: &str) -> PathBuf {
    let (_, _lock) = lock_output(directory);
    let mut build = go_command(directory);
    succeed(build.args(["tool", "-n", package]), TIMEOUT)
        .trim()
        .into()
}

/// Installs the `requirements.txt` of a directory of the workspace in a virtual environment, and returns its `python`.
pub fn python(directory: &str) -> PathBuf {
    let (output, _lock) = lock_output(directory);
    let environment = output.join("venv");
    let python = environment.join("bin/python");
    let requirements = sources(directory).join("requirements.txt");
    // The copy is made last, so that an interrupted installation is repeated.
    let installed = environment.join("requirements.txt");
    if python.exists() && fs::read(&installed).ok() == fs::read(&requirements).ok() {
        return python;
    }
    let hint = "install Python 3.9 to 3.13 with its venv module";
    let mut create = Command::new(or_fail(tool("python3", hint)));
    create.args(["-m", "venv", "--clear"]).arg(&environment);
    succeed(&mut create, TIMEOUT);
    let mut install = Command::new(&python);
    install.args([
        "-m",
        "pip",
        "install",
        "--quiet",
        "--disable-pip-version-check",
    ]);
    succeed(install.arg("-r").arg(&requirements), TIMEOUT);
    fs::copy(requirements, installed).expect("the target directory is writable");
    python
}

fn sources(directory: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../..")
        .join(directory)
}

/// The output directory for these sources, and its lock, which is released on drop.
fn lock_output(directory: &str) -> (PathBuf, File) {
    let output = or_fail(target_dir())
        .join("clients")
        .join(directory.replace('/', "-"));
    fs::create_dir_all(&output).expect("the target directory is writable");
    let lock = File::create(output.join("lock")).expect("the target directory is writable");
    lock.lock().expect("the file system supports locks");
    (output, lock)
}
