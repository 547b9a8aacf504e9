//! A file or directory of the host in a node.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Both paths are absolute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Mount {
    pub(crate) host_path: PathBuf,
    pub(crate) node_path: PathBuf,
    pub(crate) is_read_only: bool,
    pub(crate) propagation: Propagation,
}

/// Which side sees the other's later mounts below the path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Propagation {
    #[default]
    None,
    HostToContainer,
    Bidirectional,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Invalid {
    #[error("expected HOST_PATH:NODE_PATH[:ro], such as ./src:/src")]
    Syntax,
    #[error("the path in the node must begin with /")]
    Relative,
    #[error("only a shell expands {0}: write the whole path, or a relative one")]
    Unexpanded(String),
    #[error("failed to resolve the host's path: {0}")]
    Unresolved(std::io::Error),
}

impl Mount {
    /// A writable mount. A relative `host_path` starts at the working directory.
    pub(crate) fn new(host_path: &str, node_path: &str) -> Result<Self, Invalid> {
        if !node_path.starts_with('/') {
            return Err(Invalid::Relative);
        }
        let is_for_shell = host_path.starts_with('~') || host_path.contains('$');
        if is_for_shell && !Path::new(host_path).exists() {
            return Err(Invalid::Unexpanded(host_path.to_owned()));
        }
        Ok(Self {
            host_path: std::path::absolute(host_path).map_err(Invalid::Unresolved)?,
            node_path: Path::new(node_path).components().collect(),
            is_read_only: false,
            propagation: Propagation::None,
        })
    }
}

impl FromStr for Mount {
    type Err = Invalid;

    fn from_str(text: &str) -> Result<Self, Invalid> {
        match text.split(':').collect::<Vec<_>>()[..] {
            [host, node] | [host, node, "rw"] => Self::new(host, node),
            [host, node, "ro"] => Ok(Self {
                is_read_only: true,
                ..Self::new(host, node)?
            }),
            _ => Err(Invalid::Syntax),
        }
    }
}

impl fmt::Display for Mount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mode = if self.is_read_only { ":ro" } else { "" };
        write!(
            f,
            "{}:{}{mode}",
            self.host_path.display(),
            self.node_path.display()
        )
    }
}
