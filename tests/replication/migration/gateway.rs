//! An `etcd gateway` that a migration controls, and a relay that stops the migration at a chosen step.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;

use harness::{Process, free_port, wait_until};
use parking_lot::Mutex;
use tempfile::TempDir;

use super::fixture::spawn;
use crate::stores::{Store, etcdctl, succeeded};

const READY: &str = "ready to proxy client requests";

pub(super) struct Gateway {
    pub(super) process: Process,
    pub(super) address: String,
    pub(super) control: String,
    line: String,
    dir: TempDir,
}

impl Gateway {
    pub(super) fn start(store: &Store) -> Self {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("token"), "a secret of the tests\n").unwrap();
        let [address, control] = [(); 2].map(|()| format!("127.0.0.1:{}", free_port().unwrap()));
        let line = format!(
            "gateway start --endpoints={} --listen-addr={address} --migration-addr={control} \
             --migration-token-file={1}/token --migration-state-file={1}/state",
            store.urls,
            dir.path().display()
        );
        let mut process = spawn("etcd", &line, &dir.path().join("log"));
        process.wait_for_line(&[READY]);
        Self {
            process,
            address,
            control,
            line,
            dir,
        }
    }

    /// Kills and starts it, and returns the line that says whether it serves.
    pub(super) fn restart(&mut self) -> String {
        self.process.kill();
        self.process = spawn("etcd", &self.line, &self.path("log"));
        self.process.wait_for_line(&[READY, "failed to use"])
    }

    /// The flags of `migration run`.
    pub(super) fn flags(&self) -> String {
        format!(
            "--gateways={} --gateway-token-file={}",
            self.control,
            self.path("token").display()
        )
    }

    #[track_caller]
    pub(super) fn assert_leads_to(&self, store: &Store) {
        let before = store.revision();
        succeeded(etcdctl(&format!(
            "--endpoints={} {} --command-timeout=30s put via gateway",
            self.address, store.credentials
        )));
        assert_eq!(store.revision(), before + 1);
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }
}

/// Stands between migration and gateway.
#[derive(Clone, Default)]
pub(super) struct Relay(Arc<Mutex<Trap>>);

#[derive(Default)]
struct Trap {
    step: Option<&'static str>,
    /// The request of that step, and the connection to the gateway.
    caught: Option<(String, TcpStream)>,
}

impl Relay {
    /// Takes the place of the gateway's control address.
    pub(super) fn before(gateway: &mut Gateway) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let control = std::mem::replace(
            &mut gateway.control,
            listener.local_addr().unwrap().to_string(),
        );
        let relay = Self::default();
        let shared = relay.clone();
        thread::spawn(move || {
            for migration in listener.incoming().map_while(Result::ok) {
                let (relay, control) = (shared.clone(), control.clone());
                thread::spawn(move || relay.forward(&migration, TcpStream::connect(control)?));
            }
        });
        relay
    }

    /// Runs `begin`, and waits for the request of `step`, which it keeps from the gateway.
    pub(super) fn catch<T>(&self, step: &'static str, begin: impl FnOnce() -> T) -> T {
        *self.0.lock() = Trap {
            step: Some(step),
            caught: None,
        };
        let begun = begin();
        wait_until(|| self.0.lock().caught.is_some());
        begun
    }

    /// Passes the request on.
    pub(super) fn release(&self) {
        let (line, mut gateway) = self.0.lock().caught.take().unwrap();
        gateway.write_all(line.as_bytes()).unwrap();
    }

    fn forward(&self, migration: &TcpStream, mut gateway: TcpStream) -> io::Result<()> {
        let (mut from, mut to) = (gateway.try_clone()?, migration.try_clone()?);
        thread::spawn(move || {
            drop(io::copy(&mut from, &mut to));
            to.shutdown(Shutdown::Both)
        });
        for line in BufReader::new(migration).lines().map_while(Result::ok) {
            let line = line + "\n";
            let mut trap = self.0.lock();
            if trap
                .step
                .take_if(|step| line.contains(&format!("\"{step}\"")))
                .is_some()
            {
                trap.caught = Some((line, gateway.try_clone()?));
            } else {
                gateway.write_all(line.as_bytes())?;
            }
        }
        gateway.shutdown(Shutdown::Both)
    }
}
