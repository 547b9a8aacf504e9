//! All that a restore will do besides replacing the store, worked out and checked before anything changes.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use store::snapshot::Import;

use super::later::Later;
use super::undo::Baseline;
use super::{Restore, Source, keys};
use crate::commands::snapshot::volumes;
use crate::operations::admin;
use crate::operations::backup::install::Edit;
use crate::operations::backup::permissions::{Permissions, Present, Restriction};
use crate::operations::backup::revocations::{Granted, Revocations};
use crate::operations::backup::succession::{self, Contents, NODES, Succession, VOLUMES};
use crate::operations::backup::target::Target;
use crate::operations::backup::{name, save};
use crate::operations::volume_backup::catalog;
use crate::operations::volume_backup::policy::Policy;
use crate::operations::volume_backup::restore::{self, Job};
use crate::state::cluster_record::{self, ClusterRecord, LocalCopy, ServerRecord};
use crate::state::data_dir;
use crate::state::data_dir::HERE;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::lifecycle::{Lifecycle, State};
use crate::state::data_dir::rotation::{self, Rotation};
use crate::state::key_digests::KeyDigests;
use crate::state::release::Release;

pub(super) struct Plan {
    /// The cluster's files to install.
    pub(super) files: ClusterFiles,
    /// What the restore undoes, or leaves out.
    pub(super) warnings: Vec<String>,
    succession: Succession,
    revocations: Revocations,
    restriction: Restriction,
    baseline: Baseline,
    /// The record with the servers' entries: as this server last saw it, or else as the snapshot has it.
    recorded: ClusterRecord,
    /// The server that took the snapshot.
    origin: Option<ServerRecord>,
    /// This server's flags at its last start.
    arguments: Option<Vec<String>>,
    /// The names of lost nodes, and of those that replace them.
    renamed: BTreeMap<String, String>,
    /// The setting with which the jobs are done.
    policy: Option<Policy>,
    /// Those of the snapshot's file. The record in it may be from before they were set.
    recipients: Vec<String>,
    /// Whether they have been replaced since.
    has_old_recipients: bool,
    jobs: Vec<Job>,
    /// The PVs of the directories that get a job, each with its node if that is a new one.
    directories: BTreeMap<String, Option<String>>,
}

