//! Our server started through another program, such as strace or prlimit, that becomes the server.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use harness::{DEADLINE, eventually};
use serde_json::Value;

use crate::start;

/// Killed when dropped.
pub(crate) struct Wrapped {
    child: Child,
    log: PathBuf,
    /// `127.0.0.1:<port>` for clients.
    pub(crate) endpoint: String,
}

impl Wrapped {
    /// Appends the server's command line to `wrapper`, and waits until it serves.
    pub(crate) fn start(wrapper: &mut Command, data: &Path, log: &Path, flags: &[String]) -> Self {
        wrapper.arg(harness::binary("etcd").unwrap());
        wrapper.args(start::flags(data)).args(flags);
        let mut server = Self {
            child: wrapper.stderr(File::create(log).unwrap()).spawn().unwrap(),
            log: log.to_owned(),
            endpoint: String::new(),
        };
        let line = server.await_line("serving client traffic");
        server.endpoint = line["address"].as_str().unwrap().to_owned();
        server
    }

    /// Waits for the first line of the log that contains `text`.
    pub(crate) fn await_line(&self, text: &str) -> Value {
        let log = || fs::read_to_string(&self.log).unwrap();
        let find = || {
            let log = log();
            serde_json::from_str(log.lines().find(|line| line.contains(text))?).ok()
        };
        assert!(
            eventually(DEADLINE, || find().is_some()),
            "no {text:?} in {}",
            log()
        );
        find().unwrap()
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Wrapped {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
