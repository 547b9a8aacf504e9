//! Bad states of a server show, and have a way out.

mod reported;

use std::fs;

use harness::machines::{Machine, Network};
use harness::{DEADLINE, eventually, wait_until};

use reported::{await_event, await_problem};

const UP: [&str; 3] = ["up", "--no-node", "--disable=gateway-api"];
const CLOSED_WEBHOOK: &str = "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration,
    metadata: {name: closed}, webhooks: [{name: closed.example.com, admissionReviewVersions: [v1], sideEffects: None,
      clientConfig: {url: 'https://127.0.0.1:9443'},
      rules: [{apiGroups: [rbac.authorization.k8s.io], apiVersions: [v1], operations: [CREATE], resources: ['*']}]}]}";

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

fn quota(machine: &Machine) -> u64 {
    let status = etcdctl(machine, &["endpoint", "status", "-w", "json"]).unwrap();
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    status[0]["Status"]["dbSizeQuota"].as_u64().unwrap()
}

mod long {
    use super::*;

    #[test]
    fn an_almost_full_store_is_reported_until_its_remedy_is_applied() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut server = network.machine("one", 0);
        server.start(&[&UP[..], &["--etcd-arg=quota-backend-bytes=4000000"]].concat());
        assert_eq!(quota(&server), 4_000_000);
        await_problem(&server, "");
        for number in 0..27 {
            let key = format!("junk{number}");
            etcdctl(&server, &["put", &key, &"x".repeat(120_000)]).unwrap();
        }
        await_problem(&server, "--etcd-arg quota-backend-bytes=8000000");
        await_event(&server, "StoreAlmostFull");
        server.kubectl("create configmap still-writable");

        // This store cannot record its problem, and twice its quota would not do.
        server.kill();
        server.start(&[&UP[..], &["--etcd-arg=quota-backend-bytes=750000"]].concat());
        await_problem(&server, "--etcd-arg quota-backend-bytes=6000000");

        server.kill();
        server.start(&[&UP[..], &["--etcd-arg", "quota-backend-bytes=8000000"]].concat());
        await_problem(&server, "");

        server.kill();
        server.start(&UP);
        let disk = rustix::fs::statvfs(server.directory()).unwrap();
        let fitting = (osutil::memory::limit() / 2).min(disk.f_blocks * disk.f_frsize / 8);
        assert_eq!(quota(&server), fitting.clamp(2 << 30, 8 << 30));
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
        server.await_kubectl(
            "get serviceaccount default -o name",
            "serviceaccount/default",
        );
        server.kubectl(r#"run bound --image=none --overrides={"spec":{"nodeName":"two"}}"#);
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
        assert!(server.try_kubectl("delete pod bound").is_err());
        server.kubectl("delete pod bound --force");
        assert!(server.try_kubectl("get pod bound").is_err());

        let kubeconfig = server.data_dir().join("admin.kubeconfig");
        let kubeconfig_written = || kubeconfig.metadata().unwrap().modified().unwrap();
        let written = kubeconfig_written();
        server.kill();
        server.respawn();
        server.wait_until_ready();
        server.await_kubectl("get --raw /readyz", "ok");
        assert!(!server.log().contains("found invalid file"));
        assert_eq!(kubeconfig_written(), written);
        wait_until(|| {
            server
                .try_kubectl("get --raw /apis/metrics.k8s.io/v1beta1/nodes")
                .is_ok()
        });
        etcdctl(&server, &["del", "--prefix", "junk"]).unwrap();
        await_problem(&server, "");
        wait_until(|| {
            server
                .try_kubectl("get clusterrole system:node-dns system:heapster")
                .is_ok()
        });
    }

    #[test]
    fn failing_backups_show_and_retention_spares_an_earlier_store() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let (mut server, (endpoint, bucket)) = (
            network.machine("one", 0),
            harness::bucket::start_at("10.99.0.254"),
        );
        let endpoint = format!("--s3-endpoint={endpoint}");
        let flags = [
            "--snapshot-interval=1s",
            "--snapshot-retention=1",
            "--no-snapshot-encryption",
            "--s3-bucket=backups",
            "--s3-credentials-file=keys",
            &endpoint,
        ];
        server.start(&[&UP[..], &flags].concat());
        let keys = server.directory().join("keys");
        await_problem(
            &server,
            &format!(
                "the scheduled backup failed: failed to read {}",
                keys.display()
            ),
        );
        await_event(&server, "BackupFailed");
        let metrics = server.kubectl("get --raw /metrics");
        assert!(metrics.contains("\npintle_server_problem{reason=\"BackupFailed\"} 1\n"));
        assert!(metrics.contains("\npintle_snapshot_failures_total "));
        fs::write(keys, harness::bucket::CREDENTIALS).unwrap();
        await_problem(&server, "");
        let objects = || Vec::from_iter(bucket.lock().objects.keys().cloned());
        wait_until(|| !objects().is_empty());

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
        let is_pruned = eventually(DEADLINE, || {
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
}
