//! Runs the `restic` program, release 0.14 or later, on a repository that this process serves to it on loopback.
//!
//! restic never gets the credentials of the storage. Its password and the secret URL of the repository are in its
//! environment, which only its own user can read.

mod endpoint;

use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::process::Command;

use super::exchange::Handler;
use endpoint::Endpoint;
pub(crate) use endpoint::SIZE;

const OLDEST: Version = Version(0, 14);
/// The exit code of a backup that lacks some files.
const INCOMPLETE: i32 = 3;
/// A backup that gets no further for this long is stuck.
const STALL_TIMEOUT: Duration = Duration::from_secs(15 * 60);
const MESSAGE_CHARS_MAX: usize = 600;

/// Why restic has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("restic is not installed: install the package restic")]
    Missing,
    #[error("restic is older than 0.14: install a later one")]
    TooOld,
    #[error("the password does not open the repository")]
    WrongPassword,
    #[error("restic could not read all files: {0}")]
    Incomplete(String),
    #[error("files vanished while restic read them")]
    Vanished,
    #[error("another restic has locked the repository")]
    Locked,
    #[error("restic has made no progress for {} minutes", STALL_TIMEOUT.as_secs() / 60)]
    Stalled,
    /// The storage has failed, in its own words.
    #[error("{0}")]
    Storage(String),
    #[error("restic failed: {0}")]
    Failed(String),
    #[error("failed to run restic: {0}")]
    Io(#[from] io::Error),
}

/// restic's major and minor version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version(pub(crate) u32, pub(crate) u32);

/// One repository, ready for commands.
pub(crate) struct Restic {
    endpoint: Endpoint,
    password: String,
    /// For restic's cache and temporary files.
    scratch: tempfile::TempDir,
    /// The working directory of its commands.
    directory: Option<PathBuf>,
}

/// Checks that a usable restic is installed.
pub(crate) fn version() -> Result<Version, Error> {
    let output = match std::process::Command::new("restic").arg("version").output() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(Error::Missing),
        output => output?,
    };
    // For example `restic 0.14.0 compiled with go1.19.8 on linux/amd64`.
    let text = String::from_utf8_lossy(&output.stdout);
    let mut numbers = text
        .split([' ', '.'])
        .skip(1)
        .map(|it| it.parse().unwrap_or(0));
    let version = Version(numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
    if version < OLDEST {
        return Err(Error::TooOld);
    }
    Ok(version)
}

impl Restic {
    /// Serves a repository through `handler`, whose paths begin at the repository's top.
    pub(crate) async fn open(
        handler: Handler,
        password: &str,
        temp_dir: &Path,
    ) -> Result<Self, Error> {
        Ok(Self {
            endpoint: Endpoint::start(handler).await?,
            password: password.to_owned(),
            scratch: tempfile::Builder::new()
                .prefix("restic-")
                .tempdir_in(temp_dir)?,
            directory: None,
        })
    }

    /// Runs its commands in a directory.
    pub(crate) fn within(mut self, directory: &Path) -> Self {
        self.directory = Some(directory.to_owned());
        self
    }

    /// Runs a command, and returns its output. Dropping the future kills restic.
    pub(crate) async fn run(&self, arguments: &[&str]) -> Result<String, Error> {
        let mut command = Command::new("restic");
        let is_restics =
            |name: &std::ffi::OsString| name.as_encoded_bytes().starts_with(b"RESTIC_");
        for (name, _) in std::env::vars_os().filter(|it| is_restics(&it.0)) {
            command.env_remove(name);
        }
        command
            .args(["--option", "rest.connections=2"])
            .args(arguments)
            .env("RESTIC_REPOSITORY", self.endpoint.repository())
            .env("RESTIC_PASSWORD", &self.password)
            .env("RESTIC_CACHE_DIR", self.scratch.path().join("cache"))
            .env("RESTIC_PROGRESS_FPS", "0.1")
            .env("TMPDIR", self.scratch.path())
            .current_dir(self.directory.as_deref().unwrap_or(self.scratch.path()))
            .env_remove("PWD")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        let mut child = command.spawn().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => Error::Missing,
            _ => error.into(),
        })?;
        let stdout = child.stdout.take().expect("it is piped");
        let mut stderr = child.stderr.take().expect("it is piped");
        let mut errors = Vec::new();
        let read_errors = async { Ok(stderr.read_to_end(&mut errors).await?) };
        let finish = async {
            let (output, _) = tokio::try_join!(read_output(stdout), read_errors)?;
            Ok::<_, Error>((output, child.wait().await?))
        };
        // restic would retry a failed request for a quarter of an hour, and the storage has retried it already.
        let (output, status) = tokio::select! {
            finished = finish => finished?,
            cause = self.endpoint.failure() => return Err(Error::Storage(cause)),
        };
        let errors =
            String::from_utf8_lossy(&errors).replace(self.endpoint.url(), "the repository");
        match status.code() {
            Some(0) => Ok(output),
            _ if errors.contains("wrong password") => Err(Error::WrongPassword),
            _ if errors.contains("repository is already locked") => Err(Error::Locked),
            Some(INCOMPLETE) if self.have_all_vanished(&errors) => Err(Error::Vanished),
            Some(INCOMPLETE) => Err(Error::Incomplete(last_words(&errors))),
            _ if errors.trim().is_empty() => Err(Error::Failed(status.to_string())),
            _ => Err(Error::Failed(last_words(&errors))),
        }
    }

    /// Whether all errors of `backup --json` are about files that are gone. restic 0.14 gives no text for most.
    fn have_all_vanished(&self, errors: &str) -> bool {
        let directory = self.directory.as_deref().unwrap_or(self.scratch.path());
        let lines = errors
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let mut errors = lines.filter(|it| it["message_type"] == "error").peekable();
        let has_vanished = |it: Value| {
            let found = directory
                .join(it["item"].as_str().unwrap_or_default())
                .symlink_metadata();
            it["error"].to_string().contains("no such file")
                || found.is_err_and(|it| it.kind() == io::ErrorKind::NotFound)
        };
        errors.peek().is_some() && errors.all(has_vanished)
    }
}

/// Collects the output without the status lines of `backup --json`, which only have to advance.
async fn read_output(stdout: tokio::process::ChildStdout) -> Result<String, Error> {
    let mut lines = BufReader::new(stdout).split(b'\n');
    let mut output = String::new();
    let mut position = Value::Null;
    let mut advanced = tokio::time::Instant::now();
    while let Some(line) = lines.next_segment().await? {
        let status: Value = serde_json::from_slice(&line).unwrap_or_default();
        if status["message_type"] != "status" {
            output.extend([&*String::from_utf8_lossy(&line), "\n"]);
            continue;
        }
        let reached = serde_json::json!([
            status["bytes_done"],
            status["files_done"],
            status["total_files"]
        ]);
        if std::mem::replace(&mut position, reached) != position {
            advanced = tokio::time::Instant::now();
        } else if advanced.elapsed() > STALL_TIMEOUT {
            return Err(Error::Stalled);
        }
    }
    Ok(output)
}

/// The end of restic's errors, on one line and without a stack trace.
fn last_words(errors: &str) -> String {
    let is_trace = |line: &&str| {
        line.starts_with(['\t']) || line.starts_with("github.com/") || !line.contains(' ')
    };
    let text = Vec::from_iter(errors.lines().filter(|it| !is_trace(it)).map(str::trim)).join("; ");
    let excess = text.chars().count().saturating_sub(MESSAGE_CHARS_MAX);
    text.chars().skip(excess).collect()
}
