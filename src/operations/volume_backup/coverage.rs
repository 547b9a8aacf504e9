//! Which claims have a backup that is recent and sound, and why the others have none.
//!
//! It goes by the PVs' annotations and the cluster's record, so every server comes to the same verdict.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use addons::local_volume::{Record, Volume, VolumeType};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use kube::{Client, ResourceExt as _};
use kubelet::volume::AWAITS_RESTORE;
use reconcile::call::{self, text};
use serde_json::{Map, Value};

use super::order::Content;
use super::{API_TIMEOUT, NODES, VOLUMES};
use crate::operations::backup::deputy;
use crate::operations::backup::local_directory::{Directory, Unsupported};
use crate::operations::backup::succession::WANTS_BACKUP;
use crate::operations::backup::target::Target;
use crate::operations::join_token::objects::annotation;
use crate::state::cluster_record::ClusterRecord;
use crate::state::data_dir::HERE;

/// The annotations of a PV: when its last backup began, its [place](super::catalog::Catalog::place), and what has been
/// found wrong with it since.
const LAST_BACKUP: &str = "pintle.io/last-backup";
const PLACE: &str = "pintle.io/last-backup-place";
const DAMAGE: &str = "pintle.io/last-backup-damage";
/// The time and place of the last backup in another place, which counts once the server of the last one is gone.
const SPARE_BACKUP: &str = "pintle.io/spare-backup";
const SPARE_PLACE: &str = "pintle.io/spare-backup-place";
/// What a backup may take beyond two intervals, and by how much the servers' clocks may differ.
const SLACK: SignedDuration = SignedDuration::from_mins(2);
/// How long a new volume may be without a backup.
const FIRST_BACKUP_WITHIN: SignedDuration = SignedDuration::from_mins(15);

/// A bound PV, or a retained one of Pintle's.
pub(crate) struct Covered {
    pub(crate) record: Record,
    pub(super) uid: Option<String>,
    pub(crate) is_released: bool,
    pub(crate) last_backup: Option<Timestamp>,
    pub(crate) place: Option<String>,
    /// Its node and what to order there, if its backup is wanted and possible.
    pub(crate) source: Option<(String, Content)>,
    pub(crate) verdict: Verdict,
}

/// What is to be said of a volume's backup.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Verdict {
    #[error("it is recent")]
    Current,
    #[error("no server has --volume-backup-password-file")]
    Off,
    #[error("the claim has the annotation {WANTS_BACKUP}=false")]
    LeftOut,
    #[error("the volume is new")]
    Pending,
    #[error(
        "Pintle cannot back the volume up, since {0}: once something else does, annotate the claim with {WANTS_BACKUP}=false"
    )]
    Unsupported(Unsupported),
    #[error("{}", Unsupported::NodeLost)]
    NodeLost,
    #[error(
        "the volume waits for its restore: if none is under way, run `pintle snapshot restore-volume{HERE}` on the claim"
    )]
    AwaitsRestore,
    #[error(
        "no server backs volumes up any more: start one that has restic with --volume-backup-password-file, or with --no-volume-backup to do without"
    )]
    NoServer,
    #[error("the volume has no backup: run `pintle snapshot save{HERE}`")]
    Missing,
    #[error(
        "the last backup is on server {0}, which has left the cluster or makes no backups: run `pintle snapshot save` on one \
        that has --volume-backup-password-file"
    )]
    Lost(String),
    #[error("it is only on the volume's own machine so far")]
    AwaitsDeputy,
    #[error(
        "the only backup is on the volume's own machine: install restic on another server that takes scheduled snapshots, \
         or give server {0} a bucket or a --snapshot-dir"
    )]
    SameMachine(String),
    #[error(
        "the only recent backup is on the volume's own machine: run `pintle snapshot save` on server {0}"
    )]
    StaleDeputy(String),
    #[error("{0}: run `pintle snapshot save{HERE}`")]
    Damaged(String),
    #[error("two scheduled backups in a row are missing: run `pintle snapshot save{HERE}`")]
    Stale,
    #[error(
        "the last backup is dated in the future: check the servers' clocks, and run `pintle snapshot save{HERE}`"
    )]
    Future,
}

