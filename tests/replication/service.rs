//! `etcd service`, in namespaces with an `/etc` of their own. `service/systemctl.sh` stands in for systemd, and runs
//! the real member as the unit says.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

use harness::machines::result;
use harness::{DEADLINE, Process, netns, output, wait_for_ok};
use tempfile::TempDir;

const UNIT: &str = "/etc/systemd/system/pintle-etcd.service";
const SETTINGS: &str = "/etc/default/pintle-etcd";

struct Host(TempDir);

impl Host {
    /// Reruns the calling test in namespaces, and returns the host there.
    fn isolated() -> Option<Self> {
        let is_inside = netns::isolate();
        if !is_inside.unwrap_or_else(|error| panic!("{error}")) {
            return None;
        }
        let setup = "mount -t tmpfs none /run
            mkdir -p /run/systemd/system /run/upper /run/work /run/bin
            mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work /etc
            mount -t tmpfs none /lib/systemd/system
            install /dev/null /run/bin/systemctl
            ln -s systemctl /run/bin/journalctl";
        netns::script(setup).unwrap();
        netns::script(&format!("rm -f {UNIT} {SETTINGS}")).unwrap();
        fs::write("/run/bin/systemctl", include_str!("service/systemctl.sh")).unwrap();
        Some(Self(TempDir::with_prefix("50% $full ").unwrap()))
    }

    /// A command line of one of the store's programs, after any `NAME=value` words.
    fn command(&self, line: &str) -> Command {
        let variables = Vec::from_iter(line.split(' ').map_while(|word| word.split_once('=')));
        let mut words = line.split(' ').skip(variables.len());
        let mut command = Command::new(harness::binary(words.next().unwrap()).unwrap());
        command.args(words).current_dir(self.0.path());
        command
            .env_clear()
            .envs(variables)
            .env("PATH", "/run/bin:/usr/bin:/bin");
        command
    }

    fn run(&self, line: &str) -> Result<String, String> {
        result(output(&mut self.command(line), DEADLINE).unwrap())
    }

    /// Runs etcdctl once the member serves.
    fn etcdctl(&self, arguments: &str) -> String {
        wait_for_ok(arguments, || self.run(&format!("etcdctl {arguments}")))
    }

    #[track_caller]
    fn refuses(&self, flags: &str, cause: &str) {
        let files = || [UNIT, SETTINGS].map(|path| fs::read(path).ok());
        let before = files();
        let error = self
            .run(&format!("etcd service install {flags}"))
            .unwrap_err();
        assert!(error.contains(cause), "{flags}: {error}");
        assert_eq!(files(), before);
    }
}

#[test]
fn bad_settings_are_refused_before_anything_is_written() {
    let Some(host) = Host::isolated() else {
        return;
    };
    let here = host.0.path();
    fs::write(here.join("relative.yaml"), "data-dir: data").unwrap();
    fs::create_dir_all(here.join("go/member/wal")).unwrap();
    fs::write(
        here.join("go/member/wal/0000000000000000-0000000000000000.wal"),
        "x",
    )
    .unwrap();
    let _taken = TcpListener::bind("127.0.0.1:2379").unwrap();
    for (flags, cause) in [
        ("--nmae=a", "flag provided but not defined"),
        ("--election-timeout=1", "--election-timeout"),
        (
            "--name=a --initial-cluster=b=http://127.0.0.1:2380",
            "\"a\"",
        ),
        ("--force-new-cluster", "every restart"),
        ("--initial-cluster-token=", "is empty"),
        ("--name=a\nb", "one line"),
        (
            "--trusted-ca-file=missing.crt",
            "/missing.crt: No such file",
        ),
        (
            "--listen-peer-urls=https://127.0.0.1:2380",
            "needs a certificate",
        ),
        ("--config-file=relative.yaml", "would be ignored"),
        ("--data-dir=go", "the data of another etcd"),
        ("--name=a", "failed to listen on http://localhost:2379"),
    ] {
        host.refuses(&format!("--data-dir=data {flags}"), cause);
    }
    let help = host.run("etcd service install --name=a --help").unwrap();
    assert!(help.contains("--initial-cluster"), "{help}");
    host.refuses("--config-file=relative.yaml", "the path data is relative");
    fs::write("/lib/systemd/system/pintle-etcd.service", "").unwrap();
    host.refuses("--data-dir=data", "the package pintle-etcd provides");
    fs::write(UNIT, "[Service]").unwrap();
    host.refuses("--data-dir=data", "was not written by Pintle");
    assert!(!here.join("data").exists() && !Path::new("/run/reloaded").exists());
}

