//! The job of our `etcdctl lock`: it gets signals, keeps the terminal, and neither outlives etcdctl nor its lock.

use std::path::Path;

use harness::{Server, Signal, wait_until};
use rustix::process::{Pid, kill_process, kill_process_group};

use crate::process::Etcdctl;

/// Runs until the file `done` appears, or its directory is removed with the test.
const IDLE: &str = "while [ -e stdout ] && [ ! -e done ]; do sleep 0.05; done";
/// Prints the IDs of the job, a child, and an orphan in a session of its own. The last two ignore SIGTERM.
const FAMILY: &str = r#"stubborn='trap "" TERM; echo $$; eval "$IDLE"'
    echo $$; sh -c "$stubborn" & (setsid sh -c "$stubborn" &); wait"#;
const LOCK: &str = r#""$ETCDCTL" lock job --ttl=$TTL -- /bin/sh -c "$JOB""#;
/// The TTL in seconds of a lock that must not expire.
const LONG: &str = "600";

struct Fixture(Server);

impl Fixture {
    fn start() -> Self {
        Self(Server::start(harness::binary("etcd").unwrap(), &[]).unwrap())
    }

    /// Runs a shell's command line, which may contain [`LOCK`].
    fn shell(&self, line: &str, ttl: &str, job: &str) -> Etcdctl {
        let etcdctl = std::path::absolute(harness::binary("etcdctl").unwrap()).unwrap();
        let variables = [
            ("ETCDCTL", etcdctl.to_str().unwrap()),
            ("ETCDCTL_ENDPOINTS", &self.0.endpoint()),
            ("IDLE", IDLE),
            ("JOB", job),
            ("TTL", ttl),
        ];
        // The tests themselves may run with ignored signals.
        let arguments = ["--default-signal", "sh", "-c", &format!("exec {line}")];
        Etcdctl::start_by(Path::new("env"), &variables, &arguments)
    }

    fn is_locked(&self) -> bool {
        let get = ["--endpoints", &self.0.endpoint(), "get", "--prefix", "job/"];
        !Etcdctl::start(&[], &get).succeeds().is_empty()
    }
}

/// Waits until the job has printed `count` process IDs.
fn pids(holder: &Etcdctl, count: usize) -> Vec<Pid> {
    holder.awaits(|out| out.matches('\n').count() == count);
    let parse = |line: &str| Pid::from_raw(line.trim().parse().unwrap()).unwrap();
    holder.stdout().lines().map(parse).collect()
}

fn is_running(pid: &Pid) -> bool {
    // A zombie has no working directory.
    Path::new(&format!("/proc/{}/cwd", pid.as_raw_nonzero())).exists()
}

#[test]
fn signals_reach_the_job_which_keeps_the_lock_until_it_exits() {
    let fixture = Fixture::start();
    let job = r#"for name in HUP INT QUIT TERM USR1 USR2; do trap "echo $name" $name; done
        echo started; eval "$IDLE"; exit 7"#;
    let mut holder = fixture.shell(LOCK, LONG, job);
    holder.awaits(|out| out == "started\n");
    for (signal, name) in [
        (Signal::HUP, "HUP\n"),
        (Signal::INT, "INT\n"),
        (Signal::QUIT, "QUIT\n"),
        (Signal::TERM, "TERM\n"),
        (Signal::USR1, "USR1\n"),
        (Signal::USR2, "USR2\n"),
    ] {
        kill_process(holder.pid(), signal).unwrap();
        holder.awaits(|out| out.ends_with(name));
    }
    assert!(fixture.is_locked());
    holder.touch("done");
    assert_eq!(holder.exit_code(), 7);
    assert!(!fixture.is_locked());
}

#[test]
fn a_stopped_job_holds_the_lock_while_its_child_cleans_up() {
    let fixture = Fixture::start();
    let job = r#"(trap 'echo cleaning' TERM; echo started; eval "$IDLE") & wait"#;
    let mut holder = fixture.shell(LOCK, LONG, job);
    holder.awaits(|out| out == "started\n");
    kill_process(holder.pid(), Signal::TERM).unwrap();
    holder.awaits(|out| out.ends_with("cleaning\n"));
    assert!(fixture.is_locked());
    holder.touch("done");
    assert_eq!(holder.exit_code(), 255);
    assert!(holder.stderr().ends_with("Error: signal: terminated\n"));
    assert!(!fixture.is_locked());
}

#[test]
fn no_descendant_outlives_a_hangup_or_the_supervisor() {
    let fixture = Fixture::start();
    for is_hangup in [true, false] {
        let mut holder = fixture.shell(LOCK, "3", &format!("echo $PPID; {FAMILY}"));
        let family = pids(&holder, 4);
        if is_hangup {
            kill_process(holder.pid(), Signal::HUP).unwrap();
        } else {
            kill_process(family[0], Signal::KILL).unwrap();
        }
        assert_ne!(holder.exit_code(), 0);
        assert!(!family[1..].iter().any(is_running));
    }
}

