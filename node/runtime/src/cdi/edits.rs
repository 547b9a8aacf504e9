//! The `containerEdits` of CDI specs: their validation, and their effect on a container's spec. In a conflict the later
//! edit wins, also over the pod, as in containerd.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde_json::Value;

use crate::plan::mounts::clean;
use crate::rootless::in_user_namespace;
use crate::spec::{Device, Hook, Mount, Propagation, Restrictions, Source, Spec, Variable};

/// The most variables, nodes, mounts, groups and hooks of one container, together.
const MAX_EDITS: usize = 4096;
const HOOK_NAMES: [&str; 6] = [
    "prestart",
    "createRuntime",
    Hook::CREATE_CONTAINER,
    "startContainer",
    "poststart",
    "poststop",
];

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("invalid or unsupported containerEdits: {0}")]
    Decode(#[from] serde_json::Error),
    #[error("invalid {0} {1:?}")]
    Invalid(&'static str, String),
    #[error("{0} {1:?} is not supported")]
    Unsupported(&'static str, String),
    #[error("failed to stat {0}: {1}")]
    Stat(String, #[source] io::Error),
    #[error("a container may have at most {MAX_EDITS} edits")]
    TooMany,
}

/// The validated edits of one container.
#[derive(Debug, Default)]
pub(crate) struct Edits {
    pub(crate) hooks: Vec<Hook>,
    pub(crate) mounts: Vec<Mount>,
    nodes: BTreeMap<String, Node>,
    environment: BTreeMap<String, String>,
    groups: Vec<u32>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct ContainerEdits {
    env: Vec<String>,
    device_nodes: Vec<Node>,
    mounts: Vec<MountEdit>,
    hooks: Vec<Hook>,
    additional_gids: Vec<u32>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Node {
    path: String,
    host_path: String,
    r#type: String,
    major: u32,
    minor: u32,
    file_mode: Option<u32>,
    permissions: String,
    uid: Option<u32>,
    gid: Option<u32>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct MountEdit {
    host_path: String,
    container_path: String,
    r#type: String,
    options: Vec<String>,
}

impl Edits {
    pub(crate) fn has_nodes(&self) -> bool {
        !self.nodes.is_empty()
    }

    pub(crate) fn apply(self, spec: &mut Spec) {
        let process = &mut spec.process;
        process
            .environment
            .retain(|it| !self.environment.contains_key(it.name()));
        process
            .environment
            .extend(self.environment.into_values().map(Variable::Text));
        for gid in self.groups {
            if gid != 0 && !process.user.supplemental.contains(&gid) {
                process.user.supplemental.push(gid);
            }
        }
        // A node belongs to the container's user by default. In a user namespace, that is no ID of the host.
        let user = if process.user_namespace.is_some() {
            ""
        } else {
            process.user.name.as_str()
        };
        let id = |index: usize| {
            user.split(':')
                .nth(index)
                .and_then(|it| it.parse::<u32>().ok())
        };
        spec.devices.retain(|it| !self.nodes.contains_key(&it.path));
        for (path, node) in self.nodes {
            let kind = if node.r#type == "b" {
                libc::S_IFBLK
            } else {
                libc::S_IFCHR
            };
            spec.devices.push(Device {
                path,
                mode: kind | (node.file_mode.unwrap_or(0o666) & 0o777),
                major: node.major,
                minor: node.minor,
                uid: node.uid.or(id(0)).unwrap_or(0),
                gid: node.gid.or(id(1)).unwrap_or(0),
                access: node.permissions,
            });
        }
        for mount in self.mounts {
            spec.mounts.retain(|it| it.target != mount.target);
            let first_child = spec
                .mounts
                .iter()
                .position(|it| Path::new(&it.target).starts_with(&mount.target));
            let index = first_child.unwrap_or(spec.mounts.len());
            spec.mounts.insert(index, mount);
        }
        spec.hooks = self.hooks;
    }

    pub(super) fn append(&mut self, edits: &Value) -> Result<(), Error> {
        let edits = Option::<ContainerEdits>::deserialize(edits)?.unwrap_or_default();
        for entry in edits.env {
            self.environment.insert(variable_name(&entry)?, entry);
        }
        for node in edits.device_nodes {
            self.nodes
                .insert(container_path(&node.path)?, node.complete()?);
        }
        for mount in edits.mounts {
            self.mounts.push(mount.convert()?);
        }
        for hook in edits.hooks {
            self.hooks.push(checked(hook)?);
        }
        edits
            .additional_gids
            .iter()
            .copied()
            .try_for_each(check_id)?;
        self.groups.extend(edits.additional_gids);
        let count = self.environment.len()
            + self.nodes.len()
            + self.mounts.len()
            + self.hooks.len()
            + self.groups.len();
        if count > MAX_EDITS {
            return Err(Error::TooMany);
        }
        Ok(())
    }
}

impl Node {
    /// Takes what the spec leaves out from the host's node.
    fn complete(mut self) -> Result<Self, Error> {
        self.uid
            .into_iter()
            .chain(self.gid)
            .try_for_each(check_id)?;
        match self.permissions.as_str() {
            "" => self.permissions = "rwm".to_owned(),
            // Every container may create any node.
            "none" => self.permissions = "m".to_owned(),
            letters if letters.chars().all(|it| "rwm".contains(it)) => {}
            _ => return Err(Error::Invalid("device permissions", self.permissions)),
        }
        if !["", "b", "c", "u"].contains(&self.r#type.as_str()) {
            return Err(Error::Unsupported("device type", self.r#type));
        }
        if self.host_path.is_empty() {
            self.host_path.clone_from(&self.path);
        }
        if self.host_path != self.path && in_user_namespace() {
            return Err(Error::Unsupported(
                "without root, renaming device",
                self.host_path,
            ));
        }
        if !self.r#type.is_empty() && self.major != 0 {
            return Ok(self);
        }
        let found = stat(&self.host_path)?;
        self.r#type = match (found.mode() & libc::S_IFMT, self.r#type.as_str()) {
            (libc::S_IFBLK, "" | "b") => "b".to_owned(),
            (libc::S_IFCHR, "" | "c" | "u") => "c".to_owned(),
            _ => return Err(Error::Invalid("file type of device", self.host_path)),
        };
        if self.major == 0 {
            self.major = rustix::fs::major(found.rdev());
            self.minor = rustix::fs::minor(found.rdev());
        }
        self.file_mode = self.file_mode.or(Some(found.mode()));
        Ok(self)
    }
}

impl MountEdit {
    fn convert(self) -> Result<Mount, Error> {
        let is_bind = ["", "bind"].contains(&self.r#type.as_str())
            || self.options.iter().any(|it| it == "bind" || it == "rbind");
        if !is_bind && self.r#type != "tmpfs" {
            return Err(Error::Unsupported("mount type", self.r#type));
        }
        let (mut read_only, mut recursive_read_only, mut devices) = (false, false, true);
        let (mut restrictions, mut propagation) = (Restrictions::default(), Propagation::Private);
        let mut data = Vec::new();
        for option in &self.options {
            match option.as_str() {
                "bind" | "rbind" | "defaults" | "relatime" => {}
                "ro" | "rro" | "rw" => {
                    (read_only, recursive_read_only) = (option != "rw", option == "rro")
                }
                "dev" | "nodev" => devices = option == "dev",
                "suid" | "nosuid" => restrictions.nosuid = option == "nosuid",
                "exec" | "noexec" => restrictions.noexec = option == "noexec",
                "private" | "rprivate" => propagation = Propagation::Private,
                "slave" | "rslave" if is_bind => propagation = Propagation::HostToContainer,
                "shared" | "rshared" if is_bind => propagation = Propagation::Bidirectional,
                pair if !is_bind && pair.contains('=') => data.push(pair),
                _ => return Err(Error::Unsupported("mount option", option.clone())),
            }
        }
        let source = if is_bind {
            stat(&self.host_path)?;
            Source::Host {
                path: PathBuf::from(self.host_path),
                propagation,
                recursive_read_only,
                devices,
            }
        } else {
            Source::New {
                kind: self.r#type,
                options: data.join(","),
                exec: !restrictions.noexec,
                devices,
            }
        };
        Ok(Mount {
            target: container_path(&self.container_path)?,
            source,
            read_only,
            restrictions,
            id_mapped: false,
        })
    }
}

fn checked(hook: Hook) -> Result<Hook, Error> {
    if !HOOK_NAMES.contains(&hook.hook_name.as_str()) {
        return Err(Error::Invalid("hook name", hook.hook_name));
    }
    for entry in &hook.env {
        variable_name(entry)?;
    }
    // The program of this one is in the container.
    if hook.hook_name != "startContainer" {
        stat(&hook.path)?;
    }
    Ok(hook)
}

/// The largest value means "unchanged" to the kernel.
fn check_id(id: u32) -> Result<(), Error> {
    match id {
        u32::MAX => Err(Error::Invalid("user or group ID", id.to_string())),
        _ => Ok(()),
    }
}

fn variable_name(entry: &str) -> Result<String, Error> {
    let name = entry.split('=').next().unwrap_or_default().to_owned();
    if name.is_empty() || name == entry || entry.contains('\0') {
        return Err(Error::Invalid("environment variable", name));
    }
    Ok(name)
}

fn container_path(path: &str) -> Result<String, Error> {
    let cleaned = clean(path);
    if cleaned == "/" {
        return Err(Error::Invalid("container path", path.to_owned()));
    }
    Ok(cleaned)
}

fn stat(path: &str) -> Result<std::fs::Metadata, Error> {
    if !path.starts_with('/') {
        return Err(Error::Invalid("host path", path.to_owned()));
    }
    std::fs::metadata(path).map_err(|error| Error::Stat(path.to_owned(), error))
}