#[test]
fn keys_survive_new_flags_a_failed_start_and_an_uninstall() {
    let Some(host) = Host::isolated() else {
        return;
    };
    let flags = "--data-dir data --log-outputs=stderr,log --initial-cluster-token=secret";
    host.run(&format!("ETCD_NAME=one etcd service install {flags}"))
        .unwrap();
    host.etcdctl("put key value");
    assert!(host.etcdctl("member list").contains(", one, "));
    assert!(
        ["data/member", "log"]
            .iter()
            .all(|it| host.0.path().join(it).exists())
    );
    assert!(!fs::read_to_string(UNIT).unwrap().contains("secret"));
    assert_eq!(fs::metadata(SETTINGS).unwrap().mode() & 0o777, 0o600);

    let _taken = TcpListener::bind("127.0.0.1:2381").unwrap();
    host.refuses(
        "--listen-metrics-urls=http://127.0.0.1:2381",
        "already in use",
    );
    host.refuses(
        "--name=one --initial-cluster=one=http://localhost:2380,two=http://127.0.0.2:2380",
        "--initial-cluster would be ignored",
    );
    assert_eq!(host.etcdctl("get key"), "key\nvalue\n");
    let report = host.run("etcd service install --name=one").unwrap();
    assert!(report.starts_with("The member is serving"), "{report}");

    host.run("etcd service uninstall").unwrap();
    assert!(!Path::new(UNIT).exists());
    drop(TcpListener::bind("127.0.0.1:2379").unwrap());
    host.run("etcd service install").unwrap();
    assert_eq!(host.etcdctl("get key"), "key\nvalue\n");
}

#[test]
fn the_first_member_is_installed_without_its_quorum() {
    let Some(host) = Host::isolated() else {
        return;
    };
    let flags = |at: u8| {
        format!(
            "--name=m{at} --data-dir=m{at} --initial-cluster=m1=http://127.0.0.1:2380,m2=http://127.0.0.2:2380 \
             --listen-peer-urls=http://127.0.0.{at}:2380 --initial-advertise-peer-urls=http://127.0.0.{at}:2380 \
             --listen-client-urls=http://127.0.0.{at}:2379 --advertise-client-urls=http://127.0.0.{at}:2379"
        )
    };
    let report = host
        .run(&format!("etcd service install {}", flags(1)))
        .unwrap();
    assert!(report.contains("most members are running"), "{report}");
    let _second = Process::start(
        &mut host.command(&format!("etcd {}", flags(2))),
        "/run/second",
    );
    assert_eq!(host.etcdctl("put key value"), "OK\n");
}

#[test]
fn a_directory_from_a_terminal_is_taken_over_with_its_owner() {
    let Some(host) = Host::isolated() else {
        return;
    };
    let member = host.0.path().join("default.etcd/member");
    fs::create_dir_all(&member).unwrap();
    std::os::unix::fs::chown(member, Some(1234), Some(5678)).unwrap();
    host.run("etcd service install --no-start").unwrap();
    let unit = fs::read_to_string(UNIT).unwrap();
    for text in [
        "\nUser=1234\nGroup=5678\n",
        "50%% $full",
        "/default.etcd\"\n",
    ] {
        assert!(unit.contains(text), "{unit}");
    }
    assert!(!Path::new("/run/pid").exists());
}
