//! The cluster's record: what its servers have to know of each other, and what a restore must not forget.
//!
//! It is one JSON value in the store, and so in every snapshot. Each server keeps a copy in its data directory, which
//! outlasts the store. Releases up to 0.1.2 ignore both. Fields of later releases are kept as they are.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::config::unparsed;
use super::data_dir::CLUSTER_RECORD;
use super::key_digests::KeyDigests;
use super::release::Release;
use super::settings::protections::Protections;
use super::settings::role_args::RoleArg;

/// The record's key in the store.
pub(crate) const KEY: &str = "/pintle/cluster/v1/record";

/// The content of the record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ClusterRecord {
    /// Raised by every restore and recovery, each of which begins another history.
    pub(crate) epoch: u64,
    /// The epochs that led to this one. Others are those of a copy, such as one that was restored for a test.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    earlier_epochs: BTreeSet<u64>,
    /// Whether the cluster was restored where the original may still run, and has not taken over its backups.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_copy: bool,
    /// Whether the API objects have yet to be fitted to the keys that a restore has kept.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_older_objects: bool,
    /// The release of the last finalized upgrade. No older one runs a server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) finalized: Option<Release>,
    /// By member ID, in 16 hexadecimal digits.
    pub(crate) servers: BTreeMap<String, ServerRecord>,
    /// The local volumes that have been moved, by the names of their PVs.
    pub(crate) volumes: BTreeMap<String, VolumeRecord>,
    /// What the servers before a restore or an import had, until a server has taken it over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) inherited_protections: Option<Protections>,
    /// It is there while backups of volumes are wanted, even if no server makes them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) volume_backups: Option<Bequest>,
    #[serde(flatten)]
    later: Map<String, Value>,
}

/// What another server needs to go on with the backups of volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Bequest {
    /// The [keys](ServerRecord::backup_key) that open it.
    pub(crate) recipients: Vec<String>,
    /// An age file in base64.
    pub(crate) sealed: String,
}

/// What a server has said of itself at its last start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ServerRecord {
    /// That of its Node.
    pub(crate) name: String,
    pub(crate) release: Release,
    pub(crate) keys: KeyDigests,
    /// The flags that all servers should agree on.
    pub(crate) shared_flags: BTreeMap<String, String>,
    /// Its flags of `pintle up`, apart from the data directory.
    pub(crate) arguments: Vec<String>,
    /// The flags that a replacement on another machine needs.
    pub(crate) portable_arguments: Vec<String>,
    /// Where it keeps snapshots, how many, and for whom they are encrypted.
    pub(crate) snapshots: Value,
    /// Whether it backs volumes up.
    pub(crate) backs_up_volumes: bool,
    /// Whether it does so only to keep a second copy for another server.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_deputy: bool,
    /// Whether it would back them up if it had restic.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) lacks_restic: bool,
    /// Its public key for the [`Bequest`]. No snapshot has the private one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) backup_key: Option<String>,
    /// Releases up to 0.1.3 do not record them: see [`ServerRecord::protections`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) protections: Option<Protections>,
    #[serde(flatten)]
    pub(crate) later: Map<String, Value>,
}

/// The newest copy of a volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VolumeRecord {
    pub(crate) generation: u64,
    pub(crate) node: String,
}

/// A server's copy of the record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LocalCopy {
    /// The [ID of the cluster](super::certificates::cluster_id). A directory may have been reset and used for another.
    pub(crate) cluster: String,
    /// This server's key among the record's servers.
    pub(crate) member: String,
    pub(crate) record: ClusterRecord,
    /// `None` until the server has seen it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) access: Option<Access>,
}

/// Who may join the cluster and who was shut out, as a server last saw it. It holds no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Access {
    /// The IDs of the tokens that exist and have not had their one use.
    pub(crate) tokens: BTreeSet<String>,
    /// The ConfigMaps that record the removal of a node, by their names.
    pub(crate) removals: BTreeMap<String, Value>,
}

/// A server must not start, because a later release may have written formats that this one does not know.
#[derive(Debug, thiserror::Error)]
#[error("the cluster's upgrade to release {0} is finalized, and this is release {own}: install {0} or a later one", own = Release::own())]
pub(crate) struct Finalized(Release);

