//! The state directory.
//!
//! ```text
//! <name>/cluster.json              the [`Spec`]
//! <name>/relay.{log,pid}
//! <name>/images/<n>                loaded archives
//! <name>/nodes/<node>/init.{log,pid}
//! <name>/nodes/<node>/{lib,log}    the node's /var/lib and /var/log; lib/pintle is its data directory
//! ```

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::hash::Hasher as _;
use std::net::Ipv4Addr;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::{fmt, io};

use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};

use super::addresses::{Published, Subnet};
use super::network::IpFamily;
use super::process::Process;

pub(super) const DEFAULT_DIR: &str = "/var/lib/pintle-clusters";
const SPEC: &str = "cluster.json";
const MAX_NAME_LENGTH: usize = 40;
/// A larger store gains nothing, and each server beyond the first is a learner at first.
pub(super) const MAX_SERVERS: u8 = 9;

/// The name of a cluster: a DNS label.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name(String);

#[derive(Debug, thiserror::Error)]
#[error(
    "use up to {MAX_NAME_LENGTH} lower-case letters, digits and `-`, with no `-` at either end"
)]
pub(super) struct InvalidName;

/// All that is needed to start a cluster.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Spec {
    /// False until `create` or `clone` has succeeded.
    pub(super) is_complete: bool,
    pub(super) subnet: Subnet,
    #[serde(default)]
    pub(super) ip_family: IpFamily,
    #[serde(default)]
    pub(super) has_wireguard: bool,
    /// The API's port on 127.0.0.1.
    pub(super) api_port: u16,
    pub(super) published: Vec<Published>,
    /// Never without a server.
    pub(super) nodes: Vec<Node>,
    /// The user's flags for `up` and `join`.
    pub(super) arguments: Vec<String>,
    /// What relative paths in those flags refer to.
    pub(super) working_dir: PathBuf,
    /// The variables that nodes get from the user.
    pub(super) environment: BTreeMap<String, String>,
    /// In the order of loading.
    pub(super) images: Vec<Archive>,
    pub(super) has_context: bool,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) is_server: bool,
    pub(super) address: Ipv4Addr,
    /// Whether the user has stopped it, so that it stays down at boot.
    pub(super) is_stopped: bool,
    pub(super) is_disconnected: bool,
    /// The number of the last archive that it has imported.
    pub(super) imported: u64,
}

/// An image archive that every node imports.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Archive {
    pub(super) number: u64,
    /// The value of `--name`.
    pub(super) name: Option<String>,
    /// The images in it.
    pub(super) references: Vec<String>,
}

/// The directory of all clusters.
pub(super) struct StateDir(PathBuf);

/// A cluster's directory. What it has in the kernel can be found and removed without its [`Spec`].
#[derive(Clone)]
pub(super) struct Home {
    pub(super) name: Name,
    pub(super) path: PathBuf,
    /// Eight hexadecimal digits in the names of its link, table and cgroup. It may change with a reboot.
    pub(super) id: String,
}

pub(super) struct Cluster {
    pub(super) home: Home,
    pub(super) spec: Spec,
    /// Held by a command that changes the cluster.
    _lock: Option<File>,
}

impl StateDir {
    pub(super) fn new(path: &Path) -> anyhow::Result<Self> {
        let path = path.canonicalize().or_else(|_| std::path::absolute(path));
        Ok(Self(path.context("failed to resolve --state-dir")?))
    }

