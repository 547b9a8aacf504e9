//! Mishaps of the scheduled backups of volumes. Each is followed by a repair and a rehearsal.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use harness::eventually;

use crate::operator::cluster::Cluster;
use crate::operator::disks::Disk;
use crate::operator::plan::{NAMES, SERVERS};

/// The server looks for lost files every minute, and reads a part back every two.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(300);
const STATUS_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub(in crate::operator) enum Damage {
    PacksLost,
    PacksZeroed,
    IndexLost,
    /// As when a bucket is emptied.
    RepositoryLost,
}

impl Damage {
    pub(super) const ALL: [Self; 4] = [
        Self::PacksLost,
        Self::PacksZeroed,
        Self::IndexLost,
        Self::RepositoryLost,
    ];

    fn inflict(self, repository: &Path) {
        let packs = files(&repository.join("data")).flat_map(|it| files(&it));
        match self {
            Self::PacksLost => packs.for_each(|it| drop(fs::remove_file(it))),
            Self::PacksZeroed => packs.for_each(|it| {
                let length = fs::metadata(&it).map(|it| it.len().try_into().unwrap());
                drop(length.and_then(|length| fs::write(it, vec![0; length])));
            }),
            Self::IndexLost => {
                files(&repository.join("index")).for_each(|it| drop(fs::remove_file(it)))
            }
            Self::RepositoryLost => drop(fs::remove_dir_all(repository)),
        }
    }
}

fn files(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|it| it.path())
}

impl Cluster {
    /// The machine comes back as a new one would: without its store, its snapshots and its flags.
    pub(super) fn lose_backup_server(&mut self) {
        let Some(server) = self.await_backups().map(|it| it.server) else {
            return;
        };
        let host = &mut self.hosts[server];
        host.power_cycle(None);
        host.succeed("server reset");
        fs::remove_dir_all(host.machine.data_dir().join("snapshots")).unwrap();
        let _ = fs::remove_file(host.machine.data_dir().join("pintle.volume-backups"));
        host.snapshots.clear();
        host.schedule.flags.retain(|it| !it.contains("password"));
        host.history.has_left = true;
        let other = &self.hosts[(server + 1) % SERVERS];
        let remove = format!("server remove {}", NAMES[server]);
        harness::wait_until(|| other.run(&remove).is_some());
    }

    /// Waits until `status` has reported the damage, or the server has mended it unasked.
    pub(super) fn damage_repository(&mut self, app: usize, damage: Damage) {
        let Some(backups) = self.await_backups() else {
            return;
        };
        let backup = &backups.volumes[app];
        damage.inflict(&backup.repository);
        let host = &self.hosts[(backups.server + 1) % SERVERS];
        let is_noticed = eventually(NOTICE_TIMEOUT, || {
            std::thread::sleep(STATUS_INTERVAL);
            host.status().is_err() || self.has_rows(app, backup)
        });
        assert!(
            is_noticed,
            "status exits with 0, but {:?} is damaged",
            backup.repository
        );
    }

    /// The backup may fail, but harms no pod: the invariants see to that.
    pub(super) fn back_up_without_room(&mut self, machine: usize, disk: Disk) {
        let Some(server) = self.await_backups().map(|it| it.server) else {
            return;
        };
        self.hosts[machine].disks.fill(disk);
        self.hosts[server].run("snapshot save");
        self.check_data();
    }
}
