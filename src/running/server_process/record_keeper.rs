//! A running server's part in [the cluster's record](crate::state::cluster_record): it enters itself and the moved
//! volumes, drops former servers, keeps its own copy, and tells the nodes the epoch.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use addons::informer::{Changes, Informer, in_process};
use addons::local_volume::{GENERATION, NEWEST_COPY, Volume};
use anyhow::Context as _;
use apiserver::storage::Route;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::{Api, Client, ResourceExt as _};
use reconcile::FailureLog;

use super::access_watch::AccessWatch;
use crate::operations::admin::Admin;
use crate::operations::backup::name::cluster_of;
use crate::operations::backup::target::Target;
use crate::operations::cluster_record::{self, member_key};
use crate::operations::key_rotation::objects;
use crate::operations::members;
use crate::operations::volume_backup::bequest::{self, Heir};
use crate::operations::volume_backup::policy::Policy;
use crate::running::node_bootstrap::epoch::{self, Epoch};
use crate::running::up_flags::UpFlags;
use crate::running::up_flags::arguments;
use crate::running::up_flags::shared_flags::SharedFlags;
use crate::state::cluster_record::{ClusterRecord, LocalCopy, ServerRecord, VolumeRecord};
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::key_digests::KeyDigests;
use crate::state::release::Release;

const RESYNC_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

struct Keeper<'a> {
    up: &'a UpFlags,
    store: Route,
    admin: Client,
    volumes: Informer<Option<VolumeRecord>>,
    access: AccessWatch,
    /// This server's entry, as of its start.
    own: Option<ServerRecord>,
    /// The epoch that the nodes have been told.
    published: Option<Epoch>,
    heir: Heir,
    failures: FailureLog,
    /// Whether `--no-volume-backup` has yet to reach the record. It acts once, so a later loss of a server is reported.
    ends_volume_backups: bool,
}

impl UpFlags {
    /// Keeps the record for as long as it is polled.
    pub(super) async fn keep_record(&self, store: Route, admin: Client) -> Infallible {
        let changes = Changes::default();
        let local = in_process().labels("pintle.io/local-volume");
        let volumes = changes.watch(Api::all(admin.clone()), local, newest_copy);
        let access = AccessWatch::start(&changes, &admin);
        let mut keeper = Keeper {
            up: self,
            store,
            admin,
            volumes,
            access,
            own: None,
            published: None,
            heir: Heir::default(),
            failures: FailureLog::default(),
            ends_volume_backups: self.server.volume_backups.no_volume_backup,
        };
        let failures = FailureLog::default();
        loop {
            let synced = keeper.sync().await.map_err(|error| format!("{error:#}"));
            failures.track("update", "the cluster's record", &synced);
            let interval = if synced.is_ok() {
                RESYNC_INTERVAL
            } else {
                RETRY_INTERVAL
            };
            changes.wait(Some(interval)).await;
        }
    }

    /// In safe mode, keeps only what a restore must not give back: the revocations in this server's copy.
    pub(super) async fn keep_revocations(&self, admin: Client) -> Infallible {
        let (changes, failures) = (Changes::default(), FailureLog::default());
        let watch = AccessWatch::start(&changes, &admin);
        loop {
            if let Some(access) = watch.current()
                && let Some(mut copy) = LocalCopy::of_present_cluster(&self.data_dir)
            {
                copy.access = Some(access);
                let written = copy.write(&self.data_dir).map_err(|it| it.to_string());
                failures.track("update", "the copy of the cluster's record", &written);
            }
            changes.wait(Some(RESYNC_INTERVAL)).await;
        }
    }

    fn own_record(&self) -> anyhow::Result<ServerRecord> {
        let data_dir = &self.data_dir;
        let shared = SharedFlags::of(&self.server, data_dir);
        Ok(ServerRecord {
            name: self.node.name(data_dir)?,
            release: Release::own(),
            keys: KeyDigests::of(&ClusterFiles::read(data_dir)?),
            arguments: arguments::of_up(std::env::args_os().skip(1)),
            portable_arguments: [
                shared.arguments(data_dir),
                self.server.snapshots.arguments(data_dir),
            ]
            .concat(),
            shared_flags: shared.into_values(),
            snapshots: serde_json::to_value(Target::recorded(data_dir)?)?,
            backs_up_volumes: false,
            is_deputy: false,
            lacks_restic: false,
            backup_key: None,
            protections: self.protections.get().cloned(),
            later: Default::default(),
        })
    }
}

