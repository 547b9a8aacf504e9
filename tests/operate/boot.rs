//! Boots under awkward conditions: without a network or a server, with a wrong clock, and from a cloned disk.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;
use std::time::{Duration, SystemTime};

use harness::machines::{IMAGE, Machine, Network};
use harness::{Signal, wait_until};

use crate::join::{copy_disk, create, serve};

const DAY: i64 = 24 * 3600;

/// Sets the clock of the machine's `pintle` commands, in seconds from the real time. It applies to those that have
/// started since the first call.
fn set_clock(machine: &mut Machine, offset: i64) {
    let clock = machine.directory().join("clock");
    fs::write(clock.with_extension("new"), format!("{offset:+}")).unwrap();
    fs::rename(clock.with_extension("new"), &clock).unwrap();
    let wrapper = machine.directory().join("pintle");
    if machine.program == wrapper {
        return;
    }
    let script = format!(
        "#!/bin/sh
         export FAKETIME_TIMESTAMP_FILE='{}' FAKETIME_CACHE_DURATION=1 FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1
         export FAKETIME_DISABLE_SHM=1 FAKETIME_FORCE_MONOTONIC_FIX=0
         LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1) exec '{}' \"$@\"\n",
        clock.display(),
        machine.program.display()
    );
    fs::write(&wrapper, script).unwrap();
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)).unwrap();
    machine.program = wrapper;
}

fn issued(machine: &Machine, name: &str) -> SystemTime {
    let pem = fs::read_to_string(machine.data_dir().join(format!("pki/{name}.crt")));
    pki::CertificateInfo::of(&pem.unwrap()).unwrap().issued()
}

fn is_from_the_future(machine: &Machine, name: &str) -> bool {
    issued(machine, name) > SystemTime::now() + Duration::from_secs(3600)
}

/// Writes a static pod that is on the pod network, and creates the file `started`.
fn write_static_pod(machine: &Machine) {
    let pod = serde_json::json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "static"}, "spec": {
        "volumes": [{"name": "out", "hostPath": {"path": machine.directory()}}],
        "containers": [{
            "name": "c", "image": IMAGE, "command": ["sh", "-c", "touch /out/started; exec sleep 1000"],
            "volumeMounts": [{"name": "out", "mountPath": "/out"}],
        }],
    }});
    let directory = machine.directory().join("manifests");
    fs::create_dir(&directory).unwrap();
    fs::write(directory.join("pod.json"), pod.to_string()).unwrap();
}

/// Reboots a machine without a network, and waits for its static pod.
fn boot_offline(machine: &mut Machine) {
    let started = machine.directory().join("started");
    wait_until(|| started.exists());
    machine.reset().unwrap();
    fs::remove_file(&started).unwrap();
    // A reboot empties /run.
    let marker = format!("/run/pintle/{}/identity-checked", machine.node_id());
    machine.shell(&format!("rm -f {marker}; ip address flush dev eth0"));
    machine.respawn();
    wait_until(|| started.exists());
}

mod long {
    use super::*;

    #[test]
    fn machines_boot_without_a_network_and_a_clone_is_refused() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = network.machine("server", 0);
        let mut node = network.machine("node", 0);
        let manifests = "--pod-manifest-path=manifests";
        write_static_pod(&server);
        write_static_pod(&node);
        server.start(&["up", manifests]);
        server.import_image();
        let kubeconfig = format!(
            "--kubeconfig={}/admin.kubeconfig",
            server.data_dir().display()
        );
        node.start(&["join", manifests, &kubeconfig, "--server", &server.url()]);
        node.import_image();
        let ready =
            "get nodes -o jsonpath={.items[*].status.conditions[?(@.type==\"Ready\")].status}";
        server.await_kubectl(ready, "True True");
        wait_until(|| node.data_dir().join("pki/pod-cidr").exists());

        let mut clone = network.machine("clone", 0);
        node.signal(Signal::STOP);
        copy_disk(&node, &clone);
        node.signal(Signal::CONT);
        clone.spawn(&["join"]);
        assert!(!clone.wait());
        let refusal = format!("the node node is already running at {}", node.address);
        assert!(clone.log().contains(&refusal), "{}", clone.log());
        let address = "get node node -o jsonpath={.status.addresses[0].address}";
        assert_eq!(server.kubectl(address), node.address.to_string());
        // It does not take over while the original is silent.
        node.signal(Signal::STOP);
        clone.spawn(&["join"]);
        assert!(!clone.wait());
        // If it is told to, the original's return is reported.
        let mark = clone.data_dir().join("pki/copied");
        let aside = clone.directory().join("copied");
        fs::rename(&mark, &aside).unwrap();
        clone.start(&["join"]);
        server.await_kubectl(address, &clone.address.to_string());
        node.signal(Signal::CONT);
        wait_until(|| {
            server
                .printed_status()
                .contains("node node runs on two machines")
        });
        clone.stop();
        // A copy that is refused forgets the original's name when it is reset.
        fs::rename(aside, mark).unwrap();
        assert!(clone.pintle(&["server", "reset"]).contains("--node-name"));
        assert!(!clone.data_dir().join("pintle.node").exists());

        // Later releases have to read these formats.
        let record =
            |name: &str| fs::read_to_string(node.data_dir().join("pki").join(name)).unwrap();
        let range = server.kubectl("get node node -o jsonpath={.spec.podCIDR}");
        assert_eq!(record("pod-cidr"), format!("{range}\n"));
        assert_eq!(record("node-address"), "10.99.0.2\n");

