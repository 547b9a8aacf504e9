//! The volumes of a node: what is on its disk, compared with the cluster's PVs.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};

use addons::local_volume::{Disk, Locked, Record, Trashed, Volume, VolumeError, Volumes};
use anyhow::{Context as _, anyhow, bail, ensure};
use serde::Serialize;

use crate::operations::volumes::{Cluster, is_named};
use crate::running::local_node::node_name;
use crate::state::data_dir::HERE;
use crate::state::data_dir::VOLUMES;

/// The state of a volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Status {
    /// A pod has mounted it.
    InUse,
    Unused,
    /// Its PV is on this node, but a newer copy is known.
    Outdated,
    /// Its PV has no claim any more.
    Released,
    /// No PV leads to it.
    Orphaned,
    /// Its PV is on this node, but its data is not.
    Missing,
    /// It is being created.
    Pending,
    Trashed,
    /// The API server cannot be reached.
    Unknown,
}

impl Status {
    /// Whether it has data that its claim does not get.
    pub(super) fn is_detached(self) -> bool {
        matches!(
            self,
            Self::Outdated | Self::Released | Self::Orphaned | Self::Trashed
        )
    }
}

/// One volume.
pub(super) struct Entry {
    pub(super) disk: Disk,
    pub(super) record: Record,
    pub(super) status: Status,
    pub(super) trashed: Option<Trashed>,
    /// Whether this node's disk or a PV tells of a newer copy.
    pub(super) is_outdated: bool,
}

impl Entry {
    /// The name that it has outside the trash.
    pub(super) fn directory(&self) -> &str {
        let trashed = self.trashed.as_ref();
        trashed.map_or(self.disk.name(), |it| &it.name)
    }
}

/// The volumes of this machine's node.
pub(super) struct Inventory {
    pub(super) volumes: Volumes,
    pub(super) entries: Vec<Entry>,
    /// Why some directories are not among the entries.
    pub(super) unreadable: Vec<VolumeError>,
    cluster: anyhow::Result<Cluster>,
    pub(super) kubelet_root: PathBuf,
}

impl Inventory {
    pub(super) async fn read(data_dir: &Path, kubeconfig: Option<&Path>) -> anyhow::Result<Self> {
        ensure!(
            data_dir.join(VOLUMES).exists() || data_dir.join("kubelet").exists(),
            "{} is not the data directory of a node: run this as root on the volume's node, with its --data-dir",
            data_dir.display()
        );
        let data_dir = data_dir.canonicalize()?;
        let volumes = Volumes::new(data_dir.join(VOLUMES));
        // Before the PVs, so that a volume that is created meanwhile is no orphan.
        let disks = volumes.list()?;
        let mut this = Self {
            volumes,
            entries: Vec::new(),
            unreadable: Vec::new(),
            cluster: Cluster::connect(&data_dir, node_name::recorded(&data_dir), kubeconfig).await,
            kubelet_root: data_dir.join("kubelet"),
        };
        let trash = this.volumes.trash().list()?;
        let mut copies = BTreeMap::<&str, Vec<Trashed>>::new();
        for trashed in &trash {
            copies
                .entry(&trashed.name)
                .or_default()
                .push(trashed.clone());
        }
        for disk in disks {
            let copies = copies.get(disk.name()).map_or(&[][..], Vec::as_slice);
            this.add(disk, None, copies);
        }
        this.add_missing();
        for trashed in &trash {
            this.add(
                trashed.disk.clone(),
                Some(trashed.clone()),
                &copies[&*trashed.name],
            );
        }
        Ok(this)
    }

    pub(super) fn cluster(&self) -> anyhow::Result<&Cluster> {
        let cluster = self.cluster.as_ref();
        cluster.map_err(|error| anyhow!("failed to read the PersistentVolumes: {error:#}"))
    }

    /// The entry of this name, or else the only one with this PV or claim that `fits`.
    pub(super) fn find(&self, name: &str, fits: fn(Status) -> bool) -> anyhow::Result<&Entry> {
        if let Some(entry) = self.entries.iter().find(|it| it.disk.name() == name) {
            return Ok(entry);
        }
        let matches = |it: &&Entry| fits(it.status) && is_named(&it.record, name);
        let found: Vec<&Entry> = self.entries.iter().filter(matches).collect();
        let elsewhere = self.cluster().ok().and_then(|it| it.find_elsewhere(name));
        match (&found[..], elsewhere) {
            ([entry], _) => Ok(entry),
            ([], Some(Volume { node, .. })) => bail!("{name} is on node {node}: run this there"),
            ([], None) => {
                bail!("this node has no such volume for {name}: see `pintle volume list{HERE}`")
            }
            _ => {
                let names: Vec<&str> = found.iter().map(|it| it.disk.name()).collect();
                bail!(
                    "{name} has several volumes; name one of {}",
                    names.join(", ")
                )
            }
        }
    }