impl Keeper<'_> {
    async fn sync(&mut self) -> anyhow::Result<()> {
        let up = self.up;
        let data_dir = &up.data_dir;
        let mut own = match &self.own {
            Some(own) => own.clone(),
            None => self.own.insert(self.up.own_record()?).clone(),
        };
        let list = members::read(self.store.clone()).await?;
        let member = member_key(members::register::responder(&list)?);
        let volumes = self.volumes.all();
        let previous = LocalCopy::of_present_cluster(data_dir);
        let policy = Policy::recorded(data_dir)?;
        own.backs_up_volumes = policy.is_some();
        own.is_deputy = policy.is_some_and(|it| it.is_deputy);
        own.lacks_restic = self.heir.lacks_restic && !own.backs_up_volumes;
        let is_wanted = previous
            .as_ref()
            .is_some_and(|it| it.record.wants_volume_backups());
        if (is_wanted || own.backs_up_volumes) && !up.server.volume_backups.no_volume_backup {
            // On a full disk the server is no heir, which must not keep it out of the record.
            own.backup_key = bequest::key(data_dir).ok();
        }
        let access = self
            .access
            .current()
            .or_else(|| previous.as_ref()?.access.clone());
        // The store may have come back from before a move, with `snapshot restore --undo`.
        let remembered = previous.map(|it| it.record.volumes).unwrap_or_default();
        let edit = |record: &mut ClusterRecord| {
            // A deputy that is about to succeed a removed server keeps them wanted.
            let is_succeeding = record.principals().next().is_none()
                && record
                    .servers
                    .iter()
                    .any(|it| it.1.is_deputy && *it.0 != member);
            let was_wanted =
                record.wants_volume_backups() && (!self.ends_volume_backups || is_succeeding);
            // A server that this list lacks by mistake enters itself again.
            record
                .servers
                .retain(|id, _| list.members.iter().any(|it| member_key(it.id) == *id));
            record.servers.insert(member.clone(), own.clone());
            let bequest = record.volume_backups.take().unwrap_or_default();
            record.volume_backups =
                (was_wanted || record.wants_volume_backups()).then_some(bequest);
            record.inherited_protections = None;
            for (name, volume) in &remembered {
                record.note_volume(name, volume);
            }
            for (key, volume) in &volumes {
                if let Some(volume) = &**volume {
                    record.note_volume(&key.name, volume);
                }
            }
        };
        let record = cluster_record::update(self.store.clone(), edit).await?;
        self.ends_volume_backups = false;
        let cluster = cluster_of(data_dir)?.unwrap_or_default();
        let copy = LocalCopy {
            cluster,
            member,
            record,
            access,
        };
        let copied = copy
            .write(data_dir)
            .context("failed to write this server's copy");
        let followed = self.follow_recipients(&copy.record);
        let epoch = Epoch {
            number: copy.record.epoch,
            is_copy: copy.record.is_copy,
        };
        if self.published != Some(epoch) {
            epoch::publish(&self.admin, epoch).await?;
            self.published = Some(epoch);
            warn_of_differences(&own, &copy.record);
        }
        if copy.record.has_older_objects {
            self.fit_objects(data_dir).await?;
        }
        let admin = Admin {
            data_dir: data_dir.clone(),
        };
        if let Err(error) = self.heir.sync(&admin, &copy.record, &copy.member).await {
            self.failures.warn(
                "share the settings of",
                "the volumes' backups",
                format!("{error:#}"),
            );
        }
        copied.and(followed)
    }

    /// The next sync enters them, so that they outlast the server that was given them.
    fn follow_recipients(&mut self, record: &ClusterRecord) -> anyhow::Result<()> {
        let settings = self.up.server.snapshots.follow(record, &self.up.data_dir)?;
        if let Some(own) = &mut self.own {
            own.snapshots = serde_json::to_value(settings)?;
        }
        Ok(())
    }

    async fn fit_objects(&self, data_dir: &Path) -> anyhow::Result<()> {
        objects::fit_to_keys(&self.admin, data_dir).await?;
        cluster_record::update(self.store.clone(), |record| {
            record.has_older_objects = false
        })
        .await?;
        Ok(())
    }
}

fn newest_copy(volume: PersistentVolume) -> Option<VolumeRecord> {
    let generation = volume.annotations().get(GENERATION)?.parse().ok()?;
    let elsewhere = volume.annotations().get(NEWEST_COPY).cloned();
    let node = elsewhere.or_else(|| Some(Volume::of(volume)?.node))?;
    Some(VolumeRecord { generation, node })
}

fn warn_of_differences(own: &ServerRecord, record: &ClusterRecord) {
    for other in record.servers.values() {
        let flags = SharedFlags::from(own.shared_flags.clone());
        if let Err(error) = flags.check_ignoring_port(&other.shared_flags.clone().into()) {
            tracing::warn!(server = other.name, "{error}");
        }
    }
}