impl ClusterRecord {
    /// The record of a store that replaces the one whose record was `present`.
    pub(crate) fn succeeding(mut self, present: Option<&Self>) -> Self {
        let protections = present.map(Self::protections).unwrap_or_default();
        self.inherited_protections = Some(protections.or(self.protections()));
        if let Some(present) = present {
            self.earlier_epochs.extend(&present.earlier_epochs);
            self.earlier_epochs.insert(self.epoch.min(present.epoch));
            self.epoch = self.epoch.max(present.epoch);
            self.is_copy = present.is_copy;
            self.finalized = self.finalized.max(present.finalized);
            for (name, volume) in &present.volumes {
                self.note_volume(name, volume);
            }
        }
        if present.is_some_and(Self::wants_volume_backups) || self.wants_volume_backups() {
            self.volume_backups.get_or_insert_default();
        }
        self.raise_epoch();
        self
    }

    /// Release 0.1.3 says so only in the entries of the servers that make them.
    pub(crate) fn wants_volume_backups(&self) -> bool {
        self.volume_backups.is_some() || self.principals().next().is_some()
    }

    /// The servers that back volumes up, except deputies.
    pub(crate) fn principals(&self) -> impl Iterator<Item = &ServerRecord> {
        let servers = self.servers.values();
        servers.filter(|it| it.backs_up_volumes && !it.is_deputy)
    }

    /// The protections of all servers, which a new one takes.
    pub(crate) fn protections(&self) -> Protections {
        let inherited = self.inherited_protections.clone().unwrap_or_default();
        let of_servers = self.servers.values().map(ServerRecord::protections);
        of_servers.fold(inherited, Protections::or)
    }

    /// Begins another history. It follows the clock, so that two restores of one snapshot get different epochs.
    pub(crate) fn raise_epoch(&mut self) {
        let now = jiff::Timestamp::now().as_second().try_into().unwrap_or(0);
        self.earlier_epochs.insert(self.epoch);
        self.epoch = self.epoch.saturating_add(1).max(now);
    }

    /// Whether an epoch is the present one, or led to it.
    pub(crate) fn has_had(&self, epoch: u64) -> bool {
        epoch == self.epoch || self.earlier_epochs.contains(&epoch)
    }

    /// Records a volume's copy unless a newer one is known.
    pub(crate) fn note_volume(&mut self, name: &str, volume: &VolumeRecord) {
        let known = self.volumes.get(name).map_or(0, |it| it.generation);
        if volume.generation > known {
            self.volumes.insert(name.to_owned(), volume.clone());
        }
    }

    /// One message for each server that lacks protections of the others, since a client may choose its server.
    pub(crate) fn protection_problems(&self) -> Vec<String> {
        let recorded = self
            .servers
            .values()
            .filter_map(|it| Some((&it.name, it.protections.as_ref()?)));
        let all = BTreeSet::from_iter(recorded.clone().flat_map(|it| it.1.enforced()));
        let problem = |(name, protections): (&String, &Protections)| {
            let own = protections.enforced();
            let lacking = Vec::from_iter(all.difference(&own).map(String::as_str)).join(", --");
            (!lacking.is_empty()).then(|| {
                format!(
                    "the API server of {name} lacks the --{lacking} of other servers: give all of them the same \
                     --kube-apiserver-arg, and restart them"
                )
            })
        };
        recorded.filter_map(problem).collect()
    }

    /// One message for each pair of servers whose keys keep them from working together. During a rotation their
    /// signing keys may differ.
    pub(crate) fn key_problems(&self, is_rotating: bool) -> Vec<String> {
        let mut problems = Vec::new();
        for (id, one) in &self.servers {
            for (other_id, other) in &self.servers {
                if !one.keys.reads(&other.keys) {
                    problems.push(format!(
                        "server {} cannot read the Secrets that server {} writes: give both the same \
                         pki/encryption.yaml, with the keys of both, and restart them",
                        one.name, other.name
                    ));
                }
                let differing = one.keys.other_signing_keys(&other.keys);
                if id < other_id && !is_rotating && !differing.is_empty() {
                    problems.push(format!(
                        "servers {} and {} have different keys ({}): remove the one with the older keys, and join it again",
                        one.name, other.name, differing.join(", ")
                    ));
                }
            }
        }
        problems
    }
}

