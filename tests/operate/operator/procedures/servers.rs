//! Mistakes with servers that must do no lasting harm: a wrong restore, a needless recovery, and omitted flags.

use std::fs;
use std::time::Duration;

use harness::eventually;

use crate::operator::cluster::Cluster;
use crate::operator::plan::{NAMES, SERVERS};

/// Servers dial each other several times in this time.
const MEETING: Duration = Duration::from_secs(5);

impl Cluster {
    pub(super) fn undo_restore(&mut self, server: usize, is_late: bool) {
        if !self.offers("snapshot restore", "--undo") {
            return;
        }
        assert!(self.save_backup(server));
        let marker = self.mark(server);
        if is_late {
            self.restore_backup(server, "");
            self.repair();
        } else {
            self.stop_servers();
            let output = self.hosts[server].succeed(&self.restoring(&self.backup));
            self.hosts[server].start_as_advised(&output);
        }
        assert!(
            !self.has_marker(server, &marker),
            "the restore has kept a later write"
        );
        self.stop_servers();
        // The repair may have removed nodes.
        let undo = format!(
            "snapshot restore --undo{}",
            self.giving_up("--keep-removals")
        );
        let output = self.hosts[server].succeed(&undo);
        if is_late {
            assert!(output.contains("pintle server recover"), "{output}");
            let recovered = self.hosts[server].succeed("server recover");
            self.continue_alone(server, &recovered);
        } else {
            self.hosts[server].start_as_advised(&output);
        }
        self.repair();
        assert!(
            self.has_marker(server, &marker),
            "the undo has lost a write"
        );
    }

    /// The majority keeps its writes and its pods, and reports the split.
    pub(super) fn recover_minority(&mut self, server: usize) {
        let other = (server + 1) % SERVERS;
        let starts = self.starts_beside(server);
        let host = &mut self.hosts[server];
        host.machine.cut_off();
        host.stop();
        let output = host.succeed("server recover");
        host.start_as_advised(&output);
        let marker = self.mark(other);
        self.hosts[server].machine.reconnect();
        let majority = Vec::from_iter((0..NAMES.len()).filter(|it| *it != server));
        let has_yielded = || majority.iter().any(|it| !self.hosts[*it].is_running());
        assert!(
            !eventually(MEETING, has_yielded),
            "the majority yields to a recovered server"
        );
        let problems = || self.hosts[other].status().err().unwrap_or_default();
        harness::wait_for("a report of the split", problems, |problems| {
            problems.iter().any(|it| it.contains("join them again"))
        });
        self.hosts[server].stop();
        self.hosts[server].history.has_left = true;
        self.hosts[other].succeed(&format!("server remove {}", NAMES[server]));
        self.hosts[server].succeed("server reset");
        self.repair();
        assert!(
            self.has_marker(server, &marker),
            "the majority has lost a write"
        );
        assert_eq!(
            self.starts_beside(server),
            starts,
            "the majority's pods have restarted"
        );
    }

    /// The invariants watch over its retention.
    pub(super) fn omit_flags(&mut self, server: usize) {
        let host = &mut self.hosts[server];
        // A machine that was purged may never have had them.
        host.spawn(&["up".to_owned()]);
        host.machine.wait_until_ready();
        host.spawn_bare(&["up".to_owned()]);
        host.machine.wait_until_ready();
        if self.features.encrypted {
            let path = self.directory.join("bare.snapshot");
            let local = host
                .offers("snapshot save", "--no-volumes")
                .then_some(" --no-volumes");
            host.succeed(&format!(
                "snapshot save {}{}",
                path.display(),
                local.unwrap_or_default()
            ));
            let is_encrypted = fs::read(&path).unwrap().starts_with(b"age-encryption.org");
            assert!(
                is_encrypted,
                "a start without flags has turned encryption off"
            );
            fs::remove_file(path).unwrap();
        }
    }

    /// The container starts of the applications on all other machines.
    fn starts_beside(&self, machine: usize) -> Vec<u64> {
        let others = self.apps.iter().filter(|it| it.home != machine);
        others.map(|it| it.starts()).collect()
    }
}
