//! Bad states of a server show, and have a way out.

use std::fs;

use harness::{eventually, netns};
use serde_json::Value;

use crate::rig::{LIMIT, Machine, Network};
use crate::snapshots::mock;

const UP: [&str; 3] = ["up", "--no-node", "--disable=gateway-api"];
const CLOSED_WEBHOOK: &str = "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration,
    metadata: {name: closed}, webhooks: [{name: closed.example.com, admissionReviewVersions: [v1], sideEffects: None,
      clientConfig: {url: 'https://127.0.0.1:9443'},
      rules: [{apiGroups: [rbac.authorization.k8s.io], apiVersions: [v1], operations: [CREATE], resources: ['*']}]}]}";

/// Waits until `pintle status` lists a problem with this text, or none if the text is empty.
fn await_problem(machine: &Machine, expected: &str) {
    let mut problems = Value::Null;
    let is_listed = eventually(LIMIT, || {
        let mut command = machine.command(&machine.program);
        let done = harness::output(command.args(["status", "-o", "json"]), LIMIT).unwrap();
        problems = serde_json::from_slice::<Value>(&done.stdout).unwrap()["problems"].take();
        done.status.success() == expected.is_empty() && problems.to_string().contains(expected)
    });
    assert!(is_listed, "{problems}");
}

/// Waits for an Event about the server `one`.
fn await_event(machine: &Machine, reason: &str) {
    let get = format!(
        "get events --field-selector=reason={reason} -o jsonpath={{.items[0].involvedObject.name}}"
    );
    machine.await_kubectl(&get, "one");
}

fn etcdctl(machine: &Machine, arguments: &[&str]) -> Result<String, String> {
    let connection = [
        "etcdctl",
        "--endpoints=https://127.0.0.1:2379",
        "--cacert=pintle-data/pki/etcd/ca.crt",
        "--cert=pintle-data/pki/apiserver-etcd-client.crt",
        "--key=pintle-data/pki/apiserver-etcd-client.key",
    ];
    machine.try_pintle(&[&connection, arguments].concat())
}

#[test]
fn a_full_store_starts_behind_a_closed_webhook_and_recovers() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut server = network.machine("one", 0);
    let flags = [
        "--etcd-arg=quota-backend-bytes=1000000",
        "--kube-apiserver-arg=etcd-compaction-interval=1s",
    ];
    server.start(&[&UP[..], &flags].concat());
    server.await_kubectl(
        "get clusterrole system:node-dns -o name",
        "clusterrole.rbac.authorization.k8s.io/system:node-dns",
    );
    server.apply(CLOSED_WEBHOOK);
    server.kubectl("delete clusterrole system:node-dns system:heapster");
    let (mut count, mut size) = (0, 120_000);
    while size > 1000 {
        count += 1;
        if etcdctl(
            &server,
            &["put", &format!("junk{count}"), &"x".repeat(size)],
        )
        .is_err()
        {
            size /= 4;
        }
    }
    await_problem(&server, "NOSPACE");

    let kubeconfig = server.data_dir().join("admin.kubeconfig");
    let kubeconfig_written = || kubeconfig.metadata().unwrap().modified().unwrap();
    let written = kubeconfig_written();
    server.kill();
    server.respawn();
    server.wait_until_ready();
    server.await_kubectl("get --raw /readyz", "ok");
    assert!(!server.log().contains("found invalid file"));
    assert_eq!(kubeconfig_written(), written);
    assert!(eventually(LIMIT, || server
        .try_kubectl("get --raw /apis/metrics.k8s.io/v1beta1/nodes")
        .is_ok()));
    etcdctl(&server, &["del", "--prefix", "junk"]).unwrap();
    await_problem(&server, "");
    assert!(eventually(LIMIT, || server
        .try_kubectl("get clusterrole system:node-dns system:heapster")
        .is_ok()));
}