    /// Whether a pod has mounted a volume.
    pub(super) fn is_used(&self, disk: &Disk, record: &Record) -> bool {
        let known = self.cluster().ok().and_then(|it| it.leading_to(disk));
        // A volume in the trash has the record of the one that replaced it.
        let is_live = self.volumes.disk(disk.name()).path() == disk.path();
        let mut names = [disk.name(), &record.persistent_volume]
            .into_iter()
            .chain(known);
        is_live && names.any(|name| kubelet::volume::is_mounted_by_a_pod(&self.kubelet_root, name))
    }

    /// Locks the directory that is to be replaced, if it exists, so that no pod starts on it meanwhile.
    pub(super) fn lock_for_replacement(
        &self,
        name: &str,
        may_have_files: bool,
    ) -> anyhow::Result<Option<Locked>> {
        let disk = match self.volumes.disk(name).lock() {
            Err(VolumeError::Missing(_)) => return Ok(None),
            locked => locked?,
        };
        if let Some(record) = disk.record()? {
            ensure!(
                !self.is_used(&disk, &record),
                "a pod uses {name}: stop it first, for example by scaling its workload to 0"
            );
            let is_empty = |files: &Path| Ok(files.read_dir()?.next().is_none());
            ensure!(
                may_have_files || with_files(&disk, is_empty)?,
                "{name} is not empty: pass --replace to move its files to the trash"
            );
        }
        Ok(Some(disk))
    }

    /// Replaces the volume that [`lock_for_replacement`](Self::lock_for_replacement) has returned.
    pub(super) fn replace(
        &self,
        name: &str,
        mut new: Locked,
        mut old: Option<Locked>,
        may_have_files: bool,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let trashed = self.volumes.install(&mut new, name, old.as_mut())?;
        match old.zip(trashed) {
            Some((empty, _)) if !may_have_files && empty.existing().is_ok() => empty.remove()?,
            Some((_, trashed)) => {
                writeln!(out, "The previous files are in the trash as {trashed}.")?
            }
            None => {}
        }
        Ok(())
    }

    /// `copies` are those of the same volume in the trash.
    fn add(&mut self, disk: Disk, trashed: Option<Trashed>, copies: &[Trashed]) {
        let mut record = match disk.record() {
            Ok(Some(record)) => record,
            Ok(None) => return,
            Err(error) => return self.unreadable.push(error),
        };
        let own = self.cluster().ok().and_then(|it| it.own(disk.name()));
        if let Some(volume) = own {
            record = Record {
                volume_type: record.volume_type,
                ..volume.record.clone()
            };
        }
        let directory = trashed.as_ref().map_or(disk.name(), |it| &it.name);
        let is_outdated = match self.is_outdated(&disk, directory, copies) {
            Ok(is_outdated) => is_outdated,
            Err(error) => return self.unreadable.push(error),
        };
        let status = match &self.cluster {
            _ if trashed.is_some() => Status::Trashed,
            _ if self.is_used(&disk, &record) => Status::InUse,
            Err(_) => Status::Unknown,
            Ok(cluster) if cluster.leading_to(&disk).is_none() => Status::Orphaned,
            Ok(_) if own.is_some_and(|it| it.is_released) => Status::Released,
            Ok(_) if own.is_some() && is_outdated => Status::Outdated,
            Ok(_) => Status::Unused,
        };
        self.entries.push(Entry {
            disk,
            record,
            status,
            trashed,
            is_outdated,
        });
    }

    fn is_outdated(
        &self,
        copy: &Disk,
        directory: &str,
        copies: &[Trashed],
    ) -> Result<bool, VolumeError> {
        let on_disk = self.volumes.highest_among(directory, copies)?;
        let in_cluster = self.cluster().map_or(0, |it| it.generation(directory));
        Ok(copy.generation()? < on_disk.max(in_cluster))
    }

    fn add_missing(&mut self) {
        for volume in self.cluster.iter().flat_map(Cluster::on_this_node) {
            let disk = self.volumes.disk(&volume.directory);
            if !volume.is_deletable && matches!(disk.record(), Ok(None)) {
                self.entries.push(Entry {
                    disk,
                    record: volume.record.clone(),
                    status: match volume.is_pending {
                        true => Status::Pending,
                        false => Status::Missing,
                    },
                    trashed: None,
                    is_outdated: false,
                });
            }
        }
    }
}

/// Calls `work` with the directory of a volume's files. An image is mounted for that time, unless it already is.
pub(super) fn with_files<T>(
    disk: &Locked,
    work: impl FnOnce(&Path) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let volume_type = disk.existing()?.volume_type;
    let was_mounted = disk.is_mounted(volume_type);
    let files = disk.mount();
    let result = files
        .with_context(|| format!("failed to open {}", disk.name()))
        .and_then(|files| work(&files));
    if !was_mounted && disk.is_mounted(volume_type) {
        disk.unmount()?;
    }
    result
}
