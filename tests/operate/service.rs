//! `pintle service`, `pintle doctor` and the config file. A script stands in for `systemctl`, and a socket for
//! systemd's.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};

use harness::machines::{IMAGE, Machine, Network};
use harness::{DEADLINE, netns, output, wait_until};
use serde_json::Value;

/// Makes this mount namespace a host with systemd and an `/etc` of its own. Returns the directory in which `systemctl`
/// logs its `calls`, reads its `state`, and fails to restart if `broken` exists.
fn fake_systemd(network: &Network) -> PathBuf {
    let directory = network.directory().join("systemd");
    let shown = directory.display();
    netns::script(&format!(
        "mkdir -p {shown} /run/systemd
         mount -t tmpfs none {shown}
         mount -t tmpfs none /run/systemd
         cd {shown}
         mkdir upper work bin /run/systemd/system
         mount -t overlay overlay -o lowerdir=/etc,upperdir=upper,workdir=work /etc
         rm -rf /etc/pintle /etc/systemd/system/pintle*"
    ))
    .unwrap();
    let script = format!(
        "#!/bin/sh\ncd {shown}\necho \"$*\" >> calls\n\
         case $1 in is-system-running) cat state ;; restart) ! [ -e broken ] ;; esac\n"
    );
    let program = directory.join("bin/systemctl");
    fs::write(&program, script).unwrap();
    fs::set_permissions(program, fs::Permissions::from_mode(0o755)).unwrap();
    directory
}

/// Has the machine run `pintle` by a script that sets the variables of a unit.
fn supervise(machine: &mut Machine, systemd: &Path) {
    let (shown, program) = (systemd.display(), machine.program.display());
    let script = format!(
        "#!/bin/sh\nPATH={shown}/bin:$PATH NOTIFY_SOCKET={shown}/notify exec '{program}' \"$@\"\n"
    );
    machine.program = systemd.join("bin/pintle");
    fs::write(&machine.program, script).unwrap();
    fs::set_permissions(&machine.program, fs::Permissions::from_mode(0o755)).unwrap();
}

