//! The state directory.
//!
//! ```text
//! <name>/cluster.json              the [`Spec`]
//! <name>/relay.{log,pid}
//! <name>/images/<n>                loaded archives
//! <name>/nodes/<node>/init.{log,pid}
//! <name>/nodes/<node>/{lib,log}    the node's /var/lib and /var/log; lib/pintle is its data directory
//! ```

mod format;
mod ips;
mod mount;
mod size;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, TryLockError};
use std::hash::Hasher as _;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::{fmt, io};

use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};

pub(crate) use self::mount::{Mount, Propagation};
pub(crate) use self::size::Size;
use super::addresses::{Published, Subnet};
use super::network::IpFamily;
use super::owner::Owner;
use super::process::Process;
use super::service;

pub(crate) const DEFAULT_DIR: &str = "/var/lib/pintle-clusters";
const SPEC: &str = "cluster.json";
const MAX_NAME_LENGTH: usize = 40;
/// A larger store gains nothing, and each server beyond the first is a learner at first.
pub(crate) const MAX_SERVERS: u8 = 9;

/// The name of a cluster: a DNS label.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name(String);

#[derive(Debug, thiserror::Error)]
#[error(
    "use up to {MAX_NAME_LENGTH} lower-case letters, digits and `-`, with no `-` at either end"
)]
pub(crate) struct InvalidName;

/// All that is needed to start a cluster.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Spec {
    /// False until `create` or `clone` has succeeded.
    pub(crate) is_complete: bool,
    pub(crate) subnet: Subnet,
    #[serde(default)]
    pub(crate) ip_family: IpFamily,
    #[serde(default)]
    pub(crate) has_wireguard: bool,
    /// The API's port on 127.0.0.1.
    pub(crate) api_port: u16,
    pub(crate) published: Vec<Published>,
    /// Never without a server.
    pub(crate) nodes: Vec<Node>,
    /// The user's flags for `up` and `join`.
    pub(crate) arguments: Vec<String>,
    /// What relative paths in those flags refer to.
    pub(crate) working_dir: PathBuf,
    /// The variables that nodes get from the user.
    pub(crate) environment: BTreeMap<String, String>,
    /// In the order of loading.
    pub(crate) images: Vec<Archive>,
    pub(crate) has_context: bool,
    /// Whether what a node writes stays out of the host's directories.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) has_private_files: bool,
    /// The paths in home directories that nodes with private files see, because pods had data there before those were
    /// hidden. It is `None` until [`super::private_files`] has searched for them, as in a record of 0.1.3.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) kept_paths: Option<Vec<PathBuf>>,
    /// Whether the host has a route to the Services, and their names.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) routes_services: bool,
    /// The mounts that every node has.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) mounts: Vec<Mount>,
    /// The URLs to try first, by registry. `*` stands for all other registries.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) mirrors: BTreeMap<String, Vec<String>>,
    /// The API's address on the host, if that is not 127.0.0.1.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) api_address: Option<IpAddr>,
    /// Missing in a record that an earlier release has written.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) owner: Option<Owner>,
    /// The port of the cluster's own registry on 127.0.0.1.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) registry_port: Option<u16>,
    /// The size of a new node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) node_size: Size,
    /// The own flags of a new node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) node_arguments: Vec<String>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Node {
    pub(crate) name: String,
    pub(crate) is_server: bool,
    pub(crate) address: Ipv4Addr,
    /// Whether the user has stopped it, so that it stays down at boot.
    pub(crate) is_stopped: bool,
    pub(crate) is_disconnected: bool,
    /// The number of the last archive that it has imported.
    pub(crate) imported: u64,
    /// Its mounts besides the cluster's.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) mounts: Vec<Mount>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) size: Size,
    /// Its flags for `up` or `join` besides the cluster's.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) arguments: Vec<String>,
}

/// An image archive that every node imports.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Archive {
    pub(crate) number: u64,
    /// The value of `--name`.
    pub(crate) name: Option<String>,
    /// The images in it.
    pub(crate) references: Vec<String>,
}

/// The directory of all clusters.
pub(crate) struct StateDir(PathBuf);

/// A cluster's directory. What it has in the kernel can be found and removed without its [`Spec`].
#[derive(Clone)]
pub(crate) struct Home {
    pub(crate) name: Name,
    pub(crate) path: PathBuf,
    /// Eight hexadecimal digits in the names of its link, table and cgroup. It may change with a reboot.
    pub(crate) id: String,
}

pub(crate) struct Cluster {
    pub(crate) home: Home,
    pub(crate) spec: Spec,
    /// Held by a command that changes the cluster.
    _lock: Option<File>,
}