impl Verdict {
    /// Its name in metrics, if it is a problem.
    pub(crate) fn problem(&self) -> Option<&'static str> {
        Some(match self {
            Self::Current | Self::Off | Self::LeftOut | Self::Pending | Self::AwaitsDeputy => {
                return None;
            }
            Self::Unsupported(_) => "Unsupported",
            Self::NodeLost => "NodeLost",
            Self::AwaitsRestore => "AwaitsRestore",
            Self::NoServer => "NoServer",
            Self::Missing | Self::Lost(_) => "Missing",
            Self::SameMachine(_) | Self::StaleDeputy(_) => "SameMachine",
            Self::Damaged(_) => "Damaged",
            Self::Stale | Self::Future => "Stale",
        })
    }

    /// Whether the volume needs a backup before the next scheduled one.
    pub(super) fn needs_backup(&self) -> bool {
        matches!(
            self,
            Self::Pending
                | Self::Missing
                | Self::Lost(_)
                | Self::Damaged(_)
                | Self::Stale
                | Self::Future
        )
    }
}

/// The shortest time between the scheduled backups of any server; `None` if there are only manual ones.
pub(crate) fn interval(record: &ClusterRecord) -> Option<Duration> {
    let servers = record.servers.values().filter(|it| it.backs_up_volumes);
    let intervals = servers.map(|it| Target::of_server(it).interval());
    intervals.filter(|it| !it.is_zero()).min()
}

/// The volumes of a cluster, sorted by their claims.
pub(crate) async fn read(
    api: &Client,
    record: &ClusterRecord,
) -> Result<Vec<Covered>, reconcile::Error> {
    call::within(API_TIMEOUT, async {
        let claims = call::list_metadata(api, "/api/v1/persistentvolumeclaims").await?;
        let excluded = claims
            .iter()
            .filter(|it| annotation(it, WANTS_BACKUP) == Some("false"));
        let volumes: Vec<PersistentVolume> = decode(call::list(api, VOLUMES).await?);
        let is_foreign =
            |it: &PersistentVolume| Directory::of(it).is_ok() && Volume::of(it.clone()).is_none();
        let mut judge = Judge {
            record,
            excluded: excluded.map(|it| text(it, "/metadata/uid")).collect(),
            nodes: Vec::new(),
            now: Timestamp::now(),
        };
        if volumes.iter().any(is_foreign) {
            judge.nodes = nodes(api).await?;
        }
        let mut all = Vec::from_iter(volumes.iter().filter_map(|it| judge.volume(it)));
        all.sort_by(|one, other| one.record.claim.cmp(&other.record.claim));
        Ok::<_, reconcile::Error>(all)
    })
    .await
}

/// The metadata of all Nodes.
pub(crate) async fn nodes(api: &Client) -> Result<Vec<Node>, reconcile::Error> {
    let listed = call::list_metadata(api, NODES).await?;
    let metadata = listed.into_iter().map(|mut it| it["metadata"].take());
    let node = |metadata| Node {
        metadata,
        ..Node::default()
    };
    Ok(decode(metadata).into_iter().map(node).collect())
}

/// Notes a sound backup in its PV.
pub(super) async fn note_backup(
    api: &Client,
    volume: &str,
    time: Timestamp,
    place: &str,
) -> Result<(), reconcile::Error> {
    let time = format!("{time:.0}");
    edit_annotations(api, volume, |all| note(all, &time, place)).await
}

fn note(annotations: &mut Map<String, Value>, time: &str, place: &str) {
    let earlier_time = annotations.insert(LAST_BACKUP.to_owned(), time.into());
    let earlier_place = annotations.insert(PLACE.to_owned(), place.into());
    let was_sound = annotations.remove(DAMAGE).is_none();
    if let Some((time, place)) = earlier_time.zip(earlier_place.filter(|it| it != place)) {
        annotations.retain(|key, _| key != SPARE_BACKUP && key != SPARE_PLACE);
        if was_sound {
            annotations.extend([
                (SPARE_BACKUP.to_owned(), time),
                (SPARE_PLACE.to_owned(), place),
            ]);
        }
    }
}

