//! Removes the data directory of a first start that was refused. Left behind, it would hide the running cluster from the
//! commands in its directory.

use std::path::{Path, PathBuf};

use crate::running::local_node::identity::NodeId;
use crate::running::local_node::identity::record::Record;
use crate::running::local_node::storage;
use crate::state::data_dir::is_new_cluster;
use crate::state::data_dir::lifecycle::{Lifecycle, State};

/// The directories that a start is about to create, innermost first.
pub(super) struct NewDirectories(Vec<PathBuf>);

impl NewDirectories {
    pub(super) fn of(data_dir: &Path) -> Self {
        let missing = osutil::fs::missing_ancestors(data_dir);
        // `new/../old` is missing now, and then names a directory that has been there all along.
        if missing.iter().any(|path| path.file_name().is_none()) {
            return Self(Vec::new());
        }
        Self(missing.into_iter().map(Path::to_owned).collect())
    }

    /// Removes them, unless the start has come as far as keys, a store or a claim on the host. The caller has locked the
    /// data directory.
    pub(super) fn remove(self) -> anyhow::Result<()> {
        let Some((data_dir, parents)) = self.0.split_first() else {
            return Ok(());
        };
        let id = NodeId::recorded(data_dir)?;
        if !is_new_cluster(data_dir)
            || Lifecycle::read(data_dir)?.state() != State::New
            || id.is_some_and(|id| Record::read(id).is_some())
        {
            return Ok(());
        }
        storage::detach(data_dir)?;
        if let Some(id) = id {
            sys::fs::remove_tree(&id.state_dir())?;
        }
        sys::fs::remove_tree(data_dir)?;
        for parent in parents {
            // It stays if something else has been put in it.
            let _ = std::fs::remove_dir(parent);
        }
        Ok(())
    }
}
