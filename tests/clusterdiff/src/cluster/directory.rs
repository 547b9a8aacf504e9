//! A cluster's directory, whose owner also removes the cluster's cgroups.

use std::fs;
use std::path::Path;
use std::time::Duration;

use tempfile::TempDir;

use super::NODE_DATA;

/// The file that names the node's cgroup.
pub(super) const CGROUP_FILE: &str = "cgroup";

pub(crate) struct Directory(TempDir);

impl Directory {
    pub(crate) fn new() -> anyhow::Result<Self> {
        Ok(Self(TempDir::with_prefix("clusterdiff-")?))
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn copy_logs(&self, target: &Path) -> anyhow::Result<()> {
        let target = target.join(self.path().file_name().unwrap_or_default());
        fs::create_dir_all(&target)?;
        for entry in fs::read_dir(self.path())? {
            let entry = entry?;
            if entry.path().extension().is_some_and(|it| it == "log") {
                fs::copy(entry.path(), target.join(entry.file_name()))?;
            }
        }
        Ok(())
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let named = fs::read_to_string(self.path().join(CGROUP_FILE));
        let Some(name) = named
            .or_else(|_| pintle_cgroup(self.path()))
            .ok()
            .filter(|it| !it.is_empty())
        else {
            return;
        };
        let root = Path::new("/sys/fs/cgroup");
        let hierarchies = fs::read_dir(root)
            .into_iter()
            .flatten()
            .flatten()
            .map(|it| it.path());
        let cgroups: Vec<_> = hierarchies
            .chain([root.to_owned()])
            .map(|it| it.join(&name))
            .collect();
        // The processes of a killed PID namespace take a moment to exit.
        let _ = harness::eventually(Duration::from_secs(30), || {
            cgroups.iter().all(|it| remove_cgroup(it))
        });
    }
}

pub(super) fn pintle_cgroup(directory: &Path) -> std::io::Result<String> {
    let id = fs::read_to_string(directory.join(NODE_DATA).join("pintle.id"))?;
    Ok(format!("pintle-{}", id.trim()))
}

/// Returns whether it is gone.
fn remove_cgroup(path: &Path) -> bool {
    let Ok(entries) = fs::read_dir(path) else {
        return true;
    };
    entries.flatten().all(|it| remove_cgroup(&it.path())) && fs::remove_dir(path).is_ok()
}
