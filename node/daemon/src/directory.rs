//! The directory of a node's daemons.
//!
//! ```text
//! <name>.<pid>.sock    where a process accepts servers
//! <name>.stderr        the final output of the latest process
//! root/                empty: the root directory of all
//! ```

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;
use std::time::Duration;

use rustix::process::Pid;
use tokio::net::UnixStream;

use crate::link::{self, Link};

/// How long killed processes may take to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Where the daemons of a node are found. Only its owner can enter it.
#[derive(Clone, Debug)]
pub struct Directory(pub PathBuf);

impl Directory {
    /// An empty directory that a daemon can make its root.
    #[must_use]
    pub fn root(&self) -> PathBuf {
        self.0.join("root")
    }

    /// Kills the processes of the daemon `name`, or of all, and waits until they have exited.
    pub async fn end(&self, name: Option<&str>) -> io::Result<()> {
        let ending = async {
            loop {
                let running = self.connect(name).await;
                if running.is_empty() {
                    return;
                }
                for (stream, pid) in running {
                    if pid.is_some() {
                        link::kill(pid);
                    } else if let Ok((mut link, ..)) = Link::adopt(stream, pid, |_| ()).await {
                        // It is in another PID namespace. If this fails, the timeout reports it.
                        let _ = link.drain().await;
                    }
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let ended = tokio::time::timeout(EXIT_TIMEOUT, ending).await;
        ended.map_err(|_| io::Error::other(format!("a daemon in {} runs on", self.0.display())))
    }

    /// Connects to the running processes, and removes the sockets of the others.
    pub(crate) async fn connect(&self, name: Option<&str>) -> Vec<(UnixStream, Option<Pid>)> {
        let mut running = Vec::new();
        for entry in fs::read_dir(&self.0).into_iter().flatten().flatten() {
            let file = entry.file_name();
            let socket = file.to_str().and_then(|it| it.strip_suffix(".sock"));
            let daemon = socket.and_then(|it| it.split('.').next());
            if daemon.is_none() || name.is_some_and(|name| daemon != Some(name)) {
                continue;
            }
            match UnixStream::connect(entry.path()).await {
                Ok(stream) => {
                    // The kernel reports the process that listens.
                    let pid = stream.peer_cred().ok().and_then(|it| it.pid());
                    running.push((stream, pid.and_then(Pid::from_raw)));
                }
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                    // A failed removal is retried at the next scan.
                    let _ = fs::remove_file(entry.path());
                }
                Err(error) => {
                    tracing::warn!(path = %entry.path().display(), %error, "failed to connect to a daemon");
                }
            }
        }
        running
    }

    /// Creates the directory, and the stderr of a new process.
    pub(crate) fn prepare(&self, name: &str) -> io::Result<File> {
        fs::create_dir_all(self.0.parent().unwrap_or(&self.0))?;
        let mut builder = DirBuilder::new();
        builder.recursive(true).mode(0o700).create(self.root())?;
        // A predecessor keeps its own.
        let _ = fs::remove_file(self.stderr(name));
        File::create(self.stderr(name))
    }

    pub(crate) fn stderr(&self, name: &str) -> PathBuf {
        self.0.join(format!("{name}.stderr"))
    }

    pub(crate) fn socket(&self, name: &str, pid: u32) -> PathBuf {
        self.0.join(format!("{name}.{pid}.sock"))
    }
}