/// Notes that the last backup of a PV cannot be restored.
pub(super) async fn note_damage(
    api: &Client,
    volume: &str,
    damage: &str,
) -> Result<(), reconcile::Error> {
    annotate(api, volume, &[(DAMAGE, Some(damage))]).await
}

/// Sets or removes annotations of a PV.
pub(super) async fn annotate(
    api: &Client,
    volume: &str,
    values: &[(&str, Option<&str>)],
) -> Result<(), reconcile::Error> {
    let set = |all: &mut Map<String, Value>| {
        for &(key, value) in values {
            match value {
                Some(value) => all.insert(key.to_owned(), value.into()),
                None => all.remove(key),
            };
        }
    };
    edit_annotations(api, volume, set).await
}

async fn edit_annotations(
    api: &Client,
    volume: &str,
    change: impl Fn(&mut Map<String, Value>),
) -> Result<(), reconcile::Error> {
    let edit = |object: &mut Value| {
        let annotations = &mut object["metadata"]["annotations"];
        let mut all = annotations.as_object().cloned().unwrap_or_default();
        change(&mut all);
        Ok(std::mem::replace(annotations, all.into()) != *annotations)
    };
    let path = format!("{VOLUMES}/{volume}");
    call::within(API_TIMEOUT, call::edit(api, &path, edit))
        .await
        .map(drop)
}

fn decode<T: serde::de::DeserializeOwned>(objects: impl IntoIterator<Item = Value>) -> Vec<T> {
    objects
        .into_iter()
        .flat_map(serde_json::from_value)
        .collect()
}

struct Judge<'a> {
    record: &'a ClusterRecord,
    /// The UIDs of the claims that are left out.
    excluded: BTreeSet<&'a str>,
    nodes: Vec<Node>,
    now: Timestamp,
}