impl ServerRecord {
    /// For a server of an earlier release, those that its arguments and shared flags show.
    pub(crate) fn protections(&self) -> Protections {
        if let Some(recorded) = &self.protections {
            return recorded.clone();
        }
        let given = unparsed::given(&self.arguments, "kube-apiserver-arg");
        let given = Vec::from_iter(given.iter().filter_map(|it| it.parse().ok()));
        let shared = self.shared_flags.iter().filter_map(|(flag, value)| {
            let name = flag.strip_prefix("--kube-apiserver-arg=")?;
            format!("{name}={value}").parse::<RoleArg>().ok()
        });
        // These have the placeholder of a path, but also cover a config file.
        let (files, shared): (Vec<_>, Vec<_>) =
            shared.partition(|it| it.value.as_deref() == Some("FILE"));
        let mut protections = Protections::default().with(&shared).with(&given);
        for file in files {
            protections.require(&file.name);
        }
        // A list on the command line replaces that of a config file.
        if given.is_empty() {
            protections.unread_configs = unparsed::given(&self.arguments, "config");
        }
        protections
    }
}

impl Access {
    /// The nodes that were removed at or after a time, or at an unknown one.
    pub(crate) fn removed_since(&self, time: jiff::Timestamp) -> Vec<&str> {
        let is_later = |data: &&Value| {
            let removed = data["removed"].as_str().unwrap_or_default();
            let removed = removed.parse::<jiff::Timestamp>().ok();
            removed.is_none_or(|removed| removed >= time)
        };
        let records = self.removals.values().map(|it| &it["data"]);
        let later = records.filter(is_later);
        later.filter_map(|data| data["node"].as_str()).collect()
    }
}

impl LocalCopy {
    /// Reads the copy in a data directory, if it is one of this cluster's record. The store has the original, so a
    /// damaged copy counts as none.
    pub(crate) fn read(data_dir: &Path, cluster: &str) -> Option<Self> {
        let bytes = fs::read(data_dir.join(CLUSTER_RECORD)).ok()?;
        let copy: Self = serde_json::from_slice(&bytes).ok()?;
        (copy.cluster == cluster).then_some(copy)
    }

    /// As [`LocalCopy::read`], for the cluster whose CA the directory has.
    pub(crate) fn of_present_cluster(data_dir: &Path) -> Option<Self> {
        let ca = fs::read_to_string(data_dir.join("pki/ca.crt")).ok()?;
        Self::read(data_dir, &super::certificates::cluster_id(&ca)?)
    }

    /// Writes it unless it is unchanged.
    pub(crate) fn write(&self, data_dir: &Path) -> io::Result<()> {
        if Self::read(data_dir, &self.cluster).as_ref() == Some(self) {
            return Ok(());
        }
        osutil::fs::write_private(&data_dir.join(CLUSTER_RECORD), &serde_json::to_vec(self)?)
    }

    /// This server's entry.
    pub(crate) fn own(&self) -> Option<&ServerRecord> {
        self.record.servers.get(&self.member)
    }
}

/// Checks that this release may run the server in a data directory.
pub(crate) fn check_release(data_dir: &Path) -> Result<(), Finalized> {
    match LocalCopy::of_present_cluster(data_dir).and_then(|it| it.record.finalized) {
        Some(finalized) if finalized > Release::own() => Err(Finalized(finalized)),
        _ => Ok(()),
    }
}

/// The `pintle up` command that starts the server in a data directory with the flags of its last start.
pub(crate) fn start_command(data_dir: &Path) -> String {
    let copy = LocalCopy::of_present_cluster(data_dir);
    let own = copy.as_ref().and_then(LocalCopy::own);
    up_command(own.map_or(&[], |it| &it.arguments), data_dir)
}

/// A `pintle up` command for a data directory, without backticks.
pub(crate) fn up_command(arguments: &[String], data_dir: &Path) -> String {
    let data_dir = ["--data-dir".to_owned(), osutil::shell::path(data_dir)];
    let words = data_dir
        .into_iter()
        .chain(arguments.iter().map(osutil::shell::word));
    format!("pintle up {}", Vec::from_iter(words).join(" "))
}