/// The names of the checks that fail.
fn failures(machine: &Machine, arguments: &[&str]) -> Vec<String> {
    let mut command = machine.command(&machine.program);
    let done = output(
        command.args(["doctor", "-o", "json"]).args(arguments),
        DEADLINE,
    )
    .unwrap();
    let report: Value = serde_json::from_slice(&done.stdout).unwrap();
    assert_eq!(report["ok"], done.status.success());
    let checks = report["checks"].as_array().unwrap().iter();
    // The others depend on the machine that runs the test.
    let failed = checks
        .filter(|it| it["status"] == "failure" && it["name"] != "disk" && it["name"] != "modules");
    failed
        .map(|it| it["name"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn install_keeps_secrets_private_and_rolls_back_a_failure() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let systemd = fake_systemd(&network);
    let mut machine = network.machine("one", 0);
    supervise(&mut machine, &systemd);
    let (unit, flags) = (
        "/etc/systemd/system/pintle.service",
        "/etc/pintle/service.yaml",
    );
    let read = |path: &str| fs::read_to_string(path).unwrap();
    let install =
        |words: &[&str]| machine.try_pintle(&[&["service", "install", "--"], words].concat());

    let error = install(&["up", "--kubelet-arg=max-pods=many"]).unwrap_err();
    assert!(
        error.contains("--max-pods") && !Path::new(unit).exists(),
        "{error}"
    );
    install(&["join", "--token=secret", "--data-dir=50% full"]).unwrap();
    let data_dir = machine.directory().join("50% full").display().to_string();
    assert!(read(unit).contains("Type=notify") && !read(unit).contains("secret"));
    assert!(read(flags).contains("token: secret") && read(flags).contains(&data_dir));
    assert_eq!(
        fs::metadata(flags).unwrap().permissions().mode() & 0o777,
        0o600
    );
    let error = machine.try_pintle(&["image", "ls"]).unwrap_err();
    assert!(error.contains(&data_dir), "{error}");

    let before = (read(unit), read(flags));
    install(&[]).unwrap();
    fs::write(systemd.join("broken"), "").unwrap();
    assert!(install(&["up"]).unwrap_err().contains("failed to start"));
    assert_eq!((read(unit), read(flags)), before);

    machine.pintle(&["service", "uninstall"]);
    assert!(!Path::new(unit).exists() && !Path::new("/etc/pintle").exists());
    let calls = fs::read_to_string(systemd.join("calls")).unwrap();
    assert!(
        calls.contains("stop pintle.service\nstop pintle-pods.service"),
        "{calls}"
    );
    fs::remove_dir("/run/systemd/system").unwrap();
    assert!(install(&[]).unwrap_err().contains("does not run systemd"));
    drop(machine);
    netns::script(&format!("umount -l /etc {}", systemd.display())).unwrap();
}

#[test]
fn a_member_of_the_store_is_a_separate_service_on_other_ports() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let systemd = fake_systemd(&network);
    let mut machine = network.machine("one", 0);
    supervise(&mut machine, &systemd);
    let service =
        |line: &str| machine.try_pintle(&Vec::from_iter(format!("service {line}").split(' ')));
    let installed = || {
        ["pintle", "pintle-etcd"]
            .map(|name| Path::new(&format!("/etc/systemd/system/{name}.service")).exists())
    };

    service("install --no-start up --data-dir=cluster").unwrap();
    let error = service("install etcd --data-dir=member").unwrap_err();
    assert!(error.contains("belongs to pintle.service"), "{error}");
    service("install --no-start up --store-port=3379").unwrap();
    service("install etcd --data-dir=member").unwrap();
    assert_eq!(installed(), [true, true]);
    service("uninstall etcd").unwrap();
    assert_eq!(installed(), [true, false]);
    service("install -- etcd").unwrap();
    service("uninstall").unwrap();
    assert_eq!(installed(), [false, true]);
    drop(machine);
    netns::script(&format!("umount -l /etc {}", systemd.display())).unwrap();
}

mod long {
    use super::*;

    #[test]
    fn pods_outlive_a_restart_and_end_gracefully_at_shutdown() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let systemd = fake_systemd(&network);
        let socket = UnixDatagram::bind(systemd.join("notify")).unwrap();
        socket.set_read_timeout(Some(DEADLINE)).unwrap();
        let mut machine = network.machine("one", 0);
        supervise(&mut machine, &systemd);
        let config = "\u{feff}shutdown-grace-period: 20s # comment\r\nkubelet-arg: max-pods=7\r\n";
        fs::write(machine.directory().join("config.yaml"), config).unwrap();
        assert_eq!(failures(&machine, &[]), [""; 0]);
        assert!(!machine.data_dir().exists());
        machine.spawn(&["up", "--config=config.yaml"]);
        let mut message = [0; 64];
        let length = socket.recv(&mut message).unwrap();
        assert_eq!(&message[..length], b"READY=1\n");
        assert!(machine.log().contains("The node one is ready"));
        assert_eq!(
            machine.kubectl("get node one -o jsonpath={.status.capacity.pods}"),
            "7"
        );
        assert_eq!(failures(&machine, &[]), [""; 0]);
        let second = failures(&machine, &["--data-dir=other", "--store-port=1234"]);
        assert_eq!(second, ["node", "ports", "ports", "ports"]);

        machine.import_image();
        machine.await_kubectl(
            "get serviceaccount default -o name",
            "serviceaccount/default",
        );
        let script = "trap 'echo term >> /out/events; exit' TERM; echo start >> /out/events; sleep 1000 & wait";
        let pod = serde_json::json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {
            "volumes": [{"name": "out", "hostPath": {"path": machine.directory()}}],
            "containers": [{
                "name": "c", "image": IMAGE, "command": ["sh", "-c", script],
                "volumeMounts": [{"name": "out", "mountPath": "/out"}],
                "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", "echo hook >> /out/events"]}}},
            }],
        }});
        machine.apply(&pod.to_string());
        let path = machine.directory().join("events");
        let events = || {
            fs::read_to_string(&path)
                .unwrap_or_default()
                .replace('\n', " ")
        };
        wait_until(|| events() == "start ");
        fs::write(systemd.join("state"), "running\n").unwrap();
        machine.stop();
        assert_eq!(events(), "start ");
        machine.pintle(&["service", "stop-pods"]);
        assert_eq!(events(), "start term ");

        machine.respawn();
        wait_until(|| events() == "start term start ");
        fs::write(systemd.join("state"), "stopping\n").unwrap();
        machine.stop();
        assert_eq!(events(), "start term start hook term ");

        // The pod's hostPath outlasts a purge.
        fs::write(systemd.join("state"), "running\n").unwrap();
        for (flags, expected) in [
            ("--now", "start "),
            ("", "start hook term "),
            ("--purge", "start hook term "),
        ] {
            fs::remove_file(&path).unwrap();
            machine.respawn();
            wait_until(|| events() == "start ");
            let program = machine.program.display();
            let said = machine.shell(&format!("PINTLE_STOP_NOW= '{program}' down {flags} 2>&1"));
            assert!(machine.wait());
            assert_eq!(events(), expected, "{said}");
            let has_waited = said.contains("up to 30 s") && said.contains("default/a");
            assert_eq!(has_waited, flags != "--now", "{said}");
        }
        drop(machine);
        netns::script(&format!("umount -l /etc {}", systemd.display())).unwrap();
    }
}
