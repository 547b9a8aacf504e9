//! The files below `pki/` that all servers of a cluster share. A server that joins gets them, and a snapshot holds them;
//! a server issues every other certificate itself.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};

/// The files that every cluster has.
const REQUIRED: &[&str] = &[
    "ca.crt",
    "ca.key",
    "etcd/ca.crt",
    "etcd/ca.key",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
    "sa.key",
];
/// The files whose absence stands for a default.
const OPTIONAL: &[&str] = &[
    "addons",
    "api-names",
    "cluster-cidr",
    "encryption.yaml",
    "rotation.json",
    "service-account-issuers",
    "service-cidr",
    "wireguard",
];

/// The content of the shared files, by their paths below `pki/`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct ClusterFiles(BTreeMap<String, String>);

impl ClusterFiles {
    /// The paths below `pki/` of all files that a cluster may have.
    pub(crate) fn names() -> impl Iterator<Item = &'static str> {
        REQUIRED.iter().chain(OPTIONAL).copied()
    }

    /// Reads the files from a server's data directory.
    pub(crate) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let mut files = BTreeMap::new();
        for name in Self::names() {
            let path = data_dir.join("pki").join(name);
            match fs::read_to_string(&path) {
                Err(error)
                    if error.kind() == io::ErrorKind::NotFound && OPTIONAL.contains(&name) => {}
                text => {
                    let text =
                        text.with_context(|| format!("failed to read {}", path.display()))?;
                    files.insert(name.to_owned(), text);
                }
            }
        }
        Ok(Self(files))
    }

    /// The content of one file, such as `ca.crt`.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// These files with one added or replaced.
    pub(crate) fn with(mut self, name: &str, text: String) -> Self {
        self.0.insert(name.to_owned(), text);
        self
    }

    /// The names and contents of all files.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, text)| (&**name, &**text))
    }

    /// Checks that files from elsewhere are complete, and that this version knows them all.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        if let Some(name) = REQUIRED.iter().find(|name| self.get(name).is_none()) {
            bail!("the cluster's files lack {name}");
        }
        let is_known = |name: &str| REQUIRED.contains(&name) || OPTIONAL.contains(&name);
        match self.0.keys().find(|name| !is_known(name)) {
            Some(name) => bail!("the cluster's file {name:?} is unknown to this version of Pintle"),
            None => Ok(()),
        }
    }

    /// Writes the files to a data directory, and removes the optional ones that the cluster does not have.
    pub(crate) fn write(&self, data_dir: &Path) -> anyhow::Result<()> {
        self.check()?;
        for &name in OPTIONAL.iter().chain(REQUIRED) {
            let path = data_dir.join("pki").join(name);
            let written = match self.get(name) {
                Some(text) => osutil::fs::create_private_dir(osutil::fs::parent(&path))
                    .and_then(|()| osutil::fs::write_private(&path, text.as_bytes())),
                None if path.exists() => fs::remove_file(&path),
                None => Ok(()),
            };
            written.with_context(|| format!("failed to write {}", path.display()))?;
        }
        Ok(())
    }
}

impl FromIterator<(String, String)> for ClusterFiles {
    fn from_iter<T: IntoIterator<Item = (String, String)>>(files: T) -> Self {
        Self(files.into_iter().collect())
    }
}