#[test]
fn no_descendant_outlives_a_kill_of_etcdctl_or_its_group() {
    for kill in [kill_process, kill_process_group] {
        let fixture = Fixture::start();
        let job = format!("echo $PPID; {FAMILY}");
        let holder = fixture.shell(&format!("setsid {LOCK}"), LONG, &job);
        let family = pids(&holder, 4);
        wait_until(|| rustix::process::getsid(Some(family[0])) == Ok(family[0]));
        kill(holder.pid(), Signal::KILL).unwrap();
        wait_until(|| !family.iter().any(is_running));
        assert!(fixture.is_locked());
    }
}

#[test]
fn the_job_dies_if_etcdctl_and_the_supervisor_are_both_killed() {
    let fixture = Fixture::start();
    let holder = fixture.shell(LOCK, LONG, r#"echo $PPID; echo $$; eval "$IDLE""#);
    let family = pids(&holder, 2);
    kill_process(holder.pid(), Signal::STOP).unwrap();
    kill_process(family[0], Signal::KILL).unwrap();
    kill_process(holder.pid(), Signal::KILL).unwrap();
    wait_until(|| !is_running(&family[1]));
    assert!(fixture.is_locked());
}

#[test]
fn nohup_protects_the_job_and_a_finished_job_may_leave_a_daemon() {
    let fixture = Fixture::start();
    let job = r#"(while [ -e stdout ]; do sleep 0.05; done) & echo $!; eval "$IDLE"; kill -HUP $$"#;
    let mut holder = fixture.shell(&format!("nohup {LOCK}"), LONG, job);
    let daemon = pids(&holder, 1)[0];
    kill_process(holder.pid(), Signal::HUP).unwrap();
    holder.touch("done");
    holder.succeeds();
    assert!(!fixture.is_locked());
    assert!(is_running(&daemon));
}

#[test]
fn a_job_reads_the_terminal_and_gets_one_interrupt_for_a_ctrl_c() {
    let fixture = Fixture::start();
    let job = r#"trap 'echo interrupted' INT; trap 'exit 7' TERM
        cut -d' ' -f4 /proc/$PPID/stat; read name < /dev/tty; echo "hello $name"; eval "$IDLE""#;
    // A shell stays in between, because `script` pauses when its own child does.
    let line = format!("script -qec 'trap : INT; {LOCK}; exit $?' /dev/null");
    let mut terminal = fixture.shell(&line, LONG, job);
    let etcdctl = pids(&terminal, 1)[0];
    terminal.type_line("you");
    terminal.awaits(|out| out.contains("hello you"));
    // With etcdctl paused, the kernel cannot merge a second signal with the first.
    kill_process(etcdctl, Signal::STOP).unwrap();
    terminal.type_line("\x03");
    terminal.awaits(|out| out.contains("interrupted"));
    kill_process(etcdctl, Signal::CONT).unwrap();
    kill_process(etcdctl, Signal::TERM).unwrap();
    assert_eq!(terminal.exit_code(), 7);
    assert_eq!(terminal.stdout().matches("interrupted").count(), 1);
}

#[test]
fn a_closed_terminal_ends_the_job_and_releases_the_lock() {
    let fixture = Fixture::start();
    let line = format!("script -qec 'exec {LOCK}' /dev/null");
    let terminal = fixture.shell(&line, LONG, r#"echo $$; eval "$IDLE""#);
    let job = pids(&terminal, 1)[0];
    kill_process(terminal.pid(), Signal::KILL).unwrap();
    wait_until(|| !fixture.is_locked());
    assert!(!is_running(&job));
}

#[test]
fn failed_jobs_have_the_exit_codes_and_messages_of_etcdctl() {
    let fixture = Fixture::start();
    for (job, code, message) in [
        ("sh -c 'exit 7'", 7, "exit status 7"),
        ("sh -c 'kill -9 $$'", 255, "signal: killed"),
        (
            "/missing",
            1,
            "fork/exec /missing: no such file or directory",
        ),
        (
            "missing",
            1,
            r#"exec: "missing": executable file not found in $PATH"#,
        ),
    ] {
        let mut holder = fixture.shell(&format!(r#""$ETCDCTL" lock job -- {job}"#), LONG, "");
        assert_eq!(holder.exit_code(), code);
        assert_eq!(holder.stderr(), format!("Error: {message}\n"));
    }
}

#[test]
fn a_file_that_is_no_program_is_not_handed_to_the_shell() {
    let line = r#"sh -c 'echo true > text; chmod +x text; "$ETCDCTL" lock job ./text'"#;
    let fixture = Fixture::start();
    let mut holder = fixture.shell(line, LONG, "");
    assert_eq!(holder.exit_code(), 1);
    assert_eq!(
        holder.stderr(),
        "Error: fork/exec ./text: exec format error\n"
    );
}
