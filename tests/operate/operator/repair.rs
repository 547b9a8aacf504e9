//! Brings the cluster back to health by starting every machine and doing what errors and `pintle status` advise. The
//! operator undoes no fault that no message names, so a state without a way out fails the test.

use std::time::{Duration, Instant};

use harness::eventually;

use super::app::{App, Response};
use super::cluster::{Cluster, PASSWORD, joining, role};
use super::host::{History, Host, reports_full_disk};
use super::plan::{NAMES, SERVERS};

const TIMEOUT: Duration = Duration::from_secs(400);
const ROUND_INTERVAL: Duration = Duration::from_millis(500);
/// How long a round waits for the machines that are starting.
const START_INTERVAL: Duration = Duration::from_secs(2);
/// How long a running machine gets before the operator restarts it, or gives up its cluster's quorum.
const GRACE_PERIOD: Duration = Duration::from_secs(20);
const RECOVER: &str = "`pintle server recover`";

struct Repair<'a> {
    cluster: &'a mut Cluster,
    began: Instant,
    /// A server that accepted a write in this round.
    writer: Option<usize>,
    /// The servers on which a recovery was refused.
    unrecoverable: Vec<usize>,
    /// What keeps the cluster from being healthy.
    problems: Vec<String>,
}

impl Cluster {
    pub(super) fn repair(&mut self) {
        self.hosts.iter().for_each(Host::correct_clock);
        let mut repair = Repair {
            cluster: self,
            began: Instant::now(),
            writer: None,
            unrecoverable: Vec::new(),
            problems: Vec::new(),
        };
        while !repair.round() {
            assert!(
                repair.began.elapsed() < TIMEOUT,
                "no advice leads back to health: {:#?}\n{}",
                repair.problems,
                repair.cluster.describe(repair.writer.unwrap_or(0))
            );
            std::thread::sleep(ROUND_INTERVAL);
            let hosts = &mut repair.cluster.hosts;
            let _ = eventually(START_INTERVAL, || hosts.iter_mut().all(Host::is_ready));
        }
        for host in &mut self.hosts {
            host.history = History::default();
        }
        self.check_secrets();
        self.await_features();
    }
}

