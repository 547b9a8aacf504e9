//! The soak's machines, and what is done to them. Each action fails unless its effect is seen.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use harness::machines::{Machine, Network};
use harness::{DEADLINE, succeed, wait_for, wait_for_ok};
use jiff::Timestamp;
use serde::Deserialize;

use super::say;
use crate::postgres::database::{Database, import_image};
use crate::servers::{await_voters, strs};

const VOTERS: [&str; 3] = ["one", "three", "two"];
const RETENTION: usize = 2;
/// A snapshot must outlast the backups of the volume and of four machines' images, also in a shortened run.
const MIN_BACKUP_INTERVAL: Duration = Duration::from_secs(75);
const ETCDCTL: [&str; 5] = [
    "etcdctl",
    "--endpoints=https://127.0.0.1:2379",
    "--cacert=pintle-data/pki/etcd/ca.crt",
    "--cert=pintle-data/pki/apiserver-etcd-client.crt",
    "--key=pintle-data/pki/apiserver-etcd-client.key",
];

pub(super) struct Cluster {
    pub(super) database: Database,
    /// Three servers, and the node with the database.
    machines: [Machine; 4],
    /// The directory in which their logs outlast the test.
    logs: PathBuf,
}

/// A row of `pintle server list`.
#[derive(Deserialize)]
struct Member {
    name: String,
    id: String,
    role: String,
}

/// A row of `pintle snapshot list --volumes`.
#[derive(Debug, Deserialize)]
struct Backup {
    of: String,
    created: String,
    snapshot: String,
}

impl Cluster {
    pub(super) fn start(network: &Network, round_length: Duration) -> Self {
        let logs = harness::target_dir().unwrap().join("soak");
        let logs = logs.join(Timestamp::now().as_second().to_string());
        fs::create_dir_all(&logs).unwrap();
        say(&format!("the machines' logs go to {}", logs.display()));

        let [mut one, mut two] = ["one", "two"].map(|name| network.machine(name, 0));
        let [mut three, mut node] = ["three", "node"].map(|name| network.machine(name, 1));
        let flags = server_flags(round_length);
        one.start(&[vec!["up"], strs(&flags)].concat());
        let server_token = one.token("server");
        for server in [&mut two, &mut three] {
            server.start(&[vec!["join", "--token", server_token.as_str()], strs(&flags)].concat());
        }
        node.start(&["join", "--token", &one.token("node")]);
        await_voters(&one, &VOTERS);
        for machine in [&one, &two, &three, &node] {
            machine.import_image();
        }
        let database = deploy(&one, &node);

        // Backups pause the database, so they begin after its set-up.
        let backups = backup_flags(network, round_length);
        one.stop();
        one.start(&[vec!["up"], strs(&flags), strs(&backups)].concat());
        await_voters(&one, &VOTERS);
        Self {
            database,
            machines: [one, two, three, node],
            logs,
        }
    }

    /// The server that is never killed.
    pub(super) fn server(&self) -> &Machine {
        &self.machines[0]
    }

    /// The machines that are never killed.
    pub(super) fn spared(&self) -> [&Machine; 2] {
        [self.server(), &self.machines[3]]
    }

    /// The address at which the spared server serves the Ingress.
    pub(super) fn gateway(&self) -> String {
        format!("{}:80", self.server().address)
    }

    /// Repeats a command in the application's namespace until it succeeds, since an election may fail it.
    #[track_caller]
    pub(super) fn kubectl(&self, arguments: &str) -> String {
        let arguments = format!("-n shop {arguments}");
        wait_for_ok(&arguments, || self.server().try_kubectl(&arguments))
    }

    /// The IDs of the containers that should run from start to end.
    pub(super) fn lasting_pods(&self) -> String {
        self.kubectl(
            "get pods db-0 web -o jsonpath={.items[*].status.containerStatuses[*].containerID}",
        )
    }

    pub(super) fn assert_running(&mut self) {
        for machine in &mut self.machines {
            assert!(machine.is_running(), "{} has exited", machine.name);
        }
    }

    /// Deletes the churn's pod on each machine but the `killed` one, and waits until the Ingress reaches all new ones.
    pub(super) fn replace_pods(&self, killed: Option<usize>) {
        let old = self.kubectl("get pods -l app=churn -o name");
        let delete = "delete pods -l app=churn --timeout=60s";
        let mut wanted = self.machines.len();
        if let Some(index) = killed {
            let name = &self.machines[index].name;
            self.kubectl(&format!("{delete} --field-selector=spec.nodeName!={name}"));
            wanted -= 1;
        } else {
            self.kubectl(delete);
        }
        let gateway = self.gateway();
        let mut reached = BTreeSet::new();
        let request = || {
            if let Ok((200, name)) = harness::get(&gateway, "/churn")
                && !old.contains(name.trim())
            {
                reached.insert(name);
            }
            reached.clone()
        };
        let what = format!("{wanted} new pods behind {gateway}");
        wait_for(&what, request, |names| names.len() >= wanted);
    }

    pub(super) fn rotate_keys(&self, grace: Duration) {
        let authority =
            |it: &Machine| fs::read_to_string(it.data_dir().join("pki/ca.crt")).unwrap();
        let server = self.server();
        let old = authority(server);
        let mut rotate = server.command(&server.program);
        rotate.args(["keys", "rotate", &format!("--grace={}s", grace.as_secs())]);
        say(&succeed(&mut rotate, grace + 3 * DEADLINE));
        for machine in &self.machines {
            let is_trusted = authority(machine).contains(old.trim());
            assert!(!is_trusted, "{} trusts the old CA", machine.name);
        }
        await_voters(server, &VOTERS);
    }