impl Plan {
    pub(super) async fn new(
        flags: &Restore,
        source: &Source,
        database: &Import,
        target: &Target,
        scratch: &Path,
    ) -> anyhow::Result<Self> {
        let data_dir = &flags.admin.data_dir;
        let cluster = &source.manifest.cluster;
        let contents = Contents::read(database, &source.files)
            .await
            .context("the snapshot's store.db is invalid")?;
        if let Some(finalized) = contents.record.finalized {
            ensure!(
                finalized <= Release::own(),
                "the snapshot needs release {finalized} or a later one"
            );
        }
        let is_same_cluster = name::cluster_of(data_dir)?.as_ref() == Some(cluster);
        let servers = &contents.record.servers;
        let origin = servers.get(&source.manifest.store.member_id);
        // A new machine inherits the bucket, so it looks there too.
        let searched = target.or_bucket_of(origin.map(Target::of_server).unwrap_or_default());
        let later = Later::new(data_dir, source, &searched);
        let (files, mut warnings) = keys::choose(flags, source, &later).await?;
        let has_later_keys = !KeyDigests::of(&files)
            .other_signing_keys(&KeyDigests::of(&source.files))
            .is_empty()
            || files.get(rotation::NAME) != source.files.get(rotation::NAME);
        let present = LocalCopy::read(data_dir, cluster);
        let mut succession = Succession::new(
            &contents,
            present.as_ref(),
            has_later_keys && !Rotation::is_unfinished(data_dir)?,
        );
        // Only one of the cluster's servers can tell that the others have stopped.
        let is_server = Lifecycle::read(data_dir).is_ok_and(|it| it.state() == State::Server);
        succession.record.is_copy |= !is_server
            || present.is_none()
            || (flags.force && admin::other_server_in_the_way(data_dir).await.is_some());
        warnings.extend(succession.moved_volumes(&contents));
        let access = present.as_ref().and_then(|it| it.access.as_ref());
        let granted = Granted::read(database, source.time)?;
        let revocations = Revocations::new(&granted, access, flags.keep_removals)?;
        let mut tokens = access.map(|it| it.tokens.clone()).unwrap_or_default();
        tokens.retain(|id| granted.tokens().contains(&id.as_str()));
        warnings.extend_from_slice(&revocations.warnings);
        let both = async {
            let snapshot = Permissions::read(database, &source.files).await?;
            let present = Present::of_server(data_dir, cluster, snapshot.revision, scratch).await?;
            Ok((snapshot, present))
        };
        let legacy = Baseline::read(data_dir).map(|it| it.permissions);
        let mut restriction =
            Restriction::new(both.await, &legacy.unwrap_or_default(), flags.keep_removals)?;
        restriction.encrypt(&files).await?;
        warnings.extend_from_slice(&restriction.warnings);
        if source.manifest.standing.confirmed == Some(false) {
            let revision = save::revision(database)?;
            warnings.push(format!("no majority confirmed the snapshot, so it may lack earlier writes; it ends at revision {revision}"));
        }
        if contents.has_encrypted_volumes && !succession.record.volumes.is_empty() {
            warnings.push(
                "the PVs are encrypted, so check that each leads to the node with its newest copy"
                    .to_owned(),
            );
        }
        let is_new_machine = present.as_ref().and_then(LocalCopy::own).is_none();
        let mut has_old_recipients = false;
        if is_new_machine
            && let Some(newest) = later.newest().await
            && !source.recipients.is_empty()
            && !newest.recipients.is_empty()
            && newest.recipients != source.recipients
        {
            // They are not taken from there, since nothing authenticates a header.
            has_old_recipients = true;
            warnings.push(format!(
                "{} is later and has other recipients, so the server inherits none: pass --snapshot-recipient",
                newest.location
            ));
        }
        let mut plan = Self {
            baseline: Baseline {
                keys: KeyDigests::of(&files),
                tokens,
                permissions: std::mem::take(&mut restriction.legacy),
            },
            recorded: present
                .as_ref()
                .map_or(&contents.record, |it| &it.record)
                .clone(),
            files,
            warnings,
            succession,
            revocations,
            restriction,
            origin: origin.cloned(),
            arguments: present
                .as_ref()
                .and_then(LocalCopy::own)
                .map(|it| it.arguments.clone()),
            renamed: flags.replace_node.iter().cloned().collect(),
            policy: flags.password.or_recorded(data_dir)?,
            recipients: source.recipients.clone(),
            has_old_recipients,
            jobs: Vec::new(),
            directories: BTreeMap::new(),
        };
        if flags.volumes || !plan.renamed.is_empty() || flags.password.is_given(data_dir) {
            plan.add_jobs(flags, source, &contents, target).await?;
        } else if !is_same_cluster && contents.record.wants_volume_backups() {
            plan.warnings.push("the cluster's volumes have backups, which only --volume-backup-password-file restores".to_owned());
        }
        Ok(plan)
    }

    /// Records the backup settings, and says how to go on.
    pub(super) fn finish(&self, flags: &Restore, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &flags.admin.data_dir;
        if let Some(copy) = &self.restriction.copy {
            copy.write_copy(data_dir)?;
        }
        if let Some(policy) = &self.policy {
            policy.record(data_dir)?;
        }
        let lost = self.origin.as_ref().filter(|_| self.arguments.is_none());
        let mut settings = lost.map(Target::of_server).unwrap_or_default();
        if self.has_old_recipients {
            settings.recipients.clear();
        } else if !self.recipients.is_empty() {
            settings.set_encryption(&self.recipients);
        }
        let is_replacement = lost.is_some() || (self.arguments.is_none() && !self.jobs.is_empty());
        if is_replacement && flags.target.inherit(settings, data_dir)? {
            writeln!(
                out,
                "the server goes on with the backup settings of the one that took the snapshot"
            )?;
        }
        // The restored record has no entries from which to learn the cluster's recipients.
        let mut own = Target::recorded(data_dir)?;
        if own.lacks_encryption_setting() && !self.has_old_recipients {
            own.follow_recipients(&self.recorded);
            if own.recipients.is_empty() && !self.recipients.is_empty() {
                own.set_encryption(&self.recipients);
            }
            if !own.recipients.is_empty() {
                own.record(data_dir)?;
            }
        }
        let arguments = self
            .arguments
            .as_ref()
            .or(lost.map(|it| &it.portable_arguments));
        let start = cluster_record::up_command(arguments.map_or(&[], Vec::as_slice), data_dir);
        let rest = match (&self.arguments, lost) {
            (Some(_), _) => "",
            (None, Some(_)) => " Add the flags that concern this machine.",
            (None, None) => " Add its usual flags, which this snapshot does not hold.",
        };
        writeln!(
            out,
            "\nStart the server with its service, or with `{start}`.{rest}"
        )?;
        if self.succession.record.is_copy {
            // A further restore before the next start must not take this machine for a server of the original.
            if let Some(mut copy) = LocalCopy::of_present_cluster(data_dir) {
                copy.record.is_copy = true;
                copy.write(data_dir)?;
            }
            writeln!(
                out,
                "The original may still run, so this copy writes no backups to a bucket or --snapshot-dir, and takes no \
                 nodes from other servers, until you run {}.",
                data_dir::command("snapshot take-over", data_dir)
            )?;
        }
        let mut nodes = Vec::from_iter(self.jobs.iter().map(|it| it.node.as_str()));
        nodes.sort_unstable();
        nodes.dedup();
        if !nodes.is_empty() {
            let nodes = nodes.join(", ");
            writeln!(
                out,
                "As these nodes become ready, they get the volumes and images that they lack, and keep those that they have: \
                 {nodes}. `pintle status{HERE}` shows the progress."
            )?;
        }
        Ok(())
    }

