//! `pintle down`: stops a running `pintle up` or `pintle join` and all pods of its node, which would otherwise keep
//! running.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::{Context, bail, ensure};

use crate::host::progress::warn;
use crate::operations::backup::departure;
use crate::running::local_node::graceful_stop::{Grace, GraceFlags};
use crate::running::local_node::lasting_data::Purge;
use crate::running::local_node::stop_order::StopOrder;
use crate::running::local_node::{claim, pods};
use crate::state::admin_kubeconfig::Access;
use crate::state::data_dir;
use crate::state::data_dir::lock::Lock;
use crate::state::data_dir::removal::{self, Deletion};
use crate::state::user_kubeconfig::UserKubeconfig;

/// The flags of `pintle down`.
#[derive(clap::Args)]
pub(crate) struct Down {
    /// Data directory of the `pintle up` or `pintle join` to stop
    #[arg(long, default_value = "pintle-data")]
    data_dir: PathBuf,
    /// Delete the cluster's data as well. Kept are snapshots, other files in the data directory, and volumes that have
    /// the reclaim policy Retain, are on a disk of their own, or belong to a cluster with a server elsewhere. A removed
    /// server loses its unencrypted scheduled snapshots
    #[arg(long)]
    purge: bool,
    /// With --purge, delete all local volumes of this machine
    #[arg(long, requires = "purge")]
    delete_volumes: bool,
    #[command(flatten)]
    grace: GraceFlags,
}

impl Down {
    /// Runs the command and reports on `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let shown = self.data_dir.display();
        let path = resolve(&self.data_dir).with_context(|| format!("failed to find {shown}"))?;
        let deletion = match self.delete_volumes {
            true => Deletion::All,
            false => Deletion::Reclaimable,
        };
        if !data_dir::exists(&path) {
            // The pods of a directory that has been deleted still have to be ended.
            let had_pods = pods::end_orphans(&path)?;
            if had_pods {
                writeln!(out, "ended all pods")?;
            }
            if self.purge && removal::has_kept_volumes(&path) {
                let kept = removal::purge_kept_volumes(&path, deletion, out)?;
                return self.report(&kept, out);
            }
            if had_pods {
                return Ok(());
            }
            data_dir::check_found(&self.data_dir)?;
            fs::metadata(&path).with_context(|| format!("failed to find {shown}"))?;
            bail!("{shown} is not a data directory of `pintle up`");
        }
        let other = self.missed_node(&path);
        let grace = self.grace(&path, deletion);
        let _lock = StopOrder::with_grace(&path, &grace).take_over(&path)?;
        if pods::end(&path, &grace)? && other.is_none() {
            writeln!(out, "ended all pods")?;
        }
        if self.purge {
            let access = Access::read(&path);
            departure::purge(&path, out)?;
            let kept = removal::purge(&path, deletion, out)?;
            self.report(&kept, out)?;
            if let Ok(access) = access {
                remove_contexts(&access, out)?;
            }
        }
        if let Some(other) = other {
            let down = data_dir::command("down", &other);
            let missed =
                format!("this machine's node is another cluster's, and goes on: {down} stops it");
            ensure!(self.purge, "./{shown} was not running; {missed}");
            writeln!(out, "{missed}")?;
        }
        Ok(())
    }

    fn grace(&self, path: &Path, deletion: Deletion) -> Grace {
        if self.grace.now {
            Grace::None
        } else if self.purge {
            Grace::Outlasting(Purge {
                data_dir: path.to_owned(),
                deleted_volumes: removal::volumes_to_delete(path, deletion),
            })
        } else {
            Grace::All
        }
    }

    /// The directory of this machine's node, if `path` is only the default, is stopped, and hides that directory.
    fn missed_node(&self, path: &Path) -> Option<PathBuf> {
        if self.data_dir != Path::new(data_dir::DEFAULT) || Lock::holder(path).is_some() {
            return None;
        }
        let mut nodes = claim::holders().into_iter().map(|(_, record)| record);
        let other = nodes.find(|record| !record.is_of(path) && record.data_dir != path);
        other.map(|record| record.data_dir)
    }

    fn report(&self, kept: &[String], out: &mut dyn Write) -> anyhow::Result<()> {
        let shown = self.data_dir.display();
        match kept {
            [] => writeln!(out, "removed {shown}")?,
            kept => writeln!(
                out,
                "removed the cluster from {shown}; kept {}",
                kept.join(", ")
            )?,
        }
        Ok(())
    }
}

/// Removes the contexts that `pintle kubeconfig --merge` has added with this server's URL. The CA alone proves nothing:
/// other servers have it too, and so does the source of a restored snapshot.
fn remove_contexts(access: &Access, out: &mut dyn Write) -> io::Result<()> {
    let Ok(kubeconfig) = UserKubeconfig::locate() else {
        return Ok(());
    };
    for name in kubeconfig.merged_names_of(&access.ca, &access.server) {
        match kubeconfig.remove(&name) {
            Ok(()) => writeln!(out, "removed the kubectl context {name}")?,
            Err(error) => warn(&format!(
                "failed to remove the kubectl context {name}: {error}"
            )),
        }
    }
    Ok(())
}

/// The canonical form of a path whose end may not exist.
fn resolve(path: &Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    match (fs::canonicalize(&path), path.parent(), path.file_name()) {
        (Err(error), Some(parent), Some(name)) if error.kind() == io::ErrorKind::NotFound => {
            Ok(resolve(parent)?.join(name))
        }
        (resolved, ..) => resolved,
    }
}
