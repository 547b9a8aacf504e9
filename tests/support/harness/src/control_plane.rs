//! Kubernetes without a node: a whole control plane, or an API server alone. Tests bring their own clients.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::error::or_fail;
use crate::process::port_was_taken;
use crate::server::PORT_TRIES;
use crate::{DEADLINE, Error, Process, Server, binary, free_port};

/// What `pintle up` prints once it serves and has written its kubeconfig.
pub(crate) const READY: &str = "Kubernetes is ready at ";
/// What an API server logs in front of its address.
const SERVING: &str = "Serving securely on ";

/// A running `pintle up --no-node`. Dropping it kills the process and removes its directory.
#[derive(Debug)]
pub struct ControlPlane {
    process: Process,
    flags: Vec<String>,
    dir: TempDir,
}

impl ControlPlane {
    /// Starts one on free ports, and waits until it is ready.
    ///
    /// # Panics
    /// If it exits first.
    #[track_caller]
    pub fn start(flags: &[&str]) -> Self {
        or_fail(retry_taken_ports(|| {
            let api = format!("--api-port={}", free_port()?);
            let store = format!("--store-port={}", free_port()?);
            Self::try_start(&[&[api.as_str(), store.as_str()], flags].concat())
        }))
    }

    /// Kills the process if it runs, starts it on the same ports and data, and waits until it is ready.
    #[track_caller]
    pub fn restart(&mut self) {
        or_fail(retry_taken_ports(|| self.launch()));
    }

    /// The process, to signal or kill.
    pub fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// The log of all its runs.
    pub fn log(&self) -> String {
        self.process.log()
    }

    /// Where the API server listens: `127.0.0.1:port`.
    pub fn address(&self) -> String {
        let log = self.log();
        let url = log.lines().find_map(|line| line.split_once(READY));
        let (_, url) = url.expect("the control plane has been ready");
        url.trim_start_matches("https://").to_owned()
    }

    /// A directory for the test's files, in which `pintle` finds the data directory by default.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// The data directory.
    pub fn data_dir(&self) -> PathBuf {
        self.dir().join("pintle-data")
    }

    /// The path of the admin kubeconfig.
    pub fn kubeconfig(&self) -> PathBuf {
        self.data_dir().join("admin.kubeconfig")
    }

    /// Starts one on the default ports, unless `flags` name others.
    pub(crate) fn try_start(flags: &[&str]) -> Result<Self, Error> {
        let dir = tempfile::tempdir().map_err(Error::io("make", "a directory"))?;
        let mut plane = Self {
            process: Process::new(dir.path().join("up.log")),
            flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
            dir,
        };
        plane.launch()?;
        Ok(plane)
    }

    fn launch(&mut self) -> Result<(), Error> {
        let mut command = Command::new(binary("pintle")?);
        command.args(["up", "--no-node", "--data-dir"]);
        command.arg(self.data_dir()).args(&self.flags);
        self.process.launch(&mut command)?;
        self.process.await_log(DEADLINE, |log| log.contains(READY))
    }
}

/// A running `pintle kube-apiserver` on a free port. Dropping it kills the process.
#[derive(Debug)]
pub struct ApiServer {
    /// The process.
    pub process: Process,
    /// Where it listens: `127.0.0.1:port`.
    pub address: String,
    _store: Option<Server>,
}

impl ApiServer {
    /// Starts one on the store at the URLs `store`, with its log in `dir`, and waits until it listens.
    ///
    /// # Panics
    /// If it exits first.
    #[track_caller]
    pub fn start(
        store: &str,
        dir: &Path,
        flags: impl IntoIterator<Item = impl AsRef<OsStr>>,
    ) -> Self {
        let mut command = Command::new(or_fail(binary("pintle")));
        command
            .args([
                "kube-apiserver",
                "--bind-address=127.0.0.1",
                "--secure-port=0",
            ])
            .arg(format!("--etcd-servers={store}"))
            .args(flags);
        let mut process = Process::start(&mut command, dir.join("kube-apiserver.log"));
        let line = process.wait_for_line(&[SERVING]);
        let (_, address) = line.split_once(SERVING).expect("the line has that text");
        Self {
            process,
            address: address.to_owned(),
            _store: None,
        }
    }

    /// Starts one with its own store and a self-signed certificate. It allows the token `admin` everything.
    #[track_caller]
    pub fn standalone(dir: &Path, flags: &[&str]) -> Self {
        let store = or_fail(binary("etcd").and_then(|etcd| Server::start(etcd, &[])));
        let tokens = dir.join("tokens.csv");
        fs::write(&tokens, "admin,admin,1\n").expect("the test's directory is writable");
        let own = [
            "--authorization-mode=AlwaysAllow",
            "--allow-privileged",
            &format!("--token-auth-file={}", tokens.display()),
            &format!("--cert-dir={}", dir.display()),
        ];
        let server = Self::start(&store.client_url(), dir, own.iter().chain(flags));
        Self {
            _store: Some(store),
            ..server
        }
    }

    /// The URL for clients.
    pub fn url(&self) -> String {
        format!("https://{}", self.address)
    }
}

/// Repeats a start that found a port in use. The store's peer port follows its client port, and is not reserved.
fn retry_taken_ports<T>(mut start: impl FnMut() -> Result<T, Error>) -> Result<T, Error> {
    for _ in 1..PORT_TRIES {
        match start() {
            Err(Error::Exited { log, .. }) if port_was_taken(&log) => {}
            result => return result,
        }
    }
    start()
}
