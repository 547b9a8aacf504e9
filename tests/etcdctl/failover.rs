//! Our etcdctl with several endpoints while members fail, and locks that are lost all the same.

use std::path::Path;

use harness::{Cluster, ClusterOptions, DEADLINE, Held, eventually, wait_until};

use crate::process::Etcdctl;

/// A job that runs until the file `done` appears, or its directory is removed with the test.
const JOB: &str = "echo started; while [ -e stdout ] && [ ! -e done ]; do sleep 0.1; done";
/// A job whose child ignores SIGTERM, and prints its process ID.
const STUBBORN_JOB: &str =
    r#"sh -c 'trap "" TERM; echo $$; while [ -e stdout ]; do sleep 0.1; done'; true"#;

#[derive(Clone, Copy)]
enum Fault {
    Killed,
    Stopped,
    Hung,
    Isolated,
}

/// A cluster with authentication, whose tokens expire unless they are in constant use.
struct Fixture {
    cluster: Cluster,
    endpoints: String,
}

impl Fixture {
    fn start(size: usize, links: bool) -> Self {
        let options = ClusterOptions::new(harness::binary("etcd").unwrap(), size);
        let options = options.flags(["--auth-token-ttl=4", "--bcrypt-cost=4"]);
        let cluster = Cluster::start(ClusterOptions { links, ..options }).unwrap();
        let endpoints: Vec<String> = (0..size).map(|member| cluster.endpoint(member)).collect();
        let endpoints = endpoints.join(",");
        let fixture = Self { cluster, endpoints };
        for line in [
            "user add root:pw",
            "user grant-role root root",
            "auth enable",
        ] {
            fixture.spawn(line).succeeds();
        }
        fixture
    }

    fn spawn(&self, line: &str) -> Etcdctl {
        self.spawn_at(&self.endpoints, line, &[])
    }

    fn spawn_job(&self, line: &str, script: &str) -> Etcdctl {
        self.spawn_at(&self.endpoints, line, &["--", "sh", "-c", script])
    }

    fn spawn_at(&self, endpoints: &str, line: &str, rest: &[&str]) -> Etcdctl {
        let variables = [
            ("ETCDCTL_ENDPOINTS", endpoints),
            ("ETCDCTL_USER", "root:pw"),
            ("ETCDCTL_DIAL_TIMEOUT", "10s"),
            ("ETCDCTL_COMMAND_TIMEOUT", "10s"),
            // A hung member must be left without the help of HTTP/2 pings.
            ("ETCDCTL_KEEPALIVE_TIME", "1h"),
        ];
        let arguments: Vec<&str> = line.split(' ').chain(rest.iter().copied()).collect();
        Etcdctl::start(&variables, &arguments)
    }

    /// Repeats a command until it succeeds with the expected output.
    #[track_caller]
    fn until(&self, line: &str, is_expected: impl Fn(&str) -> bool) {
        let holds = eventually(DEADLINE, || {
            let mut etcdctl = self.spawn(line);
            etcdctl.exit_code() == 0 && is_expected(&etcdctl.stdout())
        });
        assert!(holds, "{line}");
    }

    #[track_caller]
    fn await_queue(&self, name: &str, length: usize) {
        let line = format!("get {name}/ --prefix --keys-only");
        self.until(&line, |keys| keys.split_whitespace().count() == length);
    }

    fn follower(&self) -> usize {
        let status = self.spawn("endpoint status").succeeds();
        let is_follower = |line: &str| !line.contains(", true, ");
        status.lines().position(is_follower).unwrap()
    }

    fn inflict(&mut self, fault: Fault, member: usize) {
        match fault {
            Fault::Killed => self.cluster.kill(member),
            Fault::Stopped => drop(self.cluster.stop(member).unwrap()),
            Fault::Hung => self.cluster.pause(member).unwrap(),
            Fault::Isolated => self.cluster.links().isolate(member),
        }
    }

    fn repair(&mut self, fault: Fault, member: usize) {
        match fault {
            Fault::Killed | Fault::Stopped => self.cluster.launch(&[member]).unwrap(),
            Fault::Hung => self.cluster.resume(member).unwrap(),
            Fault::Isolated => self.cluster.links().heal(Held::Delivered),
        }
        let endpoint = self.cluster.endpoint(member);
        let serves = || self.spawn_at(&endpoint, "get k", &[]).exit_code() == 0;
        wait_until(serves);
    }
}