    /// The names of the clusters, sorted.
    pub(super) fn names(&self) -> anyhow::Result<Vec<Name>> {
        let entries = match fs::read_dir(&self.0) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.with_context(|| format!("failed to read {}", self.0.display()))?,
        };
        let clusters = entries.flatten().filter(|it| it.path().join(SPEC).exists());
        let names = clusters.filter_map(|it| it.file_name().to_str()?.parse().ok());
        let mut names: Vec<Name> = names.collect();
        names.sort();
        Ok(names)
    }

    /// The directory of a cluster, if there is one of that name. Other directories are never touched.
    pub(super) fn find(&self, name: &Name) -> Option<Home> {
        let path = self.0.join(&name.0);
        path.join(SPEC)
            .exists()
            .then(|| Home::at(name, path).ok())?
    }

    pub(super) fn home(&self, name: &Name) -> anyhow::Result<Home> {
        let missing = || format!("there is no cluster {name}: see `pintle cluster list`");
        self.find(name).with_context(missing)
    }

    /// Reads a cluster, for a command that does not change it.
    pub(super) fn read(&self, name: &Name) -> anyhow::Result<Cluster> {
        let home = self.home(name)?;
        let (spec, _lock) = (home.spec()?, None);
        Ok(Cluster { home, spec, _lock })
    }

    /// Reads a complete cluster, after the commands that are changing it.
    pub(super) fn lock(&self, name: &Name) -> anyhow::Result<Cluster> {
        let (home, lock) = self.lock_home(name)?;
        let (spec, _lock) = (home.spec()?, Some(lock));
        ensure!(
            spec.is_complete,
            "the creation or deletion of {name} was interrupted: run `pintle cluster delete {name}`"
        );
        Ok(Cluster { home, spec, _lock })
    }

    /// Locks a cluster whose [`Spec`] may be damaged.
    pub(super) fn lock_home(&self, name: &Name) -> anyhow::Result<(Home, File)> {
        loop {
            let home = self.home(name)?;
            let file = File::open(&home.path)?;
            if let Err(TryLockError::WouldBlock) = file.try_lock() {
                super::note(&format!("Waiting for another command on {name}."));
            }
            file.lock().context("failed to lock the cluster")?;
            // The other command may have deleted it.
            if file.metadata()?.nlink() > 0 && self.home(name)?.id == home.id {
                return Ok((home, file));
            }
        }
    }

    /// Creates and locks the directory of a cluster.
    pub(super) fn add(&self, name: &Name, spec: Spec) -> anyhow::Result<Cluster> {
        let path = self.0.join(&name.0);
        let failed = || format!("failed to create {}", path.display());
        if fs::read_dir(&path).is_ok_and(|mut entries| entries.next().is_some()) {
            bail!("{} exists: choose another name", path.display());
        }
        osutil::fs::create_private_dir(&path).with_context(failed)?;
        let lock = File::open(&path).with_context(failed)?;
        lock.lock().with_context(failed)?;
        let cluster = Cluster {
            home: Home::at(name, path.clone()).with_context(failed)?,
            spec,
            _lock: Some(lock),
        };
        // The error to report is the first one.
        let undo = |_: &anyhow::Error| drop(cluster.home.remove());
        cluster.save().inspect_err(undo)?;
        Ok(cluster)
    }
}

impl Home {
    fn at(name: &Name, path: PathBuf) -> io::Result<Self> {
        let (metadata, mut hasher) = (fs::metadata(&path)?, siphasher::sip::SipHasher13::new());
        hasher.write_u64(metadata.dev());
        hasher.write_u64(metadata.ino());
        let (name, id) = (name.clone(), format!("{:08x}", hasher.finish() >> 32));
        Ok(Self { name, path, id })
    }

    pub(super) fn state_dir(&self) -> &Path {
        osutil::fs::parent(&self.path)
    }

    pub(super) fn spec(&self) -> anyhow::Result<Spec> {
        let (path, name) = (self.path.join(SPEC), &self.name);
        let bytes =
            fs::read(&path).with_context(|| format!("failed to read {}", path.display()))?;
        let damaged = || {
            let path = path.display();
            format!("{path} is damaged; repair it, or run `pintle cluster delete {name}`")
        };
        let spec: Spec = serde_json::from_slice(&bytes).with_context(damaged)?;
        ensure!(spec.nodes.iter().any(|it| it.is_server), damaged());
        Ok(spec)
    }

    pub(super) fn save(&self, spec: &Spec) -> anyhow::Result<()> {
        let path = self.path.join(SPEC);
        osutil::fs::write_private(&path, &serde_json::to_vec_pretty(spec)?)
            .with_context(|| format!("failed to write {}", path.display()))
    }

    /// Whether a command is changing the cluster.
    pub(super) fn is_locked(&self) -> bool {
        File::open(&self.path).is_ok_and(|file| file.try_lock_shared().is_err())
    }

    pub(super) fn relay(&self) -> Option<Process> {
        Process::running(&self.path.join("relay.pid"))
    }

    pub(super) fn images_dir(&self) -> PathBuf {
        self.path.join("images")
    }

    pub(super) fn node_dir(&self, node: &Node) -> PathBuf {
        self.path.join("nodes").join(&node.name)
    }

