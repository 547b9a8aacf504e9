//! Runs a client's program against a fresh server.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::RwLock;

use harness::{DEADLINE, Server};

/// Held for reading by each client, and for writing by the test that saturates the CPU, since clients renew leases of 2
/// s.
pub(crate) static QUIET: RwLock<()> = RwLock::new(());

/// The directory of a client's sources, such as `go/v37`.
pub(crate) fn sources(directory: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(directory)
}

/// A client's build directory, such as `target/interop/node`. It is kept as a cache.
pub(crate) fn build_dir(name: &str) -> PathBuf {
    let directory = harness::target_dir()
        .expect("the test knows its own path")
        .join("interop");
    let directory = directory.join(name);
    std::fs::create_dir_all(&directory).expect("the target directory can be written");
    directory
}

/// Runs one step of a build, which must succeed.
///
/// # Panics
/// With the step's output when it fails or times out.
pub(crate) fn build(step: &mut Command) {
    harness::succeed(step, harness::build::TIMEOUT);
}

/// Copies `files` of a client's sources into `directory` and prepares them there, unless `directory`
/// holds the same files, prepared by an earlier run.
pub(crate) fn prepare(source: &Path, files: &[&str], directory: &Path, prepare: impl FnOnce()) {
    let stamp = directory.join("prepared");
    let same = files.iter().all(|file| {
        let read = |dir: &Path| std::fs::read(dir.join(file)).ok();
        read(source) == read(directory)
    });
    if same && stamp.exists() {
        return;
    }
    if stamp.exists() {
        std::fs::remove_file(&stamp).expect("the build directory is writable");
    }
    for file in files {
        let copy = directory.join(file);
        let parent = copy.parent().expect("the file has a parent directory");
        std::fs::create_dir_all(parent).expect("the build directory is writable");
        std::fs::copy(source.join(file), copy).expect("a source file can be copied");
    }
    prepare();
    std::fs::write(stamp, "").expect("the build directory is writable");
}

/// Starts a server, runs `program` with the server's `HOST:PORT` as its last argument, and checks
/// that every scenario passed: exit code 0, exactly `scenarios` lines `ok <name>`, and neither an
/// error nor a panic in the server's log.
///
/// # Panics
/// With the program's output and the server's errors when any of this is not so.
pub(crate) fn run(program: &mut Command, scenarios: usize) {
    // A test that failed elsewhere does not matter here.
    let _quiet = QUIET
        .read()
        .unwrap_or_else(|poisoned| poisoned.into_inner());
    let binary = harness::binary("etcd").unwrap_or_else(|error| panic!("{error}"));
    let mut server = Server::start(binary, &[]).unwrap_or_else(|error| panic!("{error}"));
    program.arg(server.endpoint());
    let output = harness::output(program, DEADLINE).unwrap_or_else(|error| panic!("{error}"));
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    let errors = server.error_lines();
    assert!(
        output.status.success(),
        "{program:?} failed ({}):\n{stdout}{stderr}\nthe server's errors:\n{}",
        output.status,
        errors.join("\n"),
    );
    let passed = stdout
        .lines()
        .filter(|line| line.starts_with("ok "))
        .count();
    assert_eq!(passed, scenarios, "scenarios that ran:\n{stdout}");
    assert!(server.is_running(), "the server exited:\n{}", server.log());
    assert!(
        errors.is_empty(),
        "the server's errors:\n{}",
        errors.join("\n")
    );
}
