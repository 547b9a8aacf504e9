//! Performs the steps of a plan.

use std::net::Ipv4Addr;
use std::time::Duration;

use harness::{DEADLINE, eventually};

use super::cluster::{Cluster, joining, role};
use super::disks::Disk;
use super::plan::{Action, Command, Manner, NAMES, SERVERS, Start, Step, Undo};
use super::repair::quoted_commands;

/// The last bytes of the machines' addresses. There are few, so that one machine gets another's former address.
const ADDRESSES: u8 = 6;

impl Cluster {
    pub(super) fn perform(&mut self, step: Step) {
        match step {
            Step::On(index, action) => self.act(index, action),
            Step::Procedure(procedure) => self.follow(procedure),
            Step::Blackout => self.hosts.iter_mut().for_each(|it| it.power_cycle(None)),
            Step::Repair => self.repair(),
        }
    }

    fn act(&mut self, index: usize, action: Action) {
        let host = &mut self.hosts[index];
        match action {
            Action::Kill => host.kill(),
            Action::PowerCut => host.power_cycle(None),
            Action::Reboot => {
                host.power_cycle(None);
                host.start_service();
            }
            Action::RebootWithout(disk) => {
                host.power_cycle(Some(disk));
                host.start_service();
            }
            Action::RebootIn(clock) => {
                host.power_cycle(None);
                host.fake_clock(clock);
                host.start_service();
            }
            Action::RollBack => {
                drop(host.upgrade(&host.machine.program.clone(), "--rollback --timeout=30s"))
            }
            Action::LoseStore => {
                host.power_cycle(None);
                host.disks.erase(Disk::Store);
                host.orphaned_snapshots = host.list_snapshots();
                host.history.has_left = true;
                host.start_service();
            }
            Action::Fill(disk) => host.disks.fill(disk),
            Action::NewAddress => self.change_address(index),
            Action::DeleteNode => {
                if let Some(writer) = self.writer(None) {
                    self.kubectl(writer.index, &format!("delete node {}", NAMES[index]));
                }
            }
            Action::Start(start, kill) => self.restart(index, start, kill),
            Action::Run(command, manner) => self.run(index, command, manner),
            Action::Remove(manner) => self.remove(index, manner),
            Action::SaveSnapshot => drop(self.save_backup(index)),
            Action::DeleteClaim(undo) => self.delete_claim(index, undo),
        }
    }

    /// Runs a kubectl command that may fail.
    pub(super) fn kubectl(&self, server: usize, arguments: &str) {
        let machine = &self.hosts[server].machine;
        let done = machine.try_kubectl(&format!("--request-timeout=20s {arguments}"));
        let outcome = done.as_ref().map_or_else(|error| error.trim(), |_| "ok");
        println!("      {}: kubectl {arguments}: {outcome}", machine.name);
    }

    fn change_address(&mut self, index: usize) {
        let addresses = (1..=ADDRESSES).map(|byte| Ipv4Addr::new(10, 99, 0, byte));
        let mut free =
            addresses.filter(|it| self.hosts.iter().all(|host| host.machine.address != *it));
        let address = free.next().unwrap();
        self.hosts[index].machine.set_address(address);
        self.hosts[index].history.has_moved = true;
    }

    fn restart(&mut self, index: usize, start: Start, kill: Option<Duration>) {
        let mut join = |role| {
            let writer = self.writer(None);
            let joining = writer.and_then(|it| joining(&self.hosts[it.index], role));
            joining.unwrap_or_else(|| vec!["join".to_owned()])
        };
        let arguments = match start {
            Start::Join => join(role(index)),
            Start::JoinAsNode => join("node"),
            Start::Bare => self.hosts[index].service[..1].to_vec(),
            Start::Up => vec!["up".to_owned()],
            Start::Service => self.hosts[index].service.clone(),
        };
        let host = &mut self.hosts[index];
        match start {
            Start::Bare => host.spawn_bare(&arguments),
            _ => host.spawn(&arguments),
        }
        match kill {
            Some(delay) => {
                std::thread::sleep(delay);
                host.kill();
            }
            None => host.await_start(),
        }
    }

