//! The node ID, which names everything that a node keeps outside its data directory: its state in `/run/pintle` and
//! its cgroups. It is random, and recorded in the data directory at the first start.

pub(crate) mod record;
#[cfg(test)]
mod tests;

use std::hash::Hasher as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};
use std::{fmt, fs, io};

use anyhow::Context;
use siphasher::sip::SipHasher13;

use super::container_runtime::ContainerRuntime;
use crate::state::data_dir::NODE_ID as NAME;
pub(super) use crate::state::data_dir::NODE_STATE_ROOT as STATE_ROOT;
use crate::state::settings::cluster_cidr::ClusterCidr;
use record::Record;

/// A node ID; 16 hexadecimal digits as text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NodeId(u64);

impl NodeId {
    /// The ID of the node in `data_dir`, a canonical path. There is none before a node has started there, nor in a
    /// copy of a directory whose original still holds the ID.
    pub(crate) fn find(data_dir: &Path) -> anyhow::Result<Option<Self>> {
        let id = match read(data_dir)? {
            None => ContainerRuntime::find(data_dir)?.map(|_| Self::legacy(data_dir)),
            Some(_) => Self::recorded(data_dir)?,
        };
        Ok(id.filter(|id| Record::read(*id).is_none_or(|claim| claim.is_of(data_dir))))
    }

    /// As [`NodeId::find`], but makes an ID if there is none, and records it.
    pub(crate) fn ensure(data_dir: &Path) -> anyhow::Result<Self> {
        let id = Self::find(data_dir)?.unwrap_or_else(|| Self(rand::random()));
        let recorded = read(data_dir)?.map(|text| Self::parse(&text));
        if recorded != Some(Some(id)) {
            let path = data_dir.join(NAME);
            if recorded == Some(None) {
                tracing::warn!(path = %path.display(), "failed to parse the node ID, writing it again");
            }
            osutil::fs::write_private(&path, format!("{id}\n").as_bytes())
                .with_context(|| format!("failed to write {}", path.display()))?;
        }
        Ok(id)
    }

    /// The ID that release 565fbf1, which recorded none, derived from the path: SipHash-1-3 with a zero key over the
    /// names in it, followed by a checksum of their lengths. The standard library does not promise to keep that hash.
    pub(crate) fn legacy(data_dir: &Path) -> Self {
        let (mut hasher, mut lengths) = (SipHasher13::new(), 0_usize);
        for component in data_dir.components() {
            if let Component::Normal(name) = component {
                hasher.write(name.as_bytes());
                lengths = lengths.wrapping_add(name.len()).rotate_right(2);
            }
        }
        hasher.write(&lengths.to_ne_bytes());
        Self(hasher.finish())
    }

    /// The nodes that have started on this machine since it booted and have not been taken down.
    pub(crate) fn all() -> Vec<Self> {
        let entries = fs::read_dir(STATE_ROOT).into_iter().flatten().flatten();
        let ids = entries.filter_map(|entry| Self::parse(entry.file_name().to_str()?));
        ids.collect()
    }

    /// The node's directory in `/run`.
    pub(crate) fn state_dir(self) -> PathBuf {
        Path::new(STATE_ROOT).join(self.to_string())
    }

    /// The socket of the embedded runtime.
    pub(crate) fn socket(self) -> PathBuf {
        self.state_dir().join("runtime.sock")
    }

    /// The settings of the embedded runtime, with the built-in bridge.
    pub(crate) fn runtime(self, data_dir: &Path) -> runtime::Settings {
        let mut settings =
            runtime::Settings::new(self.socket(), data_dir.join("runtime"), self.state_dir());
        let pods = ClusterCidr::read(data_dir).unwrap_or_default();
        settings.network.cluster_cidr = Some(pods.to_string());
        settings.network.cni_conf_dir = PathBuf::new();
        settings
    }

    /// Where changes to the host's firewall are recorded.
    pub(crate) fn firewall_dir(self) -> PathBuf {
        self.state_dir().join("firewall")
    }

    /// The cgroup that contains all pods of the node.
    pub(crate) fn cgroup_root(self) -> String {
        format!("/pintle-{self}")
    }

    /// The ID in the data directory's file. If that is damaged, it is the one under which the directory has run since
    /// boot; without such a run, nothing depends on the ID any more.
    pub(crate) fn recorded(data_dir: &Path) -> anyhow::Result<Option<Self>> {
        let is_own = |id: &Self| Record::read(*id).is_some_and(|claim| claim.is_of(data_dir));
        let claimed = || Self::all().into_iter().find(is_own);
        Ok(read(data_dir)?.and_then(|text| Self::parse(&text).or_else(claimed)))
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let id = Self(u64::from_str_radix(text, 16).ok()?);
        (id.to_string() == text).then_some(id)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The text of the data directory's file.
fn read(data_dir: &Path) -> anyhow::Result<Option<String>> {
    let path = data_dir.join(NAME);
    let bytes = match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        bytes => bytes.with_context(|| format!("failed to read {}", path.display()))?,
    };
    Ok(Some(String::from_utf8_lossy(&bytes).trim().to_owned()))
}
