//! Moves of volumes, and their backups.

use harness::{DEADLINE, eventually, wait_for_ok};

use crate::operator::app::Response;
use crate::operator::cluster::{Cluster, PASSWORD};
use crate::operator::disks::Disk;
use crate::operator::plan::NAMES;

/// What becomes of a moved volume's copy on its former node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::operator) enum OldCopy {
    Kept,
    Trashed,
    Purged,
}

/// What is lost after a backup, and how it is brought back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::operator) enum Loss {
    /// The backup replaces the volume.
    None,
    /// All volumes of a machine, which are restored one by one.
    Disk,
    /// The same, and they are restored this many machines further on.
    DiskAndMove(usize),
    /// The same, and they are restored with the whole cluster.
    DiskAndRestore,
}

impl Cluster {
    /// Scales an application to zero, until a repair finds the cluster healthy.
    pub(in crate::operator) fn stop_app(&mut self, app: usize, server: usize) {
        let name = self.apps[app].name;
        self.apps[app].is_stopped = true;
        self.kubectl(server, &format!("scale statefulset {name} --replicas=0"));
        self.kubectl(
            server,
            &format!("wait --for=delete --timeout=60s pod/{name}-0"),
        );
    }

    pub(super) fn move_volume(
        &mut self,
        app: usize,
        hops: usize,
        old: OldCopy,
        restore_on: Option<usize>,
    ) {
        if !self.offers("volume import", "--move") {
            return;
        }
        assert!(restore_on.is_none_or(|server| self.save_backup(server)));
        let from = self.apps[app].home;
        let to = (from + hops) % NAMES.len();
        let claim = self.apps[app].claim();
        self.stop_app(app, 0);
        let source = &self.hosts[from].machine;
        let archive = self.directory.join(format!("{claim}.tar"));
        let archive = archive.to_str().unwrap();
        // The kubelet may not have unmounted it yet.
        wait_for_ok("an export", || {
            source.try_pintle(&["volume", "export", &format!("default/{claim}"), archive])
        });
        // The node may have a copy from an earlier move.
        let admin = self.as_admin(0);
        self.hosts[to].succeed(&format!(
            "volume import default/{claim} {archive} --move --replace {admin}"
        ));
        std::fs::remove_file(archive).unwrap();
        let volume = self.relocate(app, to);
        self.repair();
        if old != OldCopy::Kept {
            let output = self.hosts[from].succeed(&format!("volume delete {volume}"));
            let trashed = output
                .trim()
                .trim_end_matches('.')
                .rsplit(' ')
                .next()
                .unwrap();
            if old == OldCopy::Purged {
                self.hosts[from].succeed(&format!("volume delete {trashed}"));
            }
        }
        if let Some(server) = restore_on {
            self.restore_backup(server, "");
        }
    }

    pub(super) fn restore_volumes(&mut self, app: usize, server: usize, loss: Loss) {
        if !self.offers("snapshot restore-volume", "--replace") {
            return;
        }
        let flags = format!(
            "--volume-backup-password-file={} --snapshot-dir={}",
            self.directory.join(PASSWORD).display(),
            self.directory.join("backups").display()
        );
        std::fs::remove_file(&self.backup).unwrap();
        self.hosts[server].succeed(&format!("snapshot save {} {flags}", self.backup.display()));
        let home = self.apps[app].home;
        let is_affected =
            |it: &usize| *it == app || (loss != Loss::None && self.apps[*it].home == home);
        let affected = Vec::from_iter((0..self.apps.len()).filter(is_affected));
        for &app in &affected {
            let app = &mut self.apps[app];
            let backed_up = app.rows.len();
            let address = self.hosts[home].machine.address;
            assert!(eventually(DEADLINE, || app.append(address) == Response::Synced));
            app.go_back_to(backed_up);
        }
        if loss != Loss::None {
            self.lose_volumes(home, server);
        }
        if loss == Loss::DiskAndRestore {
            return self.restore_backup(server, &format!("--volumes {flags}"));
        }
        for app in affected {
            let claim = self.apps[app].claim();
            let mut arguments = format!("snapshot restore-volume default/{claim} {flags}");
            if loss != Loss::Disk {
                self.stop_app(app, server);
                arguments += " --replace";
            }
            if let Loss::DiskAndMove(hops) = loss {
                let to = (home + hops) % NAMES.len();
                arguments += &format!(" --node={}", NAMES[to]);
                self.relocate(app, to);
            }
            self.hosts[server].succeed(&arguments);
        }
    }

    /// Reboots a machine without its volumes, and waits until a server reports that.
    fn lose_volumes(&mut self, index: usize, server: usize) {
        let host = &mut self.hosts[index];
        host.power_cycle(None);
        host.disks.erase(Disk::Volumes);
        host.start_service();
        let problems = || self.hosts[server].status().err().unwrap_or_default();
        harness::wait_for("a report of the lost volume", problems, |problems| {
            // The backup was made by hand, perhaps on a server that makes none itself.
            let mut others = problems
                .iter()
                .filter(|it| !it.contains("makes no backups"))
                .peekable();
            others.peek().is_some() && others.all(|it| it.contains("mount its disk"))
        });
    }

    /// Notes that an application's data is on another machine from now on, and returns the name of its PV.
    fn relocate(&mut self, app: usize, to: usize) -> String {
        let app = &mut self.apps[app];
        let get = format!("get pvc {} -o jsonpath={{.spec.volumeName}}", app.claim());
        app.home = to;
        app.volume
            .insert(self.hosts[0].machine.kubectl(&get))
            .clone()
    }
}