impl Repair<'_> {
    /// Returns whether the cluster is healthy.
    fn round(&mut self) -> bool {
        let before = std::mem::take(&mut self.problems);
        self.writer = self.cluster.writer(None).map(|it| it.index);
        (0..NAMES.len()).for_each(|index| self.keep_running(index));
        let problems = self.read_status();
        for (index, problem) in &problems {
            self.follow_problem(*index, problem);
            self.problems.push(format!("{}: {problem}", NAMES[*index]));
        }
        if self.writer.is_none() {
            self.problems.push("no server accepts writes".to_owned());
            self.regain_quorum(&problems);
        }
        if self.problems.is_empty() {
            self.probe_apps();
        }
        for problem in self.problems.iter().filter(|it| !before.contains(it)) {
            println!("      - {problem}");
        }
        self.problems.is_empty()
    }

    /// Starts a machine that is stopped, after following the advice of its last attempt.
    fn keep_running(&mut self, index: usize) {
        let (name, is_foreign) = (NAMES[index], self.cluster.is_foreign(index));
        let host = &mut self.cluster.hosts[index];
        if host.is_running() && !is_foreign {
            if !host.is_ready() {
                self.problems.push(format!("{name} is starting"));
            }
            return;
        }
        // An error from before the repair may be about a state that has changed since.
        if !host.is_running() && host.started > self.began {
            let error = host.error();
            self.problems.push(format!("{name} has exited: {error}"));
            self.follow_error(index, &error);
        }
        self.problems.push(format!("{name} is starting"));
        self.join(index);
    }

    /// On a machine that belongs to the cluster, `pintle join` is a plain start.
    fn join(&mut self, index: usize) {
        let hosts = &mut self.cluster.hosts;
        let joining = self.writer.and_then(|it| joining(&hosts[it], role(index)));
        hosts[index].spawn(&joining.unwrap_or_else(|| vec!["join".to_owned()]));
    }

    fn follow_error(&mut self, index: usize, error: &str) {
        let host = &mut self.cluster.hosts[index];
        if reports_full_disk(error) {
            return host.disks.free_all();
        }
        if error.contains("mount that") && host.disks.attach_absent() {
            return;
        }
        let commands = Vec::from_iter(quoted_commands(error));
        let has_reset = commands.contains(&"pintle server reset");
        for command in commands {
            let (program, arguments) = command.split_once(' ').unwrap_or_default();
            let is_remote = program == "kubectl" || arguments.starts_with("server remove ");
            let is_local =
                arguments == "server reset" || (arguments.starts_with("down") && !has_reset);
            match self.writer {
                Some(writer) if program == "kubectl" => self.cluster.kubectl(writer, arguments),
                Some(writer) if is_remote => drop(self.cluster.hosts[writer].run(arguments)),
                // The rest of the advice builds on this.
                None if is_remote => return,
                _ if is_local => {
                    let host = &mut self.cluster.hosts[index];
                    host.insist(arguments);
                    host.needs_image |= !has_reset;
                }
                _ => {}
            }
        }
    }

    /// The problems that each running machine lists.
    fn read_status(&mut self) -> Vec<(usize, String)> {
        let hosts = &mut self.cluster.hosts;
        // Starts are quicker without these commands beside them.
        let is_starting = |it: &mut Host| !it.is_ready() && it.started.elapsed() < GRACE_PERIOD;
        let is_early = self.began.elapsed() < GRACE_PERIOD && hosts.iter_mut().any(is_starting);
        let running = (0..hosts.len()).filter(|it| !is_early && hosts[*it].is_running());
        let (running, hosts) = (Vec::from_iter(running), &self.cluster.hosts);
        let read = |index: usize| match hosts[index].status() {
            Ok(report) if index < SERVERS && report["servers"][SERVERS - 1].is_null() => {
                vec!["servers are missing".to_owned()]
            }
            status => status.err().unwrap_or_default(),
        };
        if running.len() < hosts.len() {
            self.problems.push("machines are starting".to_owned());
        }
        std::thread::scope(|scope| {
            let threads = running
                .iter()
                .map(|&it| (it, scope.spawn(move || read(it))));
            let lists = Vec::from_iter(threads).into_iter();
            let lists = lists.map(|(index, thread)| (index, thread.join().unwrap()));
            let pairs = lists.flat_map(|(index, list)| list.into_iter().map(move |it| (index, it)));
            pairs.collect()
        })
    }

    /// `reporter` is the machine whose status lists the problem.
    fn follow_problem(&mut self, reporter: usize, problem: &str) {
        let words = || problem.split([' ', ':', ',']);
        let named = words().find_map(|word| NAMES.iter().position(|name| *name == word));
        let index = named.unwrap_or(reporter);
        if problem.contains("--move") && Some(reporter) == self.writer {
            return self.move_back(problem, index);
        }
        if problem.starts_with("the backup of ") {
            return self.back_up(reporter, problem);
        }
        let host = &mut self.cluster.hosts[index];
        let is_settled = host.is_ready() && host.started.elapsed() > GRACE_PERIOD;
        if reports_full_disk(problem) {
            host.disks.free_all();
        } else if problem.contains("mount its disk") {
            host.disks.attach_absent();
        } else if problem.contains("finish `pintle keys rotate`") && Some(reporter) == self.writer {
            host.run("keys rotate --grace=0s --timeout=60s");
        } else if problem.contains("restart pintle") && is_settled && self.writer.is_some() {
            self.join(index);
        } else if named.is_none() && Some(reporter) == self.writer {
            // A member that is none of the machines, as an interrupted join leaves one.
            let mut commands = quoted_commands(problem).filter_map(|it| it.strip_prefix("pintle "));
            let remove = commands.find(|it| it.starts_with("server remove "));
            remove.and_then(|arguments| host.run(arguments));
        }
    }

    /// Follows the advice for claims that lack a backup.
    fn back_up(&mut self, reporter: usize, problem: &str) {
        let password = self.cluster.directory.join(PASSWORD);
        let password = format!("--volume-backup-password-file={}", password.display());
        let host = &mut self.cluster.hosts[reporter];
        // Until then the servers may see to it themselves.
        if Some(reporter) != self.writer || host.started.elapsed() < GRACE_PERIOD {
            return;
        }
        if problem.contains("with --volume-backup-password-file") {
            host.spawn(&["up".to_owned(), password]);
        } else if problem.ends_with("run `pintle snapshot save`") {
            host.run(&format!("snapshot save {password}"));
        }
    }

    /// Gives a PV to the newest copy of its volume. `named` is the first machine in the problem.
    fn move_back(&mut self, problem: &str, named: usize) {
        let elsewhere = |name: &&str| problem.contains(&format!("newest copy is on node {name}:"));
        let node = NAMES.iter().position(elsewhere).unwrap_or(named);
        let mut commands = quoted_commands(problem).filter_map(|it| it.strip_prefix("pintle "));
        let command = commands.find(|it| it.contains("--move"));
        let is_meant = |app: &App| app.volume.as_ref().is_some_and(|it| problem.contains(it));
        let app = self.cluster.apps.iter().position(is_meant);
        let (Some(writer), Some(command), Some(app)) = (self.writer, command, app) else {
            return;
        };
        self.cluster.stop_app(app, writer);
        let admin = self.cluster.as_admin(writer);
        self.cluster.hosts[node].run(&command.replace("--kubeconfig ADMIN-KUBECONFIG", &admin));
    }

    /// Recovers from one server or restores the backup, but only if the operator's own steps may have cost the quorum.
    fn regain_quorum(&mut self, problems: &[(usize, String)]) {
        let mut survivors = self.cluster.running_servers();
        let hosts = &mut self.cluster.hosts[..SERVERS];
        let left = hosts.iter().filter(|it| it.history.has_left).count();
        let is_changed = hosts
            .iter()
            .all(|it| it.history.has_left || it.history.has_moved);
        if (left < 2 && !is_changed) || self.began.elapsed() < GRACE_PERIOD {
            return;
        }
        // The others are restarted in every round, and exit again.
        survivors.retain(|it| {
            hosts[*it].started.elapsed() > GRACE_PERIOD && !self.unrecoverable.contains(it)
        });
        let is_advised = |index: &usize| {
            let mut own = problems.iter().filter(|it| it.0 == *index);
            own.any(|it| it.1.contains(RECOVER)) || hosts[*index].machine.log().contains(RECOVER)
        };
        if let Some(index) = survivors.iter().copied().find(is_advised) {
            hosts[index].stop();
            match hosts[index].insist("server recover") {
                Some(output) => self.cluster.continue_alone(index, &output),
                None => self.unrecoverable.push(index),
            }
        } else if survivors.is_empty() && left == SERVERS && self.began.elapsed() > 2 * GRACE_PERIOD
        {
            hosts.iter_mut().for_each(|it| it.stop());
            let restore = self.cluster.restoring(&self.cluster.backup)
                + " --force"
                + self.cluster.giving_up("--keep-keys").as_str();
            let output = self.cluster.hosts[0].insist(&restore).unwrap();
            self.cluster.continue_alone(0, &output);
            self.cluster.hosts[0].history.has_left = false;
        }
    }

    fn probe_apps(&mut self) {
        for host in &mut self.cluster.hosts {
            if std::mem::take(&mut host.needs_image) {
                host.machine.import_image();
            }
        }
        for index in 0..self.cluster.apps.len() {
            if self.cluster.apps[index].is_stopped {
                self.cluster.apply_app(index, self.writer.unwrap());
            }
            let app = &mut self.cluster.apps[index];
            let response = app.append(self.cluster.hosts[app.home].machine.address);
            if response != Response::Synced {
                self.problems.push(format!(
                    "the response of {}'s application: {response:?}",
                    app.name
                ));
            }
        }
    }
}

/// What a message has in backticks.
pub(super) fn quoted_commands(message: &str) -> impl Iterator<Item = &str> {
    message.split('`').skip(1).step_by(2)
}
