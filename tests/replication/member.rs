//! A member process with flags chosen by the test.

use std::path::Path;
use std::process::Command;

use harness::{DEADLINE, Process, eventually};

use crate::command::capture;

/// A URL with a free port.
pub(crate) fn url() -> String {
    format!("http://127.0.0.1:{}", harness::free_port().unwrap())
}

/// `--initial-cluster` of these members.
pub(crate) fn cluster(names: &[&str], peers: &[String]) -> String {
    let pairs = names.iter().zip(peers);
    let pairs: Vec<String> = pairs.map(|(name, peer)| format!("{name}={peer}")).collect();
    pairs.join(",")
}

/// Restores a member's data with our etcdutl and the arguments `what`. Returns whether it succeeded, and its output.
pub(crate) fn restore(
    dir: &Path,
    name: &str,
    cluster: &str,
    peer: &str,
    what: &[&str],
) -> (bool, String) {
    let data = dir.join(name).display().to_string();
    let member_flags = [
        "--data-dir",
        &data,
        "--name",
        name,
        "--initial-cluster",
        cluster,
        "--initial-advertise-peer-urls",
        peer,
    ];
    let etcdutl = harness::binary("etcdutl").unwrap();
    capture(&etcdutl, &[what, &member_flags].concat())
}

/// A member process with explicit flags. It ends with this.
pub(crate) struct Member {
    pub(crate) process: Process,
    /// Its client address.
    pub(crate) client: String,
}

impl Member {
    /// Starts a member with its data in `dir`, reached by others at `peer`.
    pub(crate) fn start(dir: &Path, name: &str, peer: &str, flags: &[&str]) -> Self {
        let client = url();
        let log = dir.join(format!("{name}.log"));
        let mut command = Command::new(harness::binary("etcd").unwrap());
        command
            .args([
                format!("--name={name}"),
                format!("--data-dir={}", dir.join(name).display()),
                format!("--listen-client-urls={client}"),
                format!("--advertise-client-urls={client}"),
                format!("--listen-peer-urls={peer}"),
                format!("--initial-advertise-peer-urls={peer}"),
            ])
            .args(flags);
        let process = Process::start(&mut command, log);
        Self { process, client }
    }

    pub(crate) fn log(&self) -> String {
        self.process.log()
    }

    /// Waits until its log contains `text`.
    pub(crate) fn await_log(&self, text: &str) -> bool {
        eventually(DEADLINE, || self.log().contains(text))
    }
}