impl StateDir {
    pub(crate) fn new(path: &Path) -> anyhow::Result<Self> {
        let path = path.canonicalize().or_else(|_| std::path::absolute(path));
        Ok(Self(path.context("failed to resolve --state-dir")?))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// The names of the clusters, sorted.
    pub(crate) fn names(&self) -> anyhow::Result<Vec<Name>> {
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
    pub(crate) fn find(&self, name: &Name) -> Option<Home> {
        let path = self.0.join(&name.0);
        path.join(SPEC)
            .exists()
            .then(|| Home::at(name, path).ok())?
    }

    pub(crate) fn home(&self, name: &Name) -> anyhow::Result<Home> {
        let missing = || format!("there is no cluster {name}: see `pintle cluster list`");
        self.find(name).with_context(missing)
    }

    /// Reads a cluster, for a command that does not change it.
    pub(crate) fn read(&self, name: &Name) -> anyhow::Result<Cluster> {
        let home = self.home(name)?;
        let (spec, _lock) = (home.spec()?, None);
        Ok(Cluster { home, spec, _lock })
    }

    /// Reads a complete cluster, after the commands that are changing it.
    pub(crate) fn lock(&self, name: &Name) -> anyhow::Result<Cluster> {
        let (home, lock) = self.lock_home(name)?;
        let (spec, _lock) = (home.spec()?, Some(lock));
        ensure!(
            spec.is_complete,
            "the creation or deletion of {name} was interrupted: run `pintle cluster delete {name}`"
        );
        Ok(Cluster { home, spec, _lock })
    }

    /// Locks a cluster whose [`Spec`] may be damaged.
    pub(crate) fn lock_home(&self, name: &Name) -> anyhow::Result<(Home, File)> {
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
    pub(crate) fn add(&self, name: &Name, spec: Spec) -> anyhow::Result<Cluster> {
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

    pub(crate) fn state_dir(&self) -> &Path {
        osutil::fs::parent(&self.path)
    }

    pub(crate) fn spec(&self) -> anyhow::Result<Spec> {
        let (path, name) = (self.path.join(SPEC), &self.name);
        let bytes =
            fs::read(&path).with_context(|| format!("failed to read {}", path.display()))?;
        let damaged = || {
            let path = path.display();
            format!("{path} is damaged; repair it, or run `pintle cluster delete {name}`")
        };
        let spec = match format::decode(&bytes) {
            Err(error @ format::Error::Newer(_)) => {
                bail!("failed to read {}: {error}", path.display())
            }
            decoded => decoded.with_context(damaged)?,
        };
        ensure!(spec.nodes.iter().any(|it| it.is_server), damaged());
        Ok(spec)
    }

    pub(crate) fn save(&self, spec: &Spec) -> anyhow::Result<()> {
        let path = self.path.join(SPEC);
        osutil::fs::write_private(&path, &format::encode(spec)?)
            .with_context(|| format!("failed to write {}", path.display()))
    }

    /// As [`Self::save`], for a change that adds next to nothing. On a full disk it overwrites the file's own blocks, with
    /// the room that its indentation leaves.
    pub(crate) fn save_without_space(&self, spec: &Spec) -> anyhow::Result<()> {
        let Err(error) = self.save(spec) else {
            return Ok(());
        };
        let record: serde_json::Value = serde_json::from_slice(&format::encode(spec)?)?;
        let mut bytes = serde_json::to_vec(&record)?;
        let mut overwrite = || {
            let file = File::options().write(true).open(self.path.join(SPEC))?;
            let length = usize::try_from(file.metadata()?.len())?;
            ensure!(bytes.len() <= length, "the record has grown");
            bytes.resize(length, b' ');
            file.write_all_at(&bytes, 0)?;
            Ok(file.sync_data()?)
        };
        overwrite().map_err(|_| error)
    }

    /// Whether a command is changing the cluster.
    pub(crate) fn is_locked(&self) -> bool {
        File::open(&self.path).is_ok_and(|file| file.try_lock_shared().is_err())
    }

    pub(crate) fn relay(&self) -> Option<Process> {
        Process::running(&self.path.join("relay.pid"))
    }

    pub(crate) fn images_dir(&self) -> PathBuf {
        self.path.join("images")
    }

    pub(crate) fn node_dir(&self, node: &Node) -> PathBuf {
        self.path.join("nodes").join(&node.name)
    }

    /// A node's data directory, as the host sees it.
    pub(crate) fn data_dir(&self, node: &Node) -> PathBuf {
        self.node_dir(node).join("lib/pintle")
    }

    /// Process 1 of a node, if that runs.
    pub(crate) fn init(&self, node: &Node) -> Option<Process> {
        Process::running(&self.node_dir(node).join("init.pid"))
    }

    /// Removes the directory, and the spec last, so that a removal can be repeated.
    pub(crate) fn remove(&self) -> io::Result<()> {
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
    pub(crate) fn save(&self) -> anyhow::Result<()> {
        self.home.save(&self.spec)
    }

    pub(crate) fn servers(&self) -> impl Iterator<Item = &Node> {
        self.spec.nodes.iter().filter(|it| it.is_server)
    }

    pub(crate) fn first_server(&self) -> &Node {
        self.servers().next().expect("a spec has a server")
    }

    /// The servers that run and are connected, unless Pintle was stopped in their shell.
    pub(crate) fn reachable_servers(&self) -> impl Iterator<Item = &Node> {
        self.connected_servers().filter(|server| {
            let state = self.home.init(server).and_then(|it| service::state(&it));
            state != Some(service::State::Stopped)
        })
    }

    /// The server to send requests to: the first reachable one, or else the first.
    pub(crate) fn serving(&self) -> &Node {
        let first = self.reachable_servers().next();
        first.unwrap_or(self.first_server())
    }

    fn connected_servers(&self) -> impl Iterator<Item = &Node> {
        let servers = self.servers().filter(|it| !it.is_disconnected);
        servers.filter(|it| self.home.init(it).is_some())
    }

    pub(crate) fn has_quorum(&self) -> bool {
        self.reachable_servers().count() * 2 > self.servers().count()
    }

    pub(crate) fn node(&self, name: &str) -> anyhow::Result<&Node> {
        let found = self.spec.nodes.iter().find(|it| it.name == name);
        found.with_context(|| {
            let names = Vec::from_iter(self.spec.nodes.iter().map(|it| &*it.name)).join(", ");
            format!("{} has no node {name}; it has {names}", self.home.name)
        })
    }

    /// The node of that name, or else the first server that runs, or else the first server.
    pub(crate) fn node_or_first(&self, name: Option<&str>) -> anyhow::Result<&Node> {
        let first = self.connected_servers().next();
        name.map_or(Ok(first.unwrap_or(self.first_server())), |it| self.node(it))
    }

    /// Changes the record of a node.
    pub(crate) fn update(
        &mut self,
        name: &str,
        change: impl FnOnce(&mut Node),
    ) -> anyhow::Result<()> {
        if let Some(node) = self.spec.nodes.iter_mut().find(|it| it.name == name) {
            change(node);
        }
        self.save()
    }

    pub(crate) fn check_running(&self) -> anyhow::Result<()> {
        let name = &self.home.name;
        ensure!(
            self.home.relay().is_some(),
            "{name} is not running: run `pintle cluster start {name}`"
        );
        Ok(())
    }
}

impl Spec {
    /// An incomplete cluster without nodes.
    pub(crate) fn new(subnet: Subnet, api_port: u16) -> Self {
        Self {
            is_complete: false,
            subnet,
            ip_family: IpFamily::default(),
            has_wireguard: false,
            api_port,
            published: Vec::new(),
            nodes: Vec::new(),
            arguments: Vec::new(),
            working_dir: PathBuf::from("/"),
            environment: BTreeMap::new(),
            owner: None,
            registry_port: None,
            images: Vec::new(),
            has_context: false,
            has_private_files: false,
            kept_paths: None,
            routes_services: false,
            mounts: Vec::new(),
            mirrors: BTreeMap::new(),
            api_address: None,
            node_size: Size::default(),
            node_arguments: Vec::new(),
        }
    }

    /// Where the API listens on the host.
    pub(crate) fn api_listen(&self) -> SocketAddr {
        let address = self.api_address.unwrap_or(Ipv4Addr::LOCALHOST.into());
        SocketAddr::new(address, self.api_port)
    }

    /// The cluster's mounts, and then the node's own.
    pub(crate) fn mounts_of<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = &'a Mount> {
        self.mounts.iter().chain(&node.mounts)
    }

    /// The flags for a node's `up` or `join` that follow from the user's choices.
    pub(crate) fn arguments_of(&self, node: &Node) -> Vec<String> {
        [&node.size.arguments()[..], &self.arguments, &node.arguments].concat()
    }

    /// Checks each node's size and mounts.
    pub(crate) fn check_nodes(&self) -> anyhow::Result<()> {
        for node in &self.nodes {
            node.size.check(node.is_server)?;
            let mut paths = BTreeSet::new();
            for path in self.mounts_of(node).map(|it| &it.node_path) {
                ensure!(
                    paths.insert(path),
                    "{} would mount {} twice",
                    node.name,
                    path.display()
                );
            }
        }
        Ok(())
    }

    /// Whether every release can read its record.
    pub(crate) fn is_version_1(&self) -> bool {
        serde_json::to_value(self).is_ok_and(|record| format::is_version_1(&record))
    }

    /// Whether the user has stopped all nodes.
    pub(crate) fn is_stopped(&self) -> bool {
        self.nodes.iter().all(|it| it.is_stopped)
    }

    /// Adds a node with the next number and the first free address.
    pub(crate) fn add_node(&mut self, is_server: bool) -> anyhow::Result<Node> {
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
            mounts: Vec::new(),
            size: self.node_size,
            arguments: self.node_arguments.clone(),
        };
        self.nodes.push(node.clone());
        Ok(node)
    }
}

impl Name {
    pub(crate) fn as_str(&self) -> &str {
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

/// Fields with their default are not written, so that a cluster without them has a record of version 1.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