    async fn add_jobs(
        &mut self,
        flags: &Restore,
        source: &Source,
        contents: &Contents,
        target: &Target,
    ) -> anyhow::Result<()> {
        let data_dir = &flags.admin.data_dir;
        for lost in self.renamed.keys() {
            let is_known = contents.nodes.contains(lost)
                || contents.volumes.values().any(|it| it.node == *lost);
            ensure!(
                is_known,
                "the snapshot has no node {lost}; its nodes are {}",
                contents.nodes.join(", ")
            );
        }
        let policy = flags.password.required(data_dir)?;
        let (catalog, target) =
            volumes::for_snapshot(&policy, target, data_dir, &source.file, &source.manifest)
                .await?;
        let selection = restore::select(&catalog, contents, source.time, &self.renamed).await?;
        let unreadable = selection.unreadable.join("; ");
        ensure!(
            unreadable.is_empty() || (flags.force && !selection.jobs.is_empty()),
            "{unreadable}; --force restores the other backups, if there are any"
        );
        self.warnings.extend(selection.unreadable);
        ensure!(
            !selection.jobs.is_empty() || selection.missing.is_empty(),
            "{} holds no backups of this cluster's volumes: pass the --s3-bucket or the --snapshot-dir that has them",
            catalog.location("")
        );
        let missing = selection
            .missing
            .iter()
            .map(|claim| format!("the volume of {claim} has no backup"));
        self.warnings.extend(missing);
        for (mut job, backup) in selection.jobs.into_iter().zip(selection.backups) {
            let name = job
                .repository
                .strip_prefix(catalog::VOLUMES)
                .unwrap_or_default();
            let volume = contents.volumes.get(name);
            if contents.directories.contains_key(name) {
                if contents.has_encrypted_volumes {
                    self.warnings.push(format!(
                        "the PV of {0} is encrypted, so its pods cannot be held back: stop them, and run `pintle snapshot restore-volume {0}{HERE}`",
                        job.label
                    ));
                    continue;
                }
                self.directories
                    .insert(name.to_owned(), self.renamed.get(&backup.node).cloned());
            }
            // Its newer copy may still exist.
            if volume.is_some_and(|it| self.succession.moved_to(it).is_some()) {
                continue;
            }
            if backup.snapshot.created < source.time {
                self.warnings.push(format!(
                    "the last backup of {} is older than the snapshot: {:.0}",
                    job.label, backup.time
                ));
            }
            job.source = Some((policy.clone(), target.absolute()?));
            self.jobs.push(job);
        }
        Ok(())
    }
}

impl Edit for Plan {
    fn value(&self, key: &[u8], value: Bytes) -> Option<Bytes> {
        let below = |prefix| str::from_utf8(key).ok()?.strip_prefix(prefix);
        if let Some(node) = below(VOLUMES).and_then(|it| self.directories.get(it)) {
            return Some(succession::awaiting_restore(&value, node.as_deref()).unwrap_or(value));
        }
        let node = below(NODES);
        if node.is_some_and(|it| self.renamed.contains_key(it))
            || self.revocations.omits(key)
            || str::from_utf8(key).is_ok_and(|it| self.restriction.omitted.contains(it))
        {
            return None;
        }
        self.succession.value(key, value)
    }

    fn additions(&self) -> Vec<(Bytes, Bytes)> {
        let mut additions = self.revocations.additions.clone();
        let replacements = self.restriction.replacements.clone().into_iter();
        additions.extend(replacements.map(|(key, value)| (key.into(), value)));
        additions.push(self.succession.addition());
        additions
    }

    fn complete(&self, member: &Path) -> anyhow::Result<()> {
        self.baseline.write(member)?;
        restore::record(member, &self.jobs)
    }
}
