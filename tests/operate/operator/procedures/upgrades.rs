//! Upgrades of one machine. The next release is the binary under test with one more byte.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use harness::netns;

use crate::operator::cluster::Cluster;

/// The first start of a debug build on a busy machine fits in.
const TIMEOUT: &str = "--timeout=100s";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::operator) enum Upgrade {
    /// A later step may roll it back.
    Unfinished,
    RolledBack,
    Finalized,
    /// The new binary exits at once.
    Crashing,
    /// From the binary in `PINTLE_RELEASED_BINARY`, and back, and forward again.
    FromRelease,
}

impl Upgrade {
    pub(super) const ALL: [Self; 5] = [
        Self::Unfinished,
        Self::RolledBack,
        Self::Finalized,
        Self::Crashing,
        Self::FromRelease,
    ];
}

impl Cluster {
    /// No pod restarts, and the machine ends up with the binary that it should have.
    pub(super) fn upgrade(&mut self, index: usize, upgrade: Upgrade) {
        if !self.offers("upgrade", "--rollback") {
            return;
        }
        let starts = self.starts();
        let [mut before, mut next] = self.releases();
        self.install(index, &before);
        let own = self.hosts[index].binary.clone();
        if size(&own) == size(&next) {
            (before, next) = (next, before);
        }
        let released = std::env::var_os("PINTLE_RELEASED_BINARY").map(PathBuf::from);
        if let Some(released) = released.filter(|_| upgrade == Upgrade::FromRelease) {
            // A finalized cluster refuses it, and so does a release that lacks one of the machine's flags.
            let back = format!("{} --force {TIMEOUT}", released.display());
            if self.hosts[index].upgrade(&next, &back).is_ok() {
                self.repair();
                self.replace_binary(index, &next, &next.to_string_lossy(), &next);
                self.replace_binary(index, &next, "--rollback", &released);
                self.repair();
            }
        }
        if upgrade == Upgrade::Crashing {
            let arguments = format!("{} {TIMEOUT}", self.crashing_release(&before).display());
            let error = self.hosts[index].upgrade(&own, &arguments).unwrap_err();
            assert!(error.contains("rolled back"), "{error}");
            self.check_runs(index, &before);
        } else {
            self.replace_binary(index, &next, &next.to_string_lossy(), &next);
        }
        match upgrade {
            Upgrade::RolledBack => self.replace_binary(index, &own, "--rollback", &before),
            Upgrade::Finalized => {
                self.hosts[index].succeed("upgrade --finalize");
                self.hosts[index].upgrade(&own, "--rollback").unwrap_err();
                self.check_runs(index, &next);
            }
            _ => {}
        }
        self.repair();
        assert_eq!(self.starts(), starts, "an upgrade has restarted a pod");
    }

    fn replace_binary(&mut self, index: usize, program: &Path, action: &str, expected: &Path) {
        self.hosts[index]
            .upgrade(program, &format!("{action} {TIMEOUT}"))
            .unwrap();
        self.check_runs(index, expected);
    }

    fn check_runs(&mut self, index: usize, expected: &Path) {
        let host = &mut self.hosts[index];
        assert!(
            host.is_running(),
            "an upgrade has stopped {}",
            host.machine.name
        );
        let pid = fs::read_to_string(host.machine.data_dir().join("pintle.lock")).unwrap();
        let sizes = [Path::new(&format!("/proc/{pid}/exe")), &host.binary].map(size);
        assert_eq!(
            sizes,
            [size(expected); 2],
            "it does not run {}",
            expected.display()
        );
    }

    /// Has a machine run a binary of its own, since an upgrade replaces the file.
    fn install(&mut self, index: usize, binary: &Path) {
        let host = &mut self.hosts[index];
        let own = host.machine.directory().join("pintle");
        if host.binary != own {
            fs::hard_link(binary, &own).unwrap();
            host.machine.program.clone_from(&own);
            host.binary = own;
            host.stop();
            self.repair();
        }
    }

    /// Two binaries that differ in size. They are stripped, since an upgrade copies and hashes them.
    fn releases(&self) -> [PathBuf; 2] {
        let [first, second] = ["first", "second"].map(|it| self.directory.join(it));
        if !second.exists() {
            let tested = harness::binary("pintle").unwrap();
            netns::script(&format!(
                "strip -o {first:?} {tested:?}; cp {first:?} {second:?}; echo >> {second:?}"
            ))
            .unwrap();
        }
        [first, second]
    }

    /// A program that has the version of `binary`, and does nothing else.
    fn crashing_release(&self, binary: &Path) -> PathBuf {
        let path = self.directory.join("crashing");
        fs::write(
            &path,
            format!("#!/bin/sh\n[ \"$1\" = --version ] && exec {binary:?} --version\n"),
        )
        .unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        path
    }

    fn starts(&self) -> Vec<u64> {
        self.apps.iter().map(|it| it.starts()).collect()
    }
}

fn size(path: &Path) -> u64 {
    fs::metadata(path).unwrap().len()
}
