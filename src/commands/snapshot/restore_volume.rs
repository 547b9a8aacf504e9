//! `pintle snapshot restore-volume`.

use std::io::Write;

use anyhow::{Context as _, bail, ensure};
use reconcile::call;

use super::volumes;
use crate::host::progress::{Progress, warn};
use crate::operations::admin::Admin;
use crate::operations::backup::target::Target;
use crate::operations::cluster_record;
use crate::operations::members::{self, Role};
use crate::operations::volume_backup::catalog::{self, Backup, Catalog};
use crate::operations::volume_backup::order::Existing;
use crate::operations::volume_backup::policy::PasswordFlag;
use crate::operations::volume_backup::restore::{self, Request};
use crate::operations::volume_backup::{coverage, is_ready};
use crate::operations::volumes::{Cluster, split_claim};
use crate::state::cluster_record::{ClusterRecord, LocalCopy};
use crate::state::data_dir::HERE;

/// The flags of `pintle snapshot restore-volume`.
#[derive(clap::Args)]
pub(super) struct RestoreVolume {
    /// The claim, as NAMESPACE/NAME; it need not exist
    claim: String,
    /// ID of a backup from `pintle snapshot list --volumes`, also one of another claim [default: the claim's last]
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
    /// The node to restore it on [default: the volume's]
    #[arg(long)]
    node: Option<String>,
    /// Replace a volume that is not empty; its files go to the trash
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    password: PasswordFlag,
    #[command(flatten)]
    admin: Admin,
    #[command(flatten)]
    target: Target,
}

