//! The directories of the host that are empty in a node with private files: the home directories, and the state
//! directory with the keys of other clusters. The node sees only those files in them that it is told to use.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::env;
use std::path::{Component, Path, PathBuf};

use crate::local_cluster::node_flags;
use crate::local_cluster::node_links::SPECIAL;
use crate::local_cluster::state::{Cluster, Node, Spec};

/// Their paths have no symlinks.
pub(crate) struct Homes(BTreeSet<PathBuf>);

impl Homes {
    pub(crate) fn of(cluster: &Cluster) -> Self {
        let mut all = Vec::from(["/home", "/root"].map(Path::new));
        all.push(cluster.home.state_dir());
        all.extend(owners_variable(&cluster.spec, "HOME").map(Path::new));
        Self::among(&all)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &PathBuf> {
        self.0.iter()
    }

    /// Where a node finds a path that exists, if that is inside a home directory, but not a whole one. Symlinks are
    /// resolved only on the way there, since the node lacks those inside.
    pub(crate) fn locate(&self, path: &Path) -> Option<PathBuf> {
        let is_covered = |path: &Path| self.iter().any(|it| path.starts_with(it));
        let mut found = PathBuf::new();
        for component in path.components() {
            if component == Component::ParentDir {
                found.pop();
            } else {
                found.push(component);
            }
            if !is_covered(&found) {
                found = found.canonicalize().ok()?;
            }
        }
        let real = found.canonicalize().ok()?;
        let is_whole = self.iter().any(|it| it.starts_with(&real))
            || real.parent() == Some(Path::new("/home"));
        (is_covered(&found) && !is_whole).then_some(found)
    }

    /// The home directory of a system account may be one that no node can do without, such as `/`.
    fn among(paths: &[&Path]) -> Self {
        let is_needed = |path: &Path| {
            let mut needed = SPECIAL.iter().chain(&["/etc", "/usr/bin", "/usr/sbin"]);
            needed.any(|it| Path::new(it).starts_with(path) || path.starts_with(it))
        };
        let real = paths.iter().filter_map(|it| it.canonicalize().ok());
        Self(real.filter(|it| it.is_dir() && !is_needed(it)).collect())
    }
}

/// The paths that a node is told to use, by its flags, its variables and the cluster's record. They need not exist.
pub(super) fn used_paths(spec: &Spec, node: &Node) -> Vec<PathBuf> {
    let mut paths = node_flags::paths(spec, node);
    paths.extend(spec.kept_paths.iter().flatten().cloned());
    let own_path = env::var("PATH").unwrap_or_default();
    let certificates = ["SSL_CERT_DIR", "SSL_CERT_FILE"].map(|name| spec.environment.get(name));
    let lists = certificates.into_iter().chain([
        Some(&own_path),
        // A shell finds kubectl there.
        owners_variable(spec, "PATH"),
    ]);
    let listed = lists.flatten().flat_map(env::split_paths);
    paths.extend(listed.filter(|it| it.is_absolute()));
    paths
}

fn owners_variable<'a>(spec: &'a Spec, name: &str) -> Option<&'a String> {
    spec.owner.as_ref()?.variables.get(name)
}
