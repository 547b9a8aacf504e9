//! Runs a subprocess to completion with a timeout, and finds installed tools.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::{Error, eventually};

/// How long [`spawn`] retries.
const BUSY_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `command` without stdin and returns its output, whatever its exit code.
///
/// # Errors
/// [`Error::Io`] if it cannot be started. [`Error::Deadline`], with the output so far, if it is killed for exceeding
/// `limit`.
pub fn output(command: &mut Command, limit: Duration) -> Result<Output, Error> {
    let line = line(command);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = spawn(command).map_err(Error::io("start", &line))?;
    // Drain both pipes concurrently, so that the child does not block on a full one.
    let stdout = drain(child.stdout.take());
    let stderr = drain(child.stderr.take());
    let ended = eventually(limit, || !matches!(child.try_wait(), Ok(None)));
    if !ended {
        end(&mut child);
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
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .map(|dir| dir.join(name))
        .find(|file| fs::metadata(file).is_ok_and(|found| found.is_file()))
        .ok_or_else(|| Error::NoTool {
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
                    && start.elapsed() < BUSY_TIMEOUT =>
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

/// The last `lines` lines of a log file; empty if it cannot be read.
pub(crate) fn tail(file: &std::path::Path, lines: usize) -> String {
    let text = fs::read(file).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let all: Vec<&str> = text.lines().collect();
    all[all.len().saturating_sub(lines)..].join("\n")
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
        .and_then(|reader| reader.join().ok())
        .unwrap_or_default()
}