impl Judge<'_> {
    /// `None` for a PV that holds nobody's data.
    fn volume(&self, object: &PersistentVolume) -> Option<Covered> {
        let phase = object.status.as_ref().and_then(|it| it.phase.as_deref());
        let source = match Volume::of(object.clone()) {
            Some(own) if own.is_pending || own.is_deletable => return None,
            Some(Volume {
                node,
                directory,
                record,
                generation,
                ..
            }) => Ok((
                node,
                Content::Volume {
                    directory,
                    record,
                    generation,
                },
            )),
            None if phase != Some("Bound") => return None,
            None => Directory::of(object).and_then(|it| {
                Ok((
                    it.node(&self.nodes)?,
                    Content::Directory {
                        path: it.path,
                        record: it.record,
                    },
                ))
            }),
        };
        let annotations = object.annotations();
        let claim = object
            .spec
            .as_ref()
            .and_then(|it| it.claim_ref.as_ref()?.uid.as_deref());
        let source = match source {
            _ if claim.is_some_and(|it| self.excluded.contains(it)) => Err(Verdict::LeftOut),
            _ if annotations.contains_key(AWAITS_RESTORE) => Err(Verdict::AwaitsRestore),
            Err(Unsupported::NodeLost) => Err(Verdict::NodeLost),
            source => source.map_err(Verdict::Unsupported),
        };
        let is_there = |key| {
            annotations
                .get(key)
                .is_some_and(|it| self.lost_server(it).is_none())
        };
        let (time, place, damage) = match !is_there(PLACE) && is_there(SPARE_PLACE) {
            true => (SPARE_BACKUP, SPARE_PLACE, None),
            false => (LAST_BACKUP, PLACE, annotations.get(DAMAGE)),
        };
        let last_backup = annotations.get(time).and_then(|it| it.parse().ok());
        let place = annotations.get(place);
        let verdict = match &source {
            _ if !self.record.wants_volume_backups() => Verdict::Off,
            Err(verdict) => verdict.clone(),
            Ok((node, _)) => match self.backup(object, last_backup, place, damage) {
                Verdict::Current => self.second_backup(object, node),
                verdict => verdict,
            },
        };
        Some(Covered {
            record: Record::of(object, VolumeType::Directory),
            uid: object.uid(),
            is_released: phase == Some("Released"),
            last_backup,
            place: place.cloned(),
            source: source.ok(),
            verdict,
        })
    }

    /// The server of a place, if it is gone or makes no backups. No other server looks for lost files, and a replaced
    /// machine may have the old one's name.
    fn lost_server<'p>(&self, place: &'p str) -> Option<&'p str> {
        let (name, _) = place
            .split_once(":/")
            .filter(|_| !place.starts_with("s3://"))?;
        let mut servers = self.record.servers.values();
        (!servers.any(|it| it.name == name && it.backs_up_volumes)).then_some(name)
    }

    /// Judges the backup that would outlast a volume's node. A server without a key has been told to make none.
    fn second_backup(&self, object: &PersistentVolume, node: &str) -> Verdict {
        let servers = self.record.servers.values();
        let others =
            Vec::from_iter(servers.filter(|it| it.name != node && it.backup_key.is_some()));
        if others.is_empty() || deputy::principal(self.record).is_none_or(|it| it.name != node) {
            return Verdict::Current;
        }
        if others
            .iter()
            .all(|it| it.lacks_restic || !deputy::has_schedule(it))
        {
            return Verdict::SameMachine(node.to_owned());
        }
        let elsewhere = |(time, place): (&str, &str)| {
            let place = object.annotations().get(place)?;
            let is_there =
                |name: &str| place.starts_with("s3://") || place.starts_with(&format!("{name}:/"));
            let deputy = others
                .iter()
                .find(|it| it.is_deputy && is_there(&it.name))?;
            let time: Timestamp = object.annotations().get(time)?.parse().ok()?;
            Some((self.now.duration_since(time), &deputy.name))
        };
        match [(LAST_BACKUP, PLACE), (SPARE_BACKUP, SPARE_PLACE)]
            .into_iter()
            .find_map(elsewhere)
        {
            None => Verdict::AwaitsDeputy,
            Some((age, name)) if self.age_limit().is_some_and(|it| age > it) => {
                Verdict::StaleDeputy(name.clone())
            }
            Some(_) => Verdict::Current,
        }
    }

    /// Two intervals and some slack; `None` without a schedule.
    fn age_limit(&self) -> Option<SignedDuration> {
        let interval = SignedDuration::try_from(interval(self.record)?).ok()?;
        interval.checked_mul(2)?.checked_add(SLACK)
    }

    fn backup(
        &self,
        object: &PersistentVolume,
        last_backup: Option<Timestamp>,
        place: Option<&String>,
        damage: Option<&String>,
    ) -> Verdict {
        if !self.record.servers.values().any(|it| it.backs_up_volumes) {
            return Verdict::NoServer;
        }
        let limit = self.age_limit();
        let Some(age) = last_backup.map(|it| self.now.duration_since(it)) else {
            let age = object
                .creation_timestamp()
                .map(|it| self.now.duration_since(it.0));
            let is_new = age.zip(limit).is_some_and(|(age, limit)| {
                (-SLACK..limit.min(FIRST_BACKUP_WITHIN)).contains(&age)
            });
            return if is_new {
                Verdict::Pending
            } else {
                Verdict::Missing
            };
        };
        if let Some(server) = place.and_then(|it| self.lost_server(it)) {
            Verdict::Lost(server.to_owned())
        } else if let Some(damage) = damage {
            Verdict::Damaged(damage.clone())
        } else if age < -SLACK {
            Verdict::Future
        } else if limit.is_some_and(|limit| age > limit) {
            Verdict::Stale
        } else {
            Verdict::Current
        }
    }
}
