//! The drills of docs/operate/moving.md: from real etcd and kube-apiserver to Pintle, and back.

use std::fs;
use std::path::Path;

use harness::machines::{Machine, Network};
use harness::{DEADLINE, Process, output, peers, wait_for_ok, wait_until};

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/drills/import");
const OLD: &str = "--kubeconfig=admin.conf";
const ETCD_TLS: &str = "--cacert=pki/etcd/ca.crt --cert=pki/apiserver-etcd-client.crt --key=pki/apiserver-etcd-client.key";

/// Real etcd and kube-apiserver; killed on drop.
struct ControlPlane([Process; 2]);

impl ControlPlane {
    fn start(machine: &Machine, data_dir: &str) -> Self {
        let spawn = |name: &str, arguments: &str| {
            let mut command = machine.command(peers::etcd().unwrap().with_file_name(name));
            let log = machine.directory().join(format!("{name}.log"));
            Process::start(command.args(arguments.split_whitespace()), log)
        };
        let etcd = format!(
            "--data-dir={data_dir} --listen-client-urls=https://127.0.0.1:2379 \
             --advertise-client-urls=https://127.0.0.1:2379 --cert-file=pki/etcd/server.crt \
             --key-file=pki/etcd/server.key --trusted-ca-file=pki/etcd/ca.crt --client-cert-auth"
        );
        let api = "--etcd-servers=https://127.0.0.1:2379 --etcd-cafile=pki/etcd/ca.crt \
             --etcd-certfile=pki/apiserver-etcd-client.crt --etcd-keyfile=pki/apiserver-etcd-client.key \
             --client-ca-file=pki/ca.crt --tls-cert-file=pki/apiserver.crt --tls-private-key-file=pki/apiserver.key \
             --service-account-key-file=pki/sa.pub --service-account-signing-key-file=pki/sa.key \
             --service-account-issuer=https://issuer.example.test --service-cluster-ip-range=10.200.0.0/16 \
             --authorization-mode=Node,RBAC --encryption-provider-config=encryption.yaml";
        let mut running = Self([spawn("etcd", &etcd), spawn("kube-apiserver", api)]);
        wait_for_ok("the API server", || {
            running.0.iter_mut().for_each(Process::assert_running);
            machine.try_kubectl(&format!("{OLD} get --raw /readyz"))
        });
        running
    }
}

fn run(machine: &Machine, program: impl AsRef<Path>, arguments: &str) {
    let done = output(
        machine.command(program).args(arguments.split_whitespace()),
        DEADLINE,
    )
    .unwrap();
    assert!(done.status.success(), "{arguments}: {done:?}");
}

/// Checks the user's objects with the old kubeconfig, and that a service account token is accepted.
fn check(machine: &Machine, token: &str) {
    let release = "get secrets -l owner=helm -o jsonpath={.items[0].data.release}";
    machine.await_kubectl(&format!("{OLD} {release}"), "b3BhcXVl");
    machine.await_kubectl(&format!("{OLD} get widget one -o jsonpath={{.size}}"), "3");
    let whoami = "auth whoami -o jsonpath={.status.userInfo.username}";
    machine.await_kubectl(
        &format!("{OLD} --context=none --token={} {whoami}", token.trim()),
        "system:serviceaccount:default:robot",
    );
}

#[test]
fn a_real_control_plane_is_imported_and_exported_again() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut machine = network.machine("new", 0);
    run(&machine, format!("{FILES}/pki.sh"), "");
    let real = ControlPlane::start(&machine, "etcd-data");
    fs::copy(
        format!("{FILES}/objects.yaml"),
        machine.directory().join("objects.yaml"),
    )
    .unwrap();
    machine.kubectl(&format!(
        "{OLD} -n kube-system create serviceaccount default"
    ));
    machine.kubectl(&format!("{OLD} create --validate=false -f objects.yaml"));
    let widget = "{apiVersion: example.test/v1, kind: Widget, metadata: {name: one}, size: 3}";
    fs::write(
        machine.directory().join("widget.yaml"),
        format!("---\n{widget}"),
    )
    .unwrap();
    let create = format!("{OLD} create --validate=false -f widget.yaml");
    wait_until(|| machine.try_kubectl(&create).is_ok());
    let token = machine.kubectl(&format!("{OLD} create token robot"));
    check(&machine, &token);

    let live = [
        "import",
        "--pki-dir=pki",
        "--etcd-endpoint=https://127.0.0.1:2379",
    ];
    let error = machine.try_pintle(&live).unwrap_err();
    assert!(
        error.contains("pass --encryption-provider-config"),
        "{error}"
    );
    assert!(!machine.data_dir().exists());
    let encryption = "--encryption-provider-config=encryption.yaml";
    let printed = machine.pintle(&[&live[..], &[encryption]].concat());
    assert!(
        printed.contains("pod CIDR: 172.20.0.0/16, /25 for each node"),
        "{printed}"
    );
    let save = format!("--endpoints=https://127.0.0.1:2379 {ETCD_TLS} snapshot save etcd.db");
    run(&machine, peers::etcdctl().unwrap(), &save);
    drop(real);

    machine.start(&["up", "--no-node"]);
    check(&machine, &token);
    machine.kubectl("-n kube-system get daemonset/kube-proxy service/kube-dns");
    machine
        .try_kubectl("-n kube-system get pod etcd-master")
        .unwrap_err();
    machine.stop();

    let from_file = ["import", "--pki-dir=pki", "--snapshot=etcd.db", encryption];
    machine.pintle(&[&from_file[..], &["--replace-addons", "--force"]].concat());
    machine.start(&["up"]);
    check(&machine, &token);
    machine
        .try_kubectl("-n kube-system get daemonset kube-proxy")
        .unwrap_err();
    let dns = "-n kube-system get service kube-dns -o jsonpath={.spec.clusterIP}{.spec.selector}";
    machine.await_kubectl(dns, "10.200.0.10");
    machine.await_kubectl(
        "get node new -o jsonpath={.spec.podCIDR}",
        "172.20.0.128/25",
    );
    machine.kubectl("create secret generic later --from-literal=word=new");
    let new_token = machine.kubectl("create token robot");

    machine.pintle(&["snapshot", "save", "back.snapshot"]);
    machine.stop();
    machine.pintle(&["down"]);
    run(&machine, "tar", "-xf back.snapshot store.db");
    let restore = "snapshot restore store.db --data-dir=etcd-back --bump-revision=1000000000 --mark-compacted";
    run(&machine, peers::etcdutl().unwrap(), restore);
    let _real = ControlPlane::start(&machine, "etcd-back");
    check(&machine, &token);
    check(&machine, &new_token);
    assert_eq!(
        machine.kubectl(&format!(
            "{OLD} get secret later -o jsonpath={{.data.word}}"
        )),
        "bmV3"
    );
}
