//! `pintle up --no-node` as a process that can be killed and started again.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;

use crate::wire::{Client, Identity};

/// Start attempts, in case another process takes one of the ports first.
const TRIES: usize = 5;

/// A running `pintle up --no-node`.
pub(crate) struct Up {
    child: Option<Child>,
    dir: tempfile::TempDir,
    ports: [u16; 2],
}

impl Drop for Up {
    fn drop(&mut self) {
        self.kill();
    }
}

impl Up {
    /// Starts it in an empty directory and waits until it is ready.
    pub(crate) fn start() -> Self {
        let mut up = Self {
            child: None,
            dir: tempfile::tempdir().unwrap(),
            ports: [0, 0],
        };
        for _ in 0..TRIES {
            // The store's peer port is its client port plus one.
            up.ports = [(); 2].map(|()| harness::free_port().unwrap());
            if up.launch() {
                return up;
            }
        }
        panic!("{}", up.log());
    }

    /// Starts it again, and waits until it is ready.
    pub(crate) fn restart(&mut self) {
        // A client that dials the killed server can briefly get that port as its own ephemeral port.
        let is_up = (0..TRIES).any(|_| self.launch());
        assert!(is_up, "{}", self.log());
    }

    /// Starts the process and returns whether it became ready.
    fn launch(&mut self) -> bool {
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.dir.path().join("log"))
            .unwrap();
        let mut child = Command::new(env!("CARGO_BIN_EXE_pintle"))
            .args(["up", "--no-node"])
            .arg(format!("--data-dir={}", self.data().display()))
            .arg(format!("--api-port={}", self.ports[0]))
            .arg(format!("--store-port={}", self.ports[1]))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn()
            .unwrap();
        let stdout = BufReader::new(child.stdout.take().unwrap());
        self.child = Some(child);
        let (sender, ready) = mpsc::channel();
        std::thread::spawn(move || {
            for line in stdout.lines().map_while(Result::ok) {
                // The receiver is dropped once the server is ready.
                let _ = sender.send(line);
            }
        });
        // The channel closes when the process exits.
        let is_ready = ready
            .recv_timeout(crate::LIMIT)
            .is_ok_and(|line| line.starts_with("Kubernetes is ready"));
        if !is_ready {
            self.kill();
        }
        is_ready
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub(crate) fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    fn data(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    /// What it has logged so far.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("log")).unwrap_or_default()
    }

    /// The path of the admin kubeconfig.
    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.data().join("admin.kubeconfig")
    }

    /// A cluster-admin client.
    pub(crate) fn admin(&self) -> Client {
        let read =
            |name: &str| std::fs::read_to_string(self.data().join("pki").join(name)).unwrap();
        let identity = Identity {
            cert: read("admin.crt"),
            key: read("admin.key"),
        };
        let address = format!("127.0.0.1:{}", self.ports[0]);
        Client::new(&address, &read("ca.crt"), Some(&identity))
    }
}