    /// Makes a server the store's leader. Otherwise the spared server would soon lead for good.
    pub(super) fn make_leader(&self, index: usize) {
        let name = &self.machines[index].name;
        let transfer = || {
            let listed = self.server().try_pintle(&["server", "list", "-o", "json"]);
            let members: Vec<Member> = serde_json::from_str(&listed.ok()?).unwrap();
            let target = members.iter().find(|it| it.name == *name)?;
            if target.role == "leader" {
                return Some(Ok(String::new()));
            }
            let leader = members.iter().find(|it| it.role == "leader")?;
            let machine = self.machines.iter().find(|it| it.name == leader.name)?;
            let mut arguments = ETCDCTL.to_vec();
            arguments.extend(["move-leader", target.id.as_str()]);
            Some(machine.try_pintle(&arguments))
        };
        wait_for("a new leader", transfer, |it| matches!(it, Some(Ok(_))));
        say(&format!("{name} leads the store"));
    }

    pub(super) fn kill(&mut self, index: usize) {
        self.assert_running();
        self.machines[index].kill();
        say(&format!("killed {}", self.machines[index].name));
    }

    pub(super) fn restart(&mut self, index: usize) {
        self.keep_log(&self.machines[index]);
        self.machines[index].respawn();
        self.machines[index].wait_until_ready();
        await_voters(self.server(), &VOTERS);
        say(&format!("{} is back", self.machines[index].name));
    }

    /// Waits until the schedule has backed up the database after `since`, and has deleted the old backups.
    pub(super) fn await_backup(&self, since: Timestamp) {
        let list = || self.backups();
        let is_new = |it: &Backup| it.created.parse::<Timestamp>().unwrap() > since;
        // A backup is added before the oldest is deleted.
        let backups = wait_for("a new backup, and few old ones", list, |backups| {
            backups.iter().any(is_new) && backups.len() <= RETENTION + 1
        });
        say(&format!("{backups:?}"));
    }

    /// Reads back the database's last backup with its snapshot. The newest snapshot may have no backup yet, and
    /// would get none while attempts to verify it hold the backups' Lease.
    pub(super) fn verify_backup(&self) {
        let verify = || {
            let backups = wait_for("a backup", || self.backups(), |all| !all.is_empty());
            let snapshot = backups.last().unwrap().snapshot.as_str();
            self.server().try_pintle(&["snapshot", "verify", snapshot])
        };
        let printed = wait_for_ok("an intact backup", verify);
        say(&printed);
        assert!(printed.contains(&format!("of {} is intact", self.database.claim())));
    }

    /// The database's backups, the oldest first.
    fn backups(&self) -> Vec<Backup> {
        let arguments = ["snapshot", "list", "--volumes", "-o", "json"];
        let listed = wait_for_ok("the backups", || self.server().try_pintle(&arguments));
        let mut backups: Vec<Backup> = serde_json::from_str(&listed).unwrap();
        backups.retain(|it| it.of == self.database.claim());
        backups
    }

    /// Appends the log of a machine's latest start to those of its earlier ones.
    fn keep_log(&self, machine: &Machine) {
        let path = self.logs.join(format!("{}.log", machine.name));
        let file = fs::File::options().create(true).append(true).open(&path);
        if let Err(error) = file.and_then(|mut file| file.write_all(machine.log().as_bytes())) {
            say(&format!("failed to write {}: {error}", path.display()));
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for machine in &self.machines {
            self.keep_log(machine);
        }
        if std::thread::panicking() {
            let server = self.server();
            let kubectl = harness::peers::kubectl().unwrap_or_default();
            let list = "get nodes,pods,endpointslices -A -o wide --request-timeout=10s";
            let listed = server.try_shell(&format!("'{}' {list}", kubectl.display()));
            say(&listed.unwrap_or_else(|error| error));
        }
    }
}

/// Starts the database on the node, and the other workloads.
fn deploy(server: &Machine, node: &Machine) -> Database {
    import_image(node);
    wait_for_ok("the Nodes", || server.try_kubectl("cordon one two three"));
    let database = Database::create(server, "shop");
    assert_eq!(database.node(server), node.name);
    server.kubectl("uncordon one two three");
    let create = "create table orders (id integer primary key, body text)";
    database.query(server, create).unwrap();
    server.apply(include_str!("workloads.yaml"));
    server.kubectl("-n shop rollout status daemonset churn");
    server.kubectl("-n shop wait --for=condition=Ready pod --all --timeout=220s");
    database
}

/// Events expire and checkpoints recur well within a quarter. By default, either could look like a leak for an hour.
fn server_flags(round_length: Duration) -> Vec<String> {
    let seconds = round_length.as_secs();
    vec![
        format!("--kube-apiserver-arg=event-ttl={seconds}s"),
        format!(
            "--kube-apiserver-arg=etcd-compaction-interval={}s",
            seconds / 2
        ),
        format!("--etcd-arg=snapshot-count={}", seconds * 5),
    ]
}

/// Writes a password file, and returns the flags for scheduled backups.
fn backup_flags(network: &Network, round_length: Duration) -> Vec<String> {
    let password = network.directory().join("password");
    fs::write(&password, "of the volumes\n").unwrap();
    let interval = round_length.max(MIN_BACKUP_INTERVAL);
    vec![
        format!("--volume-backup-password-file={}", password.display()),
        format!("--snapshot-dir={}/backups", network.directory().display()),
        format!("--snapshot-interval={}s", interval.as_secs()),
        format!("--snapshot-retention={RETENTION}"),
    ]
}
