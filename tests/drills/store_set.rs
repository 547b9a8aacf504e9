//! The StatefulSet of docs/store/store-install.md, with the store's image: it keeps its keys whatever happens to its pods.

use harness::machines::{Machine, Network};
use harness::wait_for_ok;

const MANIFEST: &str = include_str!("../../docs/examples/etcd.yaml");
const PODS: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];

struct Store<'a> {
    machine: &'a Machine,
    /// What `get` must print.
    values: String,
}

impl Store<'_> {
    fn etcdctl(&self, pod: &str, arguments: &str) -> String {
        let exec = format!("exec {pod} -- etcdctl {arguments}");
        wait_for_ok(&exec, || self.machine.try_kubectl(&exec))
    }

    /// Writes a key through the Service, and finds all keys so far on each member.
    fn check(&mut self, step: &str) {
        println!("checking: {step}");
        let rollout = "rollout status statefulset/etcd --timeout=10s";
        wait_for_ok(step, || self.machine.try_kubectl(rollout));
        let number = self.values.lines().count();
        self.etcdctl(
            "etcd-0",
            &format!("--endpoints=etcd:2379 put step/{number} {step}"),
        );
        self.values += &format!("{step}\n");
        for pod in PODS {
            assert_eq!(
                self.etcdctl(pod, "get step/ --prefix --print-value-only"),
                self.values,
                "{pod}"
            );
        }
    }

    /// One field of every pod.
    fn pods(&self, field: &str) -> String {
        self.machine.kubectl(&format!(
            "get pods -l app=etcd -o jsonpath={{.items[*].{field}}}"
        ))
    }
}

#[test]
fn three_members_keep_their_keys_through_restarts_and_a_lost_volume() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let image =
        std::env::var_os("PINTLE_TEST_STORE_IMAGE").expect("`cargo xtask test drills` sets it");
    let mut machine = network.machine("one", 0);
    machine.start(&["up"]);
    machine.import_archive(image.as_ref());
    machine.kubectl("label namespace default pod-security.kubernetes.io/enforce=restricted");
    machine.apply(&MANIFEST.replace("storage: 4Gi", "storage: 1Gi"));
    let mut store = Store {
        machine: &machine,
        values: String::new(),
    };
    store.check("bootstrap");
    assert_eq!(
        store.pods("status.containerStatuses[0].restartCount"),
        "0 0 0"
    );
    let members = store.etcdctl("etcd-0", "member list");

    machine.kubectl("delete pod etcd-1");
    store.check("deleted-pod");

    let old = store.pods("metadata.uid");
    machine.kubectl("set env statefulset/etcd ETCD_INITIAL_CLUSTER_STATE=existing");
    store.check("rolling-restart");
    assert!(
        store
            .pods("metadata.uid")
            .split(' ')
            .all(|uid| !old.contains(uid))
    );

    machine.kubectl("delete pods -l app=etcd");
    store.check("all-pods-deleted");
    assert_eq!(store.etcdctl("etcd-0", "member list"), members);

    let lost = members.lines().find(|line| line.contains(", etcd-2, "));
    let (id, _) = lost.unwrap().split_once(',').unwrap();
    machine.kubectl("delete pvc/data-etcd-2 pod/etcd-2");
    store.etcdctl("etcd-0", &format!("member remove {id}"));
    store.etcdctl(
        "etcd-0",
        "member add etcd-2 --peer-urls=http://etcd-2.etcd-members.default.svc:2380",
    );
    store.check("replaced-member");

    store.etcdctl("etcd-0", "snapshot save backup.db");
    // `lock` needs no shell for its job.
    let status = store.etcdctl(
        "etcd-0",
        "lock backup -- etcdutl snapshot status backup.db -w json",
    );
    assert!(status.contains("\"totalKey\":5"), "{status}");
}