    /// A node's data directory, as the host sees it.
    pub(super) fn data_dir(&self, node: &Node) -> PathBuf {
        self.node_dir(node).join("lib/pintle")
    }

    /// Process 1 of a node, if that runs.
    pub(super) fn init(&self, node: &Node) -> Option<Process> {
        Process::running(&self.node_dir(node).join("init.pid"))
    }

    /// Removes the directory, and the spec last, so that a removal can be repeated.
    pub(super) fn remove(&self) -> io::Result<()> {
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            if entry.file_name() != SPEC {
                sys::fs::remove_tree(&entry.path())?;
            }
        }
        sys::fs::remove_tree(&self.path)?;
        osutil::fs::sync_name(&self.path)
    }
}

impl Cluster {
    pub(super) fn save(&self) -> anyhow::Result<()> {
        self.home.save(&self.spec)
    }

    pub(super) fn servers(&self) -> impl Iterator<Item = &Node> {
        self.spec.nodes.iter().filter(|it| it.is_server)
    }

    pub(super) fn first_server(&self) -> &Node {
        self.servers().next().expect("a spec has a server")
    }

    /// The servers that run and are connected.
    pub(super) fn reachable_servers(&self) -> impl Iterator<Item = &Node> {
        let servers = self.servers().filter(|it| !it.is_disconnected);
        servers.filter(|it| self.home.init(it).is_some())
    }

    pub(super) fn has_quorum(&self) -> bool {
        self.reachable_servers().count() * 2 > self.servers().count()
    }

    pub(super) fn node(&self, name: &str) -> anyhow::Result<&Node> {
        let found = self.spec.nodes.iter().find(|it| it.name == name);
        found.with_context(|| {
            let names = Vec::from_iter(self.spec.nodes.iter().map(|it| &*it.name)).join(", ");
            format!("{} has no node {name}; it has {names}", self.home.name)
        })
    }

    /// The node of that name, or else the first server that runs, or else the first server.
    pub(super) fn node_or_first(&self, name: Option<&str>) -> anyhow::Result<&Node> {
        let first = self.reachable_servers().next();
        name.map_or(Ok(first.unwrap_or(self.first_server())), |it| self.node(it))
    }

    /// Changes the record of a node.
    pub(super) fn update(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut Node),
    ) -> anyhow::Result<()> {
        if let Some(node) = self.spec.nodes.iter_mut().find(|it| it.name == name) {
            change(node);
        }
        self.save()
    }

    pub(super) fn check_running(&self) -> anyhow::Result<()> {
        let name = &self.home.name;
        ensure!(
            self.home.relay().is_some(),
            "{name} is not running: run `pintle cluster start {name}`"
        );
        Ok(())
    }
}

impl Spec {
    /// Adds a node with the next number and the first free address.
    pub(super) fn add_node(&mut self, is_server: bool) -> anyhow::Result<Node> {
        let prefix = if is_server { "server-" } else { "node-" };
        let numbers = self.nodes.iter();
        let numbers = numbers.filter_map(|it| it.name.strip_prefix(prefix)?.parse::<u32>().ok());
        let numbers: Vec<u32> = numbers.collect();
        ensure!(
            !is_server || numbers.len() < usize::from(MAX_SERVERS),
            "a local cluster has at most {MAX_SERVERS} servers"
        );
        let is_free = |address: &Ipv4Addr| self.nodes.iter().all(|it| it.address != *address);
        let address = self.subnet.node_addresses().find(is_free);
        let node = Node {
            name: format!("{prefix}{}", numbers.iter().max().unwrap_or(&0) + 1),
            is_server,
            address: address.with_context(|| format!("{} has no free address", self.subnet))?,
            is_stopped: false,
            is_disconnected: false,
            imported: 0,
        };
        self.nodes.push(node.clone());
        Ok(node)
    }
}

impl Name {
    pub(super) fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Name {
    type Err = InvalidName;

    fn from_str(text: &str) -> Result<Self, InvalidName> {
        let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
        let is_valid = (1..=MAX_NAME_LENGTH).contains(&text.len())
            && text.bytes().all(is_allowed)
            && text.trim_matches('-') == text;
        is_valid.then(|| Self(text.to_owned())).ok_or(InvalidName)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
