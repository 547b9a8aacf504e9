//! A Kubernetes control plane for tests: the API server and its store, started by `pintle up --no-node`.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::command::{end, line, tail};
use crate::{Error, binary, eventually};

/// How long it may take on a busy machine.
const LIMIT: Duration = Duration::from_secs(60);

/// A running control plane. It ends when it is dropped, and leaves nothing. It takes the usual ports, so that there is one
/// for each network: see [`crate::netns`].
pub struct Kubernetes {
    child: Child,
    folder: tempfile::TempDir,
}

impl Drop for Kubernetes {
    fn drop(&mut self) {
        end(&mut self.child);
    }
}

impl Kubernetes {
    /// Starts it, and waits until it serves.
    ///
    /// # Errors
    /// [`Error::NoBinary`] if `pintle` is not built; [`Error::NotReady`] with the end of its log.
    pub fn start() -> Result<Self, Error> {
        let folder = tempfile::tempdir().map_err(Error::io("make", "a folder"))?;
        let log = folder.path().join("log");
        let file = File::create(&log).map_err(Error::io("make", log.display().to_string()))?;
        let mut command = Command::new(binary("pintle")?);
        command
            .args(["up", "--no-node", "--data-dir"])
            .arg(folder.path())
            // The tests write the status of Services and bind volumes themselves.
            .arg("--disable=gateway-api,ingress,load-balancer,local-storage")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(file);
        let line = line(&command);
        let child = command.spawn().map_err(Error::io("start", &line))?;
        let server = Self { child, folder };
        // It is written last, and in one piece, but not made in the same moment.
        let written = || fs::metadata(server.kubeconfig()).is_ok_and(|file| file.len() > 0);
        if eventually(LIMIT, written) {
            return Ok(server);
        }
        Err(Error::NotReady {
            command: line,
            limit: LIMIT,
            log: tail(&log, 20),
        })
    }

    /// The file by which its administrator finds it.
    #[must_use]
    pub fn kubeconfig(&self) -> PathBuf {
        self.folder.path().join("admin.kubeconfig")
    }
}
