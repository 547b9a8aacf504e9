//! A Kubernetes control plane for tests: the API server and its store, started by `pintle up --no-node`.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::command::{end, line, tail};
use crate::{Error, binary, eventually};

/// A timeout that allows for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(180);

/// A running control plane, which is stopped and removed on drop. It uses the default ports, so each network namespace
/// can have only one: see [`crate::netns`].
pub struct Kubernetes {
    child: Child,
    dir: tempfile::TempDir,
}

impl Drop for Kubernetes {
    fn drop(&mut self) {
        end(&mut self.child);
    }
}

impl Kubernetes {
    /// Starts the control plane and waits until it is ready.
    ///
    /// # Errors
    /// [`Error::NoBinary`] if `pintle` is not built; [`Error::NotReady`] with the end of its log.
    pub fn start() -> Result<Self, Error> {
        let dir = tempfile::tempdir().map_err(Error::io("make", "a directory"))?;
        let log = dir.path().join("log");
        let file = File::create(&log).map_err(Error::io("make", log.display().to_string()))?;
        let mut command = Command::new(binary("pintle")?);
        command
            .args(["up", "--no-node", "--data-dir"])
            .arg(dir.path())
            // The tests write the status of Services and bind volumes themselves.
            .arg("--disable=gateway-api,ingress,load-balancer,local-storage")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(file);
        let line = line(&command);
        let child = command.spawn().map_err(Error::io("start", &line))?;
        let server = Self { child, dir };
        // The kubeconfig is written last, in one write, but is briefly empty after its creation.
        let written = || fs::metadata(server.kubeconfig()).is_ok_and(|file| file.len() > 0);
        if eventually(TIMEOUT, written) {
            return Ok(server);
        }
        Err(Error::NotReady {
            command: line,
            limit: TIMEOUT,
            log: tail(&log, 20),
        })
    }

    /// The path of the admin kubeconfig.
    #[must_use]
    pub fn kubeconfig(&self) -> PathBuf {
        self.dir.path().join("admin.kubeconfig")
    }
}