#[test]
fn failing_backups_show_and_retention_spares_an_earlier_store() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut server, (endpoint, bucket)) =
        (network.machine("one", 0), mock::start_at("10.99.0.254"));
    let endpoint = format!("--s3-endpoint={endpoint}");
    let flags = [
        "--snapshot-interval=1s",
        "--snapshot-retention=1",
        "--s3-bucket=backups",
        "--s3-credentials-file=keys",
        &endpoint,
    ];
    server.start(&[&UP[..], &flags].concat());
    await_problem(&server, "the scheduled backup failed: failed to read keys");
    await_event(&server, "BackupFailed");
    let metrics = server.kubectl("get --raw /metrics");
    assert!(metrics.contains("\npintle_server_problem{reason=\"BackupFailed\"} 1\n"));
    assert!(metrics.contains("\npintle_snapshot_failures_total "));
    fs::write(server.directory().join("keys"), mock::CREDENTIALS).unwrap();
    await_problem(&server, "");
    let objects = || Vec::from_iter(bucket.lock().objects.keys().cloned());
    assert!(eventually(LIMIT, || !objects().is_empty()));

    // These flags give the new store the IDs of the old one.
    etcdctl(&server, &["snapshot", "save", "store.db"]).unwrap();
    server.stop();
    fs::remove_dir_all(server.data_dir().join("store")).unwrap();
    let restore = "etcdutl snapshot restore store.db --data-dir=pintle-data/store --name=pintle \
                   --initial-cluster=pintle=https://127.0.0.1:0 --initial-advertise-peer-urls=https://127.0.0.1:0";
    server.pintle(&Vec::from_iter(restore.split(' ')));
    let earlier = objects().pop().unwrap();
    let files = fs::read_dir(server.data_dir().join("snapshots")).unwrap();
    let files = files.map(|it| it.unwrap().path());
    let files = Vec::from_iter(files.filter(|it| it.extension().is_some()));
    server.respawn();
    let mut first = None;
    let is_pruned = eventually(LIMIT, || {
        let oldest = objects().into_iter().find(|key| *key > earlier);
        first = first.take().or(oldest.clone());
        oldest != first
    });
    assert!(is_pruned);
    assert_eq!(
        first.unwrap().split_once("scheduled").unwrap().1,
        earlier.split_once("scheduled").unwrap().1
    );
    assert!(objects().contains(&earlier));
    assert!(
        !files.is_empty() && files.iter().all(|it| it.exists()),
        "{files:?}"
    );
}

#[test]
fn a_server_with_a_full_disk_is_not_ready_and_a_separate_one_is_reported() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut one = network.machine("one", 0);
    let store = one.data_dir().join("store").display().to_string();
    netns::script(&format!(
        "mkdir -p {store} && mount -t tmpfs -o size=512m disk {store}"
    ))
    .unwrap();
    one.start(&[&UP[..], &["--bind-address=0.0.0.0"]].concat());
    let token = one.pintle(&["token", "create", "--role=server"]);
    let mut others = [network.machine("two", 0), network.machine("three", 0)];
    for other in &mut others {
        other.spawn(&["join", UP[1], UP[2], "--token", token.trim()]);
    }
    others.iter_mut().for_each(Machine::wait_until_ready);
    let [two, mut three] = others;
    await_problem(&two, "");

    // Without its spare WAL segment, the store notices at once that it cannot reserve another.
    one.kill();
    netns::script(&format!(
        "rm {store}/member/wal/0000000000000001.wal
         mount -o remount,size=$(($(df -k --output=used {store} | tail -n 1) + 16384))k {store}"
    ))
    .unwrap();
    one.respawn();
    one.wait_until_ready();
    await_problem(
        &two,
        &format!("server one is unreachable, and last reported that the disk of {store} is full"),
    );
    await_event(&two, "DiskFull");
    let error = one
        .try_kubectl("get --raw /readyz/etcd-readiness")
        .unwrap_err();
    assert!(error.contains("store cannot write"), "{error}");
    assert_eq!(one.kubectl("get --raw /livez/etcd"), "ok");
    netns::script(&format!("mount -o remount,size=512m {store}")).unwrap();
    one.await_kubectl("get --raw /readyz", "ok");
    await_problem(&two, "");

    three.stop();
    let url = format!("https://{}:2379", three.address);
    let another_store = format!(
        "etcd --data-dir=another --listen-client-urls={url} --advertise-client-urls={url} \
         --cert-file=pintle-data/pki/etcd/server.crt --key-file=pintle-data/pki/etcd/server.key"
    );
    three.spawn(&Vec::from_iter(another_store.split(' ')));
    await_problem(
        &two,
        "the address of server three serves a separate cluster",
    );
    one.kill();
    netns::script(&format!("umount {store}")).unwrap();
}