/// Inflicts the fault on each member in turn, so that it hits every command whichever member that has chosen.
fn outlive(fault: Fault) {
    let mut fixture = Fixture::start(3, matches!(fault, Fault::Isolated));
    let mut holder = fixture.spawn_job("lock job --ttl=30", JOB);
    holder.awaits(|out| out == "started\n");
    let mut second = fixture.spawn_job("lock job --ttl=30", JOB);
    fixture.await_queue("job", 2);
    let mut third = fixture.spawn_job("lock job --ttl=30", "exit 7");
    fixture.await_queue("job", 3);
    let queue = fixture.spawn("get job/ --prefix -w fields").succeeds();
    let mut leader = fixture.spawn("elect chief alpha");
    let mut observer = fixture.spawn("elect chief --listen");
    observer.awaits(|out| out.ends_with("alpha\n"));
    let candidate = fixture.spawn("elect chief beta");
    fixture.await_queue("chief", 2);
    let granted = fixture.spawn("lease grant 18").succeeds();
    let lease = granted.split(' ').nth(1).unwrap();
    let keep_alive = fixture.spawn(&format!("lease keep-alive {lease}"));
    let watch = fixture.spawn("watch from/ --prefix --rev=1");
    let exec = fixture.spawn_job("watch from/ --prefix --rev=1", "echo ran");
    let mut interactive = fixture.spawn("watch -i");
    interactive.type_line("watch from/ --prefix --rev=1");
    let _mirror = fixture.spawn(&format!(
        "make-mirror {} --dest-user=root:pw --prefix=from/ --dest-prefix=to/",
        fixture.endpoints
    ));
    let propagates = |fixture: &Fixture, value: &str| {
        fixture.until(&format!("put from/k {value}"), |out| out == "OK\n");
        for watch in [&watch, &exec, &interactive] {
            watch.awaits(|events| events.contains(value));
        }
        fixture.until("get to/k", |out| out.contains(value));
    };
    propagates(&fixture, "before");

    for member in 0..3 {
        fixture.inflict(fault, member);
        let renewals = keep_alive.stdout().matches("keepalived").count();
        propagates(&fixture, &format!("without-{member}"));
        keep_alive.awaits(|out| out.matches("keepalived").count() > renewals);
        fixture.repair(fault, member);
    }

    propagates(&fixture, "after");
    let history = fixture.spawn("watch from/ --prefix --rev=1");
    watch.awaits(|events| events == history.stdout());
    interactive.awaits(|events| events == history.stdout());
    exec.awaits(|events| events.replace("ran\n", "") == history.stdout());
    exec.awaits(|events| events.matches("ran").count() == events.matches("PUT").count());

    let keys = |fields: &str| fields[fields.find("\"Key\"").unwrap()..].to_owned();
    fixture.until("get job/ --prefix -w fields", |now| {
        keys(now) == keys(&queue)
    });
    assert_eq!(second.stdout(), "");
    holder.touch("done");
    holder.succeeds();
    second.awaits(|out| out == "started\n");
    second.touch("done");
    second.succeeds();
    assert_eq!(third.exit_code(), 7);

    assert_eq!(candidate.stdout(), "");
    leader.interrupt();
    leader.succeeds();
    candidate.awaits(|out| out.ends_with("beta\n"));
    observer.awaits(|out| out.ends_with("beta\n"));
    observer.interrupt();
    assert_eq!(observer.succeeds(), leader.stdout() + &candidate.stdout());
}

#[track_caller]
fn assert_lost(etcdctl: &mut Etcdctl, cause: &str) {
    assert_eq!(etcdctl.exit_code(), 1);
    let stderr = etcdctl.stderr();
    let is_reported = stderr.contains(cause) && stderr.ends_with("session expired\n");
    assert!(is_reported, "{stderr}");
}

#[track_caller]
fn assert_job_ended(mut holder: Etcdctl, cause: &str) {
    assert_lost(&mut holder, cause);
    // A zombie has no working directory.
    let cwd = format!("/proc/{}/cwd", holder.stdout().trim());
    wait_until(|| !Path::new(&cwd).exists());
}

