//! `pintle up --no-node` as a process that can be killed and started again.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;

use crate::wire::{Client, Identity};

/// How often a start is tried when another process took one of the ports meanwhile.
const TRIES: usize = 5;

/// A running `pintle up --no-node`.
pub(crate) struct Up {
    child: Option<Child>,
    folder: tempfile::TempDir,
    ports: [u16; 2],
}

impl Drop for Up {
    fn drop(&mut self) {
        self.kill();
    }
}

impl Up {
    /// Starts it in an empty folder, and waits until it is ready.
    pub(crate) fn start() -> Self {
        let mut up = Self {
            child: None,
            folder: tempfile::tempdir().unwrap(),
            ports: [0, 0],
        };
        for _ in 0..TRIES {
            // The store's peers are spoken to on the port behind the store's.
            up.ports = [(); 2].map(|()| harness::free_port().unwrap());
            if up.launch() {
                return up;
            }
        }
        panic!("{}", up.log());
    }

    /// Starts it again, and waits until it is ready.
    pub(crate) fn restart(&mut self) {
        // Whoever dials the port of a killed server may be given that very port, and lets go of it at once.
        let is_up = (0..TRIES).any(|_| self.launch());
        assert!(is_up, "{}", self.log());
    }

    /// Whether it came up.
    fn launch(&mut self) -> bool {
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.folder.path().join("log"))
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
        let (told, ready) = mpsc::channel();
        std::thread::spawn(move || {
            for line in stdout.lines().map_while(Result::ok) {
                // Nobody listens any more once it is ready.
                let _ = told.send(line);
            }
        });
        // The sender goes when the process does.
        let is_ready = ready
            .recv_timeout(crate::LIMIT)
            .is_ok_and(|line| line.starts_with("Kubernetes is ready"));
        if !is_ready {
            self.kill();
        }
        is_ready
    }

    /// SIGKILL; waits until the process is gone.
    pub(crate) fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// What it has logged so far.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.folder.path().join("log")).unwrap_or_default()
    }

    /// The file by which clients find the server.
    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.data().join("admin.kubeconfig")
    }

    /// Who may everything.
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
