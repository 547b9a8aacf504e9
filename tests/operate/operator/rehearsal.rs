//! The invariant of backups: while `status` exits with 0, a restore on a new machine gives back every covered volume.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use harness::{DEADLINE, eventually};
use serde_json::Value;

use super::cluster::{Cluster, PASSWORD};
use super::invariants::rows_below;
use super::plan::NAMES;

/// Two scheduled backups, and what they take.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(360);
const STATUS_INTERVAL: Duration = Duration::from_secs(1);

/// The backups of a cluster whose `status` exits with 0.
pub(super) struct Backups {
    /// The server that has them all.
    pub(super) server: usize,
    /// One for each application.
    pub(super) volumes: Vec<Backup>,
}

pub(super) struct Backup {
    pub(super) repository: PathBuf,
    began: SystemTime,
}

impl Cluster {
    /// Waits until one server has a backup of each application. `None` if the run has no scheduled backups.
    pub(super) fn await_backups(&mut self) -> Option<Backups> {
        if !self.features.backups {
            return None;
        }
        let (mut backups, mut report) = (None, Value::Null);
        let are_there = eventually(BACKUP_TIMEOUT, || {
            match self.hosts[0].status() {
                Ok(green) => report = green,
                Err(_) => self.repair(),
            }
            backups = self.backups_in(&report);
            backups.is_some() || {
                std::thread::sleep(STATUS_INTERVAL);
                false
            }
        });
        assert!(
            are_there,
            "status exits with 0 without backups: {:#}",
            report["volumes"]
        );
        backups
    }

    fn backups_in(&self, report: &Value) -> Option<Backups> {
        let volumes = report["volumes"].as_array()?;
        let backup = |claim: String| {
            let is_it = |it: &&Value| it["claim"] == format!("default/{claim}");
            let volume = volumes.iter().find(is_it)?;
            let began: jiff::Timestamp = volume["lastBackup"].as_str()?.parse().ok()?;
            let location = volume["location"].as_str().map(str::to_owned);
            let location = location.or_else(|| self.find_repository(volume["name"].as_str()?))?;
            let (server, repository) = location.split_once(':')?;
            let backup = Backup {
                repository: repository.into(),
                began: began.into(),
            };
            Some((NAMES.iter().position(|it| *it == server)?, backup))
        };
        let found = self.apps.iter().map(|it| backup(it.claim()));
        let (servers, volumes): (Vec<usize>, Vec<Backup>) = found.collect::<Option<_>>()?;
        let server = servers[0];
        servers
            .iter()
            .all(|it| *it == server)
            .then_some(Backups { server, volumes })
    }

    /// For 0.1.3, whose `status` does not say where a backup is, and whose backups stay with the first server.
    fn find_repository(&self, volume: &str) -> Option<String> {
        let mut find = Command::new("find");
        find.arg(self.hosts[0].machine.data_dir().join("snapshots"));
        let found = harness::output(find.args(["-name", volume]), DEADLINE).unwrap();
        let found = String::from_utf8(found.stdout).unwrap();
        Some(format!("{}:{}", NAMES[0], found.lines().next()?))
    }

    /// Whether restic reads the rows of that backup from the repository's latest one.
    pub(super) fn has_rows(&self, app: usize, backup: &Backup) -> bool {
        let mut restic = Command::new("restic");
        restic.args(["--no-cache", "--no-lock", "dump", "latest", "/data/rows"]);
        restic.env("RESTIC_PASSWORD_FILE", self.directory.join(PASSWORD));
        restic.env("RESTIC_REPOSITORY", &backup.repository);
        let dump = harness::output(&mut restic, DEADLINE).unwrap();
        let text = String::from_utf8_lossy(&dump.stdout);
        let mut rows = self.apps[app].rows_before(backup.began).iter();
        dump.status.success() && rows.all(|it| text.contains(it))
    }

    /// Rehearses a restore as the manual says: beside the running cluster, from the same directory.
    pub(super) fn check_restorable(&mut self) {
        let Some(backups) = self.await_backups() else {
            return;
        };
        let host = &self.hosts[backups.server];
        let directory = host.machine.data_dir().join("snapshots");
        let snapshots =
            harness::wait_for("a snapshot", || host.list_snapshots(), |it| !it.is_empty());
        let (name, taken) = snapshots.into_iter().max_by_key(|it| it.1).unwrap();
        let restore = format!(
            "{} --snapshot-dir={} --volume-backup-password-file={}{}",
            self.restoring(Path::new(&name)),
            directory.display(),
            self.directory.join(PASSWORD).display(),
            NAMES
                .map(|it| format!(" --replace-node={it}=spare"))
                .concat()
        );
        println!("      spare: pintle {restore}");
        self.spare.pintle(&Vec::from_iter(restore.split(' ')));
        self.spare
            .start(&["up", "--kubelet-arg=eviction-hard=memory.available<1Mi"]);

        // A volume gets the snapshot's own backup, the next one, or else the last one.
        let apps = self.apps.iter().zip(&backups.volumes);
        let wanted =
            Vec::from_iter(apps.flat_map(|(app, it)| app.rows_before(it.began.min(taken))));
        let (volumes, mut lost) = (self.spare.data_dir().join("volumes"), Vec::new());
        let is_whole = eventually(DEADLINE, || {
            std::thread::sleep(STATUS_INTERVAL);
            let found = rows_below(&volumes);
            lost = Vec::from_iter(wanted.iter().filter(|it| !found.contains(**it)));
            lost.is_empty()
        });
        let status = self.spare.printed_status();
        assert!(
            is_whole,
            "status exits with 0, but a restore lacks {lost:?}\n{status}"
        );
        println!("      spare: has {} rows", wanted.len());
        crate::power::cut(&mut self.spare).unwrap();
        fs::remove_dir_all(self.spare.data_dir()).unwrap();
    }
}
