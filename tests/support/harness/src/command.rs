//! Runs a subprocess to completion with a timeout, and finds installed tools.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::error::or_fail;
use crate::wait::poll;
use crate::{DEADLINE, Error};

/// How long the pipes of a killed command are read. A process that it left in the background may keep them open.
const DRAIN_LIMIT: Duration = Duration::from_secs(5);

/// Runs `command` without stdin and returns its output, whatever its exit code.
///
/// # Errors
/// [`Error::Io`] if it cannot be started. [`Error::Deadline`], with the output so far, if it is killed for exceeding
/// `limit`.
pub fn output(command: &mut Command, limit: Duration) -> Result<Output, Error> {
    run(command.stderr(Stdio::piped()), limit)
}

/// Runs a command that must succeed, and returns its stdout.
///
/// # Panics
/// With its output, if it fails or exceeds `limit`.
#[track_caller]
pub fn succeed(command: &mut Command, limit: Duration) -> String {
    let output = or_fail(output(command, limit));
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    let stderr = String::from_utf8_lossy(&output.stderr);
    let status = output.status;
    assert!(
        status.success(),
        "{command:?} failed ({status}):\n{stdout}{stderr}"
    );
    stdout
}

/// Like [`output`], but stderr goes where the caller has directed it.
pub(crate) fn run(command: &mut Command, limit: Duration) -> Result<Output, Error> {
    let line = line(command);
    command.stdin(Stdio::null()).stdout(Stdio::piped());
    let mut child = spawn(command).map_err(Error::io("start", &line))?;
    // Drain both pipes concurrently, so that the child does not block on a full one.
    let stdout = drain(child.stdout.take());
    let stderr = drain(child.stderr.take());
    let is_drained = || stdout.iter().chain(&stderr).all(JoinHandle::is_finished);
    // The child is reaped last, so that its PID stays valid. It shares a terminated test's SIGTERM.
    let ended = poll(limit, || {
        is_drained() && !matches!(child.try_wait(), Ok(None))
    });
    if !ended {
        kill_tree(Pid::from_child(&child));
        poll(DRAIN_LIMIT, is_drained);
    }
    let status = child.wait().map_err(Error::io("wait for", &line))?;
    let (stdout, stderr) = (collect(stdout), collect(stderr));
    if ended {
        return Ok(Output {
            status,
            stdout,
            stderr,
        });
    }
    let output = String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned();
    Err(Error::Deadline {
        command: line,
        limit,
        output,
    })
}

/// Finds `name` on the `PATH`.
///
/// # Errors
/// [`Error::NoTool`] with `hint`, which should name the package to install. A missing toolchain fails the test, because
/// a skipped test proves nothing.
pub fn tool(name: &str, hint: &str) -> Result<PathBuf, Error> {
    which::which(name).map_err(|_| Error::NoTool {
        name: name.to_owned(),
        hint: hint.to_owned(),
    })
}

/// The command line as a person would type it (without quoting).
pub(crate) fn line(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words
        .map(|word| word.to_string_lossy())
        .collect::<Vec<_>>()
        .join(" ")
}

/// Starts `command`, and retries on ETXTBSY. A program that was just written stays open for writing in any child that
/// another thread forked meanwhile, until that child calls exec.
pub(crate) fn spawn(command: &mut Command) -> io::Result<Child> {
    let start = Instant::now();
    loop {
        match command.spawn() {
            Err(error)
                if error.kind() == io::ErrorKind::ExecutableFileBusy
                    && start.elapsed() < DEADLINE =>
            {
                thread::sleep(crate::wait::POLL)
            }
            outcome => return outcome,
        }
    }
}

/// Kills and reaps `child`.
pub(crate) fn end(child: &mut Child) {
    // Both fail only if the process has already been reaped.
    drop(child.kill());
    drop(child.wait());
}

/// Kills a process and its descendants. A process group of their own would hide them from Ctrl-C and the test runner.
fn kill_tree(pid: Pid) {
    // A stopped process starts and reaps no child. A signal fails only if the process is gone.
    let _ = kill_process(pid, Signal::STOP);
    let parent = format!("\nPPid:\t{}\n", pid.as_raw_nonzero());
    let child = |entry: fs::DirEntry| {
        let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        let status = fs::read_to_string(entry.path().join("status")).ok()?;
        status.contains(&parent).then_some(pid)
    };
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    processes.filter_map(child).for_each(kill_tree);
    let _ = kill_process(pid, Signal::KILL);
}

/// Opens `file` in append mode, for successive processes.
pub(crate) fn appending(file: &std::path::Path) -> Result<File, Error> {
    File::options()
        .create(true)
        .append(true)
        .open(file)
        .map_err(Error::io("open", file.display().to_string()))
}

fn drain(pipe: Option<impl Read + Send + 'static>) -> Option<JoinHandle<Vec<u8>>> {
    pipe.map(|mut pipe| {
        thread::spawn(move || {
            let mut bytes = Vec::new();
            // Keep partial output after a read error.
            drop(pipe.read_to_end(&mut bytes));
            bytes
        })
    })
}

fn collect(reader: Option<JoinHandle<Vec<u8>>>) -> Vec<u8> {
    reader
        .filter(JoinHandle::is_finished)
        .and_then(|reader| reader.join().ok())
        .unwrap_or_default()
}
