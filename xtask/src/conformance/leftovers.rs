//! The directories and loop devices of upstream's tests of local PVs. No namespace holds them, so they would outlive a
//! failed or interrupted test.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use crate::run_quietly;

/// The test directories that existed before the run. Dropping it removes all others.
pub(super) struct Leftovers(BTreeSet<PathBuf>);

impl Leftovers {
    pub(super) fn track() -> Self {
        Self(directories())
    }
}

impl Drop for Leftovers {
    fn drop(&mut self) {
        for directory in directories().difference(&self.0) {
            let mut list = Command::new("losetup");
            list.args(["-n", "-O", "NAME", "-j"]);
            let devices = run_quietly(list.arg(directory.join("file"))).unwrap_or_default();
            for device in devices.split_whitespace() {
                drop(run_quietly(Command::new("losetup").args(["-d", device])));
            }
            drop(fs::remove_dir_all(directory));
        }
    }
}

fn directories() -> BTreeSet<PathBuf> {
    let entries = fs::read_dir("/tmp").into_iter().flatten().flatten();
    let is_test = |name: &str| name.starts_with("local-volume-test-");
    let entries = entries.filter(|it| it.file_name().to_str().is_some_and(is_test));
    entries.map(|it| it.path()).collect()
}
