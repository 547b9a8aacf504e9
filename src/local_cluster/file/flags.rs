//! The flags of `pintle up` and `pintle join` that a cluster file amounts to, each with the line that it comes from.

use std::fmt;
use std::path::{Path, PathBuf};

use crate::state::document::item::{Content, Item};

/// The part of Pintle that takes a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// `up` or `join` itself.
    Pintle,
    Store,
    ApiServer,
    Controllers,
    Scheduler,
    Kubelet,
    Proxy,
}

#[derive(Clone, Debug)]
pub(super) struct Flag {
    pub(super) role: Role,
    /// Without dashes.
    pub(super) name: String,
    pub(super) value: Option<String>,
    pub(super) line: usize,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Flags(pub(super) Vec<Flag>);

impl Role {
    pub(super) const ALL: [Self; 7] = [
        Self::Pintle,
        Self::Store,
        Self::ApiServer,
        Self::Controllers,
        Self::Scheduler,
        Self::Kubelet,
        Self::Proxy,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Pintle => "pintle",
            Self::Store => "etcd",
            Self::ApiServer => "kube-apiserver",
            Self::Controllers => "kube-controller-manager",
            Self::Scheduler => "kube-scheduler",
            Self::Kubelet => "kubelet",
            Self::Proxy => "kube-proxy",
        }
    }

    /// Whether its flags may differ from node to node.
    pub(super) fn is_of_node(self) -> bool {
        matches!(self, Self::Kubelet | Self::Proxy)
    }
}

impl Flag {
    /// Reads `--name`, `--name=value` or `--name value`. A flag such as `--kubelet-arg` gives the role's flag.
    pub(super) fn parse(role: Role, text: &str, line: usize) -> Self {
        let mut parts = text.trim_start_matches('-').splitn(2, ['=', ' ']);
        let name = parts.next().unwrap_or_default();
        let value = parts.next();
        let mut roles = Role::ALL
            .into_iter()
            .filter(|it| role == Role::Pintle && *it != role);
        match roles
            .find(|it| name.strip_suffix("-arg") == Some(it.name()))
            .zip(value)
        {
            Some((inner, text)) => Self::parse(inner, text, line),
            None => Self {
                role,
                name: name.to_owned(),
                value: value.map(str::to_owned),
                line,
            },
        }
    }

    pub(super) fn value(&self) -> &str {
        self.value.as_deref().unwrap_or_default()
    }

    pub(super) fn as_item(&self) -> Item {
        Item::new(
            &self.name,
            self.line,
            Content::Text(self.value().to_owned()),
        )
    }

    /// If the value is a path in `from`, makes it the same path in `to`, and returns true.
    pub(super) fn move_path(&mut self, from: &Path, to: &Path) -> bool {
        let Ok(rest) = Path::new(self.value()).strip_prefix(from) else {
            return false;
        };
        let moved: PathBuf = to.iter().chain(rest).collect();
        self.value = Some(moved.display().to_string());
        true
    }
}

impl fmt::Display for Flag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.role {
            Role::Pintle => write!(f, "--{}", self.name)?,
            role => write!(f, "--{}-arg={}", role.name(), self.name)?,
        }
        self.value
            .iter()
            .try_for_each(|value| write!(f, "={value}"))
    }
}

impl Flags {
    /// Adds a value to those that a flag has.
    pub(super) fn add(&mut self, role: Role, name: &str, value: &str, source: &Item) {
        self.0.push(Flag {
            role,
            name: name.to_owned(),
            value: Some(value.to_owned()),
            line: source.line,
        });
    }

    /// Replaces the values of a flag.
    pub(super) fn set(&mut self, role: Role, name: &str, value: &str, source: &Item) {
        self.remove(role, name);
        self.add(role, name, value, source);
    }

    pub(super) fn remove(&mut self, role: Role, name: &str) {
        self.0.retain(|it| it.role != role || it.name != name);
    }

    pub(super) fn get(&self, role: Role, name: &str) -> Option<&Flag> {
        self.0.iter().rfind(|it| it.role == role && it.name == name)
    }

    /// The arguments for some of the roles.
    pub(super) fn arguments(&self, is_wanted: impl Fn(Role) -> bool) -> Vec<String> {
        let wanted = self.0.iter().filter(|it| is_wanted(it.role));
        wanted.map(Flag::to_string).collect()
    }
}