        boot_offline(&mut server);
        boot_offline(&mut node);
        server.set_address(server.address);
        node.set_address(Ipv4Addr::new(10, 99, 0, 77));
        server.await_kubectl(address, "10.99.0.77");
        for machine in [&server, &node] {
            wait_until(|| machine.shell("ip address show label lo:pintle").is_empty());
        }
        wait_until(|| server.try_pintle(&["status"]).is_ok());
    }

    #[test]
    fn wrong_clocks_harm_nothing_once_they_are_corrected() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = serve(&network, "server", &[]);
        let mut node = network.machine("node", 0);
        node.start(&["join", "--token", &create(&server, &[])]);
        server.await_kubectl("get nodes -o name", "node/node");
        node.stop();
        server.stop();

        // Neither starts in 1970, and a node does not take a clock that is years ahead for an expiry.
        let ca = issued(&server, "ca");
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
        for machine in [&mut server, &mut node] {
            set_clock(machine, DAY - i64::try_from(now).unwrap());
            machine.respawn();
            wait_until(|| machine.log().contains("the clock reads 1970"));
        }
        let status = server.shell("./pintle status || true");
        assert!(status.contains("- the clock reads 1970"), "{status}");
        set_clock(&mut server, 0);
        server.wait_until_ready();
        assert_eq!(issued(&server, "ca"), ca);
        set_clock(&mut node, 2000 * DAY);
        wait_until(|| node.log().contains("either machine is corrected"));
        server.stop();
        wait_until(|| node.log().contains("no server confirms an expiry"));

        // Both are so far ahead that the node renews its certificates.
        set_clock(&mut server, 300 * DAY);
        server.respawn();
        server.wait_until_ready();
        set_clock(&mut node, 300 * DAY);
        node.wait_until_ready();
        let names = ["kubelet", "kube-proxy", "kubelet-server"];
        wait_until(|| names.iter().all(|name| is_from_the_future(&node, name)));
        let server_starts = server.times_ready();
        let node_starts = node.times_ready();
        set_clock(&mut server, 0);
        set_clock(&mut node, 0);
        wait_until(|| !names.iter().any(|name| is_from_the_future(&node, name)));
        wait_until(|| server.times_ready() > server_starts && node.times_ready() > node_starts);
        wait_until(|| node.try_pintle(&["status"]).is_ok());
        node.stop();

        // Pods get the CA that is renewed after the correction.
        server.stop();
        set_clock(&mut server, 3000 * DAY);
        server.respawn();
        server.wait_until_ready();
        assert!(is_from_the_future(&server, "ca"));
        server.pintle(&["snapshot", "save"]);
        set_clock(&mut server, 0);
        wait_until(|| !is_from_the_future(&server, "ca"));
        let ca = fs::read_to_string(server.data_dir().join("pki/ca.crt")).unwrap();
        let published = r"get configmap kube-root-ca.crt -o jsonpath={.data.ca\.crt}";
        server.await_kubectl(published, ca.trim());

        // The snapshot from the future does not pass for the last one.
        server.pintle(&["snapshot", "save"]);
        let status: serde_json::Value = serde_json::from_str(&server.printed_status()).unwrap();
        let last: jiff::Timestamp = status["lastBackup"]["time"]
            .as_str()
            .unwrap()
            .parse()
            .unwrap();
        assert!(last <= jiff::Timestamp::now(), "{status}");
    }

    #[test]
    fn the_api_port_opens_only_once_the_watch_cache_is_filled() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = network.machine("one", 0);
        // Decoding the Gateway API's CRDs makes the fill last.
        server.start(&["up", "--no-node", "--bind-address=0.0.0.0"]);
        server.kill();
        server.respawn();
        while TcpStream::connect((server.address, 6443)).is_err() {
            assert!(server.is_running());
            std::thread::sleep(Duration::from_millis(1));
        }
        // The server stays as it was when its port opened, until a request waits there.
        server.signal(Signal::STOP);
        let mut curl = server.command("curl");
        curl.args(["-sk", "https://127.0.0.1:6443/readyz/informer-sync"]);
        curl.args(["--cert", "pintle-data/pki/admin.crt"]);
        curl.args(["--key", "pintle-data/pki/admin.key"]);
        let curl = curl.stdout(Stdio::piped()).spawn().unwrap();
        wait_until(|| {
            let mut sockets = server.command("ss");
            let waiting = sockets.args(["-Htn", "state", "established", "dst", "127.0.0.1:6443"]);
            !waiting.output().unwrap().stdout.is_empty()
        });
        server.signal(Signal::CONT);
        let response = curl.wait_with_output().unwrap().stdout;
        assert_eq!(String::from_utf8(response).unwrap(), "ok");
    }

    #[test]
    fn a_machine_with_many_cores_gets_a_limited_number_of_threads() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let server = network.machine("one", 0);
        let mut up = server.command(&server.program);
        up.args(["up", "--no-node", "--disable=gateway-api"]);
        let log = server.directory().join("log");
        let mut up = harness::Process::start(up.env("TOKIO_WORKER_THREADS", "64"), log);
        server.await_kubectl("get --raw /readyz", "ok");
        let threads = fs::read_dir(format!("/proc/{}/task", up.pid().unwrap())).unwrap();
        let threads = threads.count();
        up.kill();
        assert!((28..64).contains(&threads), "{threads}");
    }
}
