//! Finds and runs the host's programs.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncWriteExt as _;

/// Longer than a D-Bus call waits for a firewalld that is reloading.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Finds a program on `PATH` or in the system directories, which `PATH` lacks after a plain `su`.
pub(crate) fn find(name: &str) -> Option<PathBuf> {
    let mut path = std::env::var_os("PATH").unwrap_or_default();
    path.push(":/usr/sbin:/sbin:/usr/bin:/bin");
    // A relative entry would run whatever the working directory has, as root.
    which::which_in_global(name, Some(path))
        .ok()?
        .find(|it| it.is_absolute())
}

/// As [`find`], with an error that names the missing program.
pub(crate) fn require(name: &str) -> io::Result<PathBuf> {
    let missing = || io::Error::new(io::ErrorKind::NotFound, format!("{name} is not installed"));
    find(name).ok_or_else(missing)
}

/// Runs a program with `input` on stdin and returns its stdout. A failure carries its stderr.
pub(crate) async fn run(program: &Path, arguments: &[&str], input: &str) -> io::Result<String> {
    let running = async {
        let mut child = tokio::process::Command::new(program)
            .args(arguments)
            .env("LC_ALL", "C")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        if let Some(mut stdin) = child.stdin.take() {
            // A program that stops reading explains why on stderr.
            let _ = stdin.write_all(input.as_bytes()).await;
        }
        child.wait_with_output().await
    };
    let cause = match tokio::time::timeout(TIMEOUT, running).await {
        Ok(Ok(output)) if output.status.success() => {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        Ok(Ok(output)) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "timed out".to_owned(),
    };
    let command = format!("{} {}", program.display(), arguments.join(" "));
    Err(io::Error::other(format!("`{command}` failed: {cause}")))
}