impl RestoreVolume {
    pub(super) async fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let claim = &self.claim;
        let data_dir = &self.admin.data_dir;
        split_claim(claim)?;
        let existing = if self.replace {
            Existing::Replace
        } else {
            Existing::ReplaceIfEmpty
        };
        let api = self.admin.api().await?;
        let catalog = volumes::open(
            &self.password.required(data_dir)?,
            &self.target.or_recorded(data_dir)?,
            data_dir,
        )?;
        let mut present = Cluster::of(api.clone(), "").await?.find(claim).cloned();
        let (namespace, name) = split_claim(claim)?;
        let object = call::find(
            &api,
            &format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims"),
            name,
        )
        .await?;
        let bound = object
            .as_ref()
            .map(|it| call::text(it, "/spec/volumeName"))
            .filter(|it| !it.is_empty());
        let volume = present
            .as_ref()
            .map(|it| &*it.record.persistent_volume)
            .or(bound);
        let record = cluster_record::read(self.admin.store()?).await?.record;
        let chosen = self.choose(&catalog, &record, volume).await;
        let mut covered = coverage::read(&api, &record).await?.into_iter();
        let last = covered.find(|it| self.backup.is_none() && it.record.claim == *claim);
        if let Some((time, place)) = last.and_then(|it| it.last_backup.zip(it.place))
            && !chosen
                .as_ref()
                .is_ok_and(|it| it.time >= time || catalog.place(&it.repository) == place)
        {
            let last = format!("the last backup of {claim}, of {time}, is");
            if let (Ok(own), Some(server)) = (&chosen, self.running_server(&place).await?) {
                bail!(
                    "{last} on server {server}: run this command there, or pass --backup {} for this server's of {:.0}",
                    own.short_id(),
                    own.time
                );
            }
            warn(&format!(
                "{last} in {place}: to get that one, run this command there"
            ));
        }
        let backup = chosen?;
        let recorded = backup
            .record
            .as_ref()
            .context("that is a backup of images")?;
        if let Some(bound) = bound
            && let Some((directory, _)) = restore::find_directory(&api, bound).await?
        {
            ensure!(
                self.node.is_none(),
                "the PV {bound} decides where {claim} is: omit --node, or delete the claim and the PV to get a volume of Pintle's"
            );
            let (path, progress) = (directory.path.clone(), Progress::shown());
            let source = (&*backup.repository, &*backup.id);
            let note = restore::directory(
                &self.admin,
                &catalog,
                directory,
                source,
                existing,
                &progress,
            )
            .await?;
            drop(progress);
            writeln!(
                out,
                "Restored {claim} in {} as it was at {:.0}.",
                path.display(),
                backup.time
            )?;
            return note.map_or(Ok(()), |note| Ok(writeln!(out, "{note}")?));
        }
        let node = self
            .node
            .as_ref()
            .or(present.as_ref().map(|it| &it.node))
            .unwrap_or(&backup.node);
        let found = call::find(&api, "/api/v1/nodes", node).await?;
        ensure!(found.is_some(), "there is no node {node}: pass --node");
        let cluster = Cluster::of(api.clone(), node).await?;
        match &present {
            Some(volume) if volume.node != *node => {
                let former = call::find(&api, "/api/v1/nodes", &volume.node).await?;
                ensure!(
                    self.replace || !former.as_ref().is_some_and(is_ready),
                    "{claim} has a volume on node {}, which may be newer than the backup: pass --replace to give it up",
                    volume.node
                );
                cluster.check_move(volume, true).await?;
            }
            None if cluster.has_claim(claim).await? => {
                present = Some(cluster.provision(claim).await?)
            }
            _ => {}
        }
        let (directory, record) = match present {
            Some(volume) => (volume.directory, volume.record),
            None => {
                // The backup's own PV may still exist, for another claim or as a released one.
                let mut record = recorded.clone();
                record.persistent_volume = format!("pvc-restored-{:016x}", rand::random::<u64>());
                record.claim.clone_from(claim);
                (record.persistent_volume.clone(), record)
            }
        };
        let request = Request {
            repository: &backup.repository,
            id: &backup.id,
            directory: &directory,
            record: &record,
            existing,
            job: None,
        };
        let cluster = cluster.reread().await?;
        let progress = Progress::shown();
        let notes = restore::volume(&self.admin, &catalog, &cluster, &request, &progress).await?;
        drop(progress);
        writeln!(
            out,
            "Restored {claim} on node {} as it was at {:.0}.",
            cluster.node(),
            backup.time
        )?;
        notes
            .iter()
            .try_for_each(|note| Ok(writeln!(out, "{note}")?))
    }

    /// The other server that has a place of backups, unless it is unreachable.
    async fn running_server(&self, place: &str) -> anyhow::Result<Option<String>> {
        let own = LocalCopy::of_present_cluster(&self.admin.data_dir);
        let own = own.as_ref().and_then(LocalCopy::own).map(|it| &it.name);
        let mut servers = members::list(&self.admin).await?.into_iter();
        let found = servers.find(|it| {
            place.starts_with(&format!("{}:/", it.name))
                && Some(&it.name) != own
                && it.role != Role::Unreachable
        });
        Ok(found.map(|it| it.name))
    }

    /// `volume` is the name of the claim's present PV.
    async fn choose(
        &self,
        catalog: &Catalog,
        record: &ClusterRecord,
        volume: Option<&str>,
    ) -> anyhow::Result<Backup> {
        let own = volume.map(|name| format!("{}{name}", catalog::VOLUMES));
        if let Some(own) = own.filter(|_| self.backup.is_none())
            && catalog.repositories().await?.contains(&own)
            && let Some(last) = catalog::of_history(catalog.backups(&own).await?, record).pop()
        {
            return Ok(last);
        }
        let mut all = volumes::all(catalog).await?;
        let Some(id) = &self.backup else {
            all.retain(|it| it.label() == self.claim);
            return catalog::of_history(all, record).pop().with_context(|| {
                format!(
                    "{} has no backup: see `pintle snapshot list --volumes{HERE}`",
                    self.claim
                )
            });
        };
        all.retain(|it| it.id.starts_with(id));
        ensure!(all.len() < 2, "several backups begin with {id:?}");
        all.pop().with_context(|| {
            format!("there is no backup {id}: see `pintle snapshot list --volumes{HERE}`")
        })
    }
}
