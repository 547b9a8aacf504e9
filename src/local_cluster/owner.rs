//! The user who has created a cluster. Its registry runs as that user, and so does the lookup of the logins that it was given.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;

use serde::{Deserialize, Serialize};

use crate::host::caller::{self, Caller};

/// The variable that gives a cluster logins, or withdraws them.
pub(super) const DOCKER_CONFIG: &str = "DOCKER_CONFIG";
/// The variables that name a file or a directory with logins.
const LOCATIONS: [&str; 10] = [
    "AWS_CONFIG_FILE",
    "AWS_SHARED_CREDENTIALS_FILE",
    "CLOUDSDK_CONFIG",
    DOCKER_CONFIG,
    "GNUPGHOME",
    "GOOGLE_APPLICATION_CREDENTIALS",
    "PASSWORD_STORE_DIR",
    "REGISTRY_AUTH_FILE",
    "XDG_CONFIG_HOME",
    "XDG_RUNTIME_DIR",
];
/// The other variables that credential helpers need. None holds a secret, since they are saved.
const SETTINGS: [&str; 4] = [
    "AWS_PROFILE",
    "AWS_REGION",
    "DBUS_SESSION_BUS_ADDRESS",
    "PATH",
];

/// A user, with as much of the environment as finds programs and logins.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Owner {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    groups: Vec<u32>,
    pub(crate) variables: BTreeMap<String, String>,
}

impl Owner {
    /// The user who runs this command.
    pub(crate) fn current() -> Self {
        let caller = Caller::get();
        let mut owner = Self {
            uid: caller.map_or(0, |it| it.uid),
            gid: caller.map_or(0, |it| it.gid),
            groups: caller.map(|it| it.groups.clone()).unwrap_or_default(),
            variables: variables(),
        };
        if let Some(Caller { uid, .. }) = caller {
            let runtime_dir = owner.variables.entry("XDG_RUNTIME_DIR".to_owned());
            runtime_dir.or_insert_with(|| format!("/run/user/{uid}"));
        }
        owner
    }

    /// The owner of a cluster that this command starts.
    pub(crate) fn refreshed(saved: Option<Self>) -> Option<Self> {
        let has_environment = Caller::get().is_none_or(Caller::has_environment);
        Self::merged(saved, Self::current(), has_environment)
    }

    /// Whether this command has `DOCKER_CONFIG`.
    pub(crate) fn are_logins_chosen() -> bool {
        variables().contains_key(DOCKER_CONFIG)
    }

    /// Keeps the choice of logins of a clone's source, unless this user has made one.
    pub(crate) fn inherit_logins(&mut self, source: &Self) {
        if !self.variables.contains_key(DOCKER_CONFIG) {
            self.copy_docker_config(source);
        }
    }

    /// `DOCKER_CONFIG` always counts. Other variables do if they are the owner's and sudo has not replaced them.
    fn merged(saved: Option<Self>, current: Self, has_environment: bool) -> Option<Self> {
        let Some(mut owner) = saved else {
            // A cluster of an earlier release needs an owner only for logins.
            let is_requested = current.variables.contains_key(DOCKER_CONFIG);
            return is_requested.then_some(current);
        };
        owner.copy_docker_config(&current);
        if current.uid == owner.uid && has_environment {
            owner.groups = current.groups;
            owner.variables.extend(current.variables);
        }
        Some(owner)
    }

    fn copy_docker_config(&mut self, other: &Self) {
        if let Some(path) = other.variables.get(DOCKER_CONFIG) {
            self.variables
                .insert(DOCKER_CONFIG.to_owned(), path.clone());
        }
    }

    /// Runs `work` on a thread that has only this user's rights.
    pub(crate) fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> io::Result<T> {
        Caller::with_ids(self.uid, self.gid, self.groups.clone()).run(work)
    }
}

fn variables() -> BTreeMap<String, String> {
    let locations = LOCATIONS.map(|name| {
        let path = caller::variable(name).and_then(|it| std::path::absolute(it).ok());
        (name, path.map(Into::into))
    });
    let settings = SETTINGS.map(|name| (name, caller::variable(name)));
    let home = ("HOME", caller::home().map(Into::into));
    let all = settings.into_iter().chain(locations).chain([home]);
    all.filter_map(|(name, value)| Some((name.to_owned(), value?.into_string().ok()?)))
        .collect()
}