    fn run(&mut self, index: usize, command: Command, manner: Manner) {
        let restore = self.restoring(&self.backup);
        let host = &mut self.hosts[index];
        let arguments = match command {
            Command::Purge if !host.history.may_be_alone => "down --purge".to_owned(),
            Command::Down | Command::Purge => "down".to_owned(),
            Command::Reset => "server reset".to_owned(),
            Command::Recover => "server recover".to_owned(),
            Command::Restore => restore,
        };
        host.history.has_left |= matches!(command, Command::Purge | Command::Reset);
        host.needs_image |= command == Command::Purge;
        let founds = matches!(command, Command::Recover | Command::Restore);
        if manner != Manner::WithoutStopping {
            host.stop();
            // Half of these follow the manual, which stops all servers first.
            if founds && manner != Manner::Once {
                self.stop_servers();
            }
        }
        let host = &self.hosts[index];
        let output = match manner {
            Manner::Once | Manner::WithoutStopping => host.run(&arguments),
            Manner::Twice => host.run(&arguments).or(host.run(&arguments)),
            Manner::KilledAfter(delay) => {
                host.interrupt(&arguments, delay);
                // It may have taken effect, and only its output says what the other servers need.
                founds.then(|| host.insist(&arguments)).flatten()
            }
        };
        if let Some(output) = output.filter(|_| founds) {
            self.continue_alone(index, &output);
        }
    }

    /// Finishes a restore or a recovery: deals with the other servers as its output says, and starts this one.
    pub(super) fn continue_alone(&mut self, index: usize, output: &str) {
        let mut quoted = quoted_commands(output).filter_map(|it| it.strip_prefix("pintle "));
        let printed = quoted.find(|it| it.starts_with("server reset") || it.starts_with("down"));
        let history = &self.hosts[index].history;
        assert!(
            printed.is_some() || history.has_left || history.may_be_alone,
            "the output does not warn that the other servers would continue as a second cluster: {output}"
        );
        for other in (0..SERVERS).filter(|other| *other != index) {
            let host = &mut self.hosts[other];
            host.stop();
            // A machine that has left may not know of the others; the manual does.
            host.insist(printed.unwrap_or("server reset"));
            host.history.has_left = true;
        }
        let host = &mut self.hosts[index];
        host.history.may_be_alone = true;
        host.start_as_advised(output);
    }

    fn remove(&mut self, index: usize, manner: Manner) {
        let writer = self.writer(Some(index));
        let other = writer.map_or((index + 1) % SERVERS, |it| it.index);
        self.hosts[index].history.has_left = true;
        let (host, arguments) = (
            &mut self.hosts[other],
            format!("server remove {}", NAMES[index]),
        );
        host.history.may_be_alone = true;
        match manner {
            Manner::KilledAfter(delay) => host.interrupt(&arguments, delay),
            Manner::Once | Manner::WithoutStopping => drop(host.run(&arguments)),
            Manner::Twice => drop([host.run(&arguments), host.run(&arguments)]),
        }
    }

    fn delete_claim(&mut self, index: usize, undo: Undo) {
        if !self.has_volume_command {
            return;
        }
        let (server, claim) = (&self.hosts[0].machine, self.apps[index].claim());
        let volume = server.kubectl(&format!("get pvc {claim} -o jsonpath={{.spec.volumeName}}"));
        server.kubectl(&format!("delete statefulset/{} pvc/{claim}", NAMES[index]));
        server.await_kubectl(&format!("get pv {volume} --ignore-not-found"), "");
        match undo {
            Undo::VolumeRestore => {
                let home = &self.hosts[self.apps[index].home];
                home.succeed(&format!(
                    "volume restore default/{claim} {}",
                    self.as_admin(0)
                ));
                self.apply_app(index, 0);
            }
            Undo::SnapshotRestore => {
                self.stop_servers();
                self.run(0, Command::Restore, Manner::Once);
                self.repair();
            }
        }
        // From here on, the deletion no longer excuses anything.
        let is_back = eventually(DEADLINE, || self.rows_missing_on_disk(index).is_empty());
        assert!(is_back, "{volume} has not come back from the trash");
    }
}