mod long {
    use super::*;

    #[test]
    fn long_running_commands_outlive_killed_members() {
        outlive(Fault::Killed);
    }

    #[test]
    fn long_running_commands_outlive_stopping_members() {
        outlive(Fault::Stopped);
    }

    #[test]
    fn long_running_commands_outlive_hung_members() {
        outlive(Fault::Hung);
    }

    #[test]
    fn long_running_commands_outlive_isolated_members() {
        outlive(Fault::Isolated);
    }

    #[test]
    fn writes_avoid_a_member_that_is_cut_off_and_are_sent_once() {
        let fixture = Fixture::start(3, true);
        let follower = fixture.follower();
        let first = fixture.cluster.endpoint(follower);
        let endpoints = format!("{first},{first},{}", fixture.endpoints);
        // It still receives from the leader, so only a round trip shows that it cannot serve.
        fixture.cluster.links().cut_outbound(follower);
        for _ in 0..4 {
            fixture.spawn_at(&endpoints, "put k v", &[]).succeeds();
        }
        fixture.cluster.links().isolate(follower);
        for _ in 0..4 {
            fixture.spawn_at(&endpoints, "put k v", &[]).succeeds();
        }
        fixture.cluster.links().heal(Held::Delivered);
        fixture.until("get k -w fields", |out| out.contains("\"Version\" : 8\n"));
    }

    #[test]
    fn a_lock_is_released_although_its_member_was_down_when_the_job_ended() {
        let mut fixture = Fixture::start(1, false);
        let mut holder = fixture.spawn_job("lock job --ttl=600", &format!("{JOB}; echo ended"));
        holder.awaits(|out| out == "started\n");
        fixture.cluster.kill(0);
        holder.touch("done");
        holder.awaits(|out| out.ends_with("ended\n"));
        fixture.cluster.launch(&[0]).unwrap();
        holder.succeeds();
        fixture.await_queue("job", 0);
    }

    #[test]
    fn a_revoked_lease_ends_holder_waiter_and_leader() {
        let fixture = Fixture::start(1, false);
        // No renewal is due during the test, so only a watch can notice the loss.
        let holder = fixture.spawn_job("lock job --ttl=600", STUBBORN_JOB);
        holder.awaits(|out| out.ends_with('\n'));
        let mut waiter = fixture.spawn("lock job --ttl=600");
        fixture.await_queue("job", 2);
        let revoke_newest = |name: &str| {
            let line = format!("get {name}/ --prefix --keys-only --sort-by=CREATE");
            let keys = fixture.spawn(&line).succeeds();
            let lease = keys.trim().rsplit('/').next().unwrap();
            fixture.spawn(&format!("lease revoke {lease}")).succeeds();
        };
        revoke_newest("job");
        assert_lost(&mut waiter, "revoked");
        revoke_newest("job");
        assert_job_ended(holder, "revoked");

        let mut leader = fixture.spawn("elect chief alpha");
        leader.awaits(|out| out.ends_with("alpha\n"));
        revoke_newest("chief");
        assert_lost(&mut leader, "revoked");
    }

    #[test]
    fn a_job_is_ended_when_no_member_responds_for_a_ttl() {
        let mut fixture = Fixture::start(1, false);
        let holder = fixture.spawn_job("lock job --ttl=4", STUBBORN_JOB);
        holder.awaits(|out| out.ends_with('\n'));
        fixture.cluster.pause(0).unwrap();
        assert_job_ended(holder, "no member renewed it");
    }

    #[test]
    fn a_waiter_keeps_its_position_when_its_lease_outlives_an_outage() {
        let mut fixture = Fixture::start(1, false);
        let holder = fixture.spawn_job("lock job --ttl=6", STUBBORN_JOB);
        holder.awaits(|out| out.ends_with('\n'));
        let mut waiter = fixture.spawn_job("lock job --ttl=4", "exit 7");
        fixture.await_queue("job", 2);
        fixture.cluster.kill(0);
        assert_job_ended(holder, "no member renewed it");
        fixture.cluster.launch(&[0]).unwrap();
        assert_eq!(waiter.exit_code(), 7);
    }
}
