//! What a joined node opens at its server and may read there, and that a hollow node opens the same.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use harness::machines::{IMAGE, Machine, Network, result};
use harness::{DEADLINE, eventually, wait_for, wait_until};
use serde_json::{Value, json};

use crate::join::{create, serve};

const AUDIT_POLICY: &str = "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [
  {level: Metadata, verbs: [watch]}, {level: Metadata, resources: [{resources: [serviceaccounts/token]}]}]}";
const OBJECTS: &str = "
{apiVersion: v1, kind: Secret, metadata: {name: keys}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: LoadBalancer, ports: [{port: 8080}]}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: web}, spec: {ingress: [{from: [{podSelector: {}}]}]}}";
/// The annotation in which a node of 0.1.1 reports its volumes.
const RELEASED_REPORT: &str =
    r#"pintle.io/local-volumes={"directory":"/v","capacity":1,"volumes":{}}"#;
const WATCHES: [&str; 14] = [
    "kube-proxy configmaps fieldSelector=metadata.name=kube-dns",
    "kube-proxy configmaps fieldSelector=metadata.name=pintle-addons",
    "kube-proxy endpointslices in the feed",
    "kube-proxy namespaces in the feed",
    "kube-proxy nodefeed in the feed",
    "kube-proxy nodes fieldSelector=metadata.name=NAME",
    "kube-proxy nodes in the feed",
    "kube-proxy persistentvolumes labelSelector=pintle.io/local-volume",
    "kube-proxy services in the feed",
    "node:NAME bundles",
    "node:NAME configmaps fieldSelector=metadata.name=kube-root-ca.crt",
    "node:NAME nodepolicies fieldSelector=metadata.name=NAME",
    "node:NAME pods fieldSelector=spec.nodeName=NAME",
    "node:NAME secrets fieldSelector=metadata.name=keys",
];

/// The last event of each of a machine's requests in the server's audit log.
fn audited(server: &Machine, node: &Machine) -> Vec<Value> {
    let log = fs::read_to_string(server.directory().join("audit.log")).unwrap();
    let events = log
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let events = events.filter(|it| it["sourceIPs"][0] == node.address.to_string());
    let latest: BTreeMap<_, _> = events.map(|it| (it["auditID"].to_string(), it)).collect();
    latest.into_values().collect()
}

fn issued_tokens(server: &Machine, node: &Machine) -> usize {
    let is_issued = |event: &&Value| {
        event["objectRef"]["subresource"] == "token" && event["responseStatus"]["code"] == 201
    };
    audited(server, node).iter().filter(is_issued).count()
}

/// The normal Events of a machine's pod.
fn pod_events(server: &Machine, node: &Machine) -> BTreeSet<String> {
    let selector = format!(
        "type=Normal,involvedObject.kind=Pod,involvedObject.name={}",
        node.name
    );
    let columns = "A:.source.component,B:.involvedObject.fieldPath,C:.reason,D:.message";
    let listed = server.kubectl(&format!(
        "get events --field-selector={selector} --no-headers -o custom-columns={columns}"
    ));
    listed.lines().map(str::to_owned).collect()
}

/// The user, resource and selectors of a machine's open watches, from the server's audit log.
fn watches(server: &Machine, node: &Machine) -> Vec<String> {
    let describe = |event: &Value| {
        let user = event.get("impersonatedUser").unwrap_or(&event["user"])["username"]
            .as_str()
            .unwrap();
        let mut words = vec![
            user.trim_start_matches("system:"),
            event["objectRef"]["resource"].as_str().unwrap(),
        ];
        let uri = event["requestURI"].as_str().unwrap();
        words.extend(uri.split(['?', '&']).filter(|it| it.contains("Selector=")));
        words.extend(uri.contains("/nodefeed").then_some("in the feed"));
        words
            .join(" ")
            .replace("%3D", "=")
            .replace("%2F", "/")
            .replace(&node.name, "NAME")
    };
    let mut open: Vec<_> = audited(server, node)
        .iter()
        .filter(|it| it["stage"] == "ResponseStarted")
        .map(describe)
        .collect();
    open.sort();
    open
}

fn connections(node: &Machine) -> usize {
    let listed = node
        .command("ss")
        .args(["-Htn", "state", "established", "dport", "6443"])
        .output();
    result(listed.unwrap()).unwrap().lines().count()
}

fn run_pod(server: &Machine, node: &Machine) {
    let container = json!({"name": "main", "image": IMAGE, "command": ["sleep", "9999"], "envFrom": [{"secretRef": {"name": "keys"}}]});
    let spec = json!({"nodeName": node.name, "terminationGracePeriodSeconds": 0, "containers": [container]});
    server.apply(
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": node.name}, "spec": spec})
            .to_string(),
    );
    server.await_kubectl(
        &format!("get pod {} -o jsonpath={{.status.phase}}", node.name),
        "Running",
    );
}

fn join(network: &Network, server: &Machine) -> Machine {
    let mut node = network.machine("joined", 0);
    node.start(&["join", "--token", &create(server, &[])]);
    node.import_image();
    node
}

#[test]
fn the_roles_of_an_early_release_are_brought_up_to_date() {
    let Some(network) = Network::isolated() else {
        return;
    };
    // The roles of release 0.1.1, and a Node of it with a pod.
    let mut server = serve(&network, "server", &[]);
    server.await_kubectl(
        "auth can-i list networkpolicies --as=system:kube-proxy",
        "yes",
    );
    server.apply(&format!(
        "---{OBJECTS}\n---\n{{apiVersion: v1, kind: Node, metadata: {{name: old}}}}"
    ));
    for edit in [
        r#"clusterrole system:resource-metrics -p {"rules":[]}"#,
        r#"clusterrolebinding system:resource-metrics -p {"subjects":[{"kind":"User","name":"added"}]}"#,
        r#"clusterrole system:aggregated-metrics-reader -p {"rules":[],"metadata":{"annotations":{"rbac.authorization.kubernetes.io/autoupdate":"false"}}}"#,
    ] {
        server.kubectl(&format!("patch {edit}"));
    }
    server.kubectl(r#"patch clusterrole system:node-addons --type=json -p [{"op":"add","path":"/rules/1/resources/-","value":"pods"}]"#);
    server.await_kubectl(
        r#"run peer --image=none --overrides={"spec":{"nodeName":"old"}} -o name"#,
        "pod/peer",
    );
    let mut node = join(&network, &server);
    run_pod(&server, &node);
    an_unused_volume_of_the_release_is_created_once(&server, &mut node);
    let assert_admits_peer_at = |server: &Machine, ip: &str| {
        let status = json!({"status": {"podIP": ip, "podIPs": [{"ip": ip}]}});
        server.kubectl(&format!(
            "patch pod peer --subresource=status --type=merge -p {status}"
        ));
        let rules = || {
            result(
                node.command("nft")
                    .arg("list table ip pintle-policy")
                    .output()
                    .unwrap(),
            )
        };
        assert!(
            eventually(DEADLINE, || rules().is_ok_and(|it| it.contains(ip))),
            "{:?}",
            rules()
        );
    };
    assert_admits_peer_at(&server, "10.244.99.1");

    server.kubectl("delete clusterrole,clusterrolebinding system:node-agents");
    server.stop();
    server.respawn();
    server.wait_until_ready();
    server.await_kubectl(
        "get clusterrolebinding system:node-agents -o jsonpath={.subjects[0].name}",
        "system:nodes",
    );
    // Roles and bindings regain what they lack, unless they opt out.
    for user in ["system:resource-metrics", "added"] {
        server.await_kubectl(&format!("auth can-i list pods --as={user}"), "yes");
    }
    let opted_out = server.kubectl("get clusterrole system:aggregated-metrics-reader -o yaml");
    assert!(!opted_out.contains("verbs"), "{opted_out}");
    assert_admits_peer_at(&server, "10.244.99.2");
    wait_until(|| {
        server
            .try_kubectl("get pods --as=system:kube-proxy")
            .is_err()
    });
    assert_admits_peer_at(&server, "10.244.99.3");
}

/// Release 0.1.1 created a volume at its first mount.
fn an_unused_volume_of_the_release_is_created_once(server: &Machine, node: &mut Machine) {
    let (name, volume) = (node.name.clone(), node.data_dir().join("volumes/pvc-1"));
    node.stop();
    server.kubectl(&format!(
        "annotate node {name} --overwrite {RELEASED_REPORT}"
    ));
    let on_node = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": [name]});
    let released = json!({
        "apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {
            "name": "pvc-1", "labels": {"pintle.io/local-volume": "true"},
            "annotations": {"pv.kubernetes.io/provisioned-by": "pintle.io/local", "pintle.io/node": name},
        },
        "spec": {
            "capacity": {"storage": "16Mi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": volume.join("mount/data")},
            "claimRef": {"namespace": "default", "name": "unused", "uid": "1"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
        },
    });
    server.apply(&released.to_string());
    node.respawn();
    let report = || {
        server.kubectl(&format!(
            "get node {name} -o jsonpath={{.metadata.annotations}}"
        ))
    };
    wait_until(|| volume.join("disk.img").exists() && report().contains("pvc-1"));

    node.stop();
    fs::rename(&volume, volume.with_file_name("elsewhere")).unwrap();
    node.respawn();
    wait_for("a missing volume", report, |it| it.contains("missing"));
    server.kubectl("delete pv pvc-1");
}

mod long {
    use super::*;

    #[test]
    fn joined_and_hollow_nodes_open_the_same_watches_on_one_connection() {
        let Some(network) = Network::isolated() else {
            return;
        };
        fs::write(network.directory().join("audit.yaml"), AUDIT_POLICY).unwrap();
        let audit = [
            "--kube-apiserver-arg=audit-policy-file=../audit.yaml",
            "--kube-apiserver-arg=audit-log-path=audit.log",
        ];
        let server = serve(&network, "server", &audit);
        server.apply(&format!("---{OBJECTS}"));
        let (joined, mut hollow) = (join(&network, &server), network.machine("hollow-0", 0));
        let flag =
            |name: &str, file: &str| format!("--{name}={}", server.data_dir().join(file).display());
        hollow.spawn(&[
            "hollow-nodes",
            "--count=1",
            "--tokens",
            "--events",
            "--verify-feed=1",
            "--feed-report=feed.json",
            &flag("kubeconfig", "admin.kubeconfig"),
            &flag("pki-dir", "pki"),
        ]);
        for node in [&joined, &hollow] {
            run_pod(&server, node);
            let open = || (watches(&server, node), connections(node));
            wait_for(&node.name, open, |it| it.0 == WATCHES && it.1 == 1);
            wait_for("a token", || issued_tokens(&server, node), |it| *it == 1);
        }
        let events = || [&joined, &hollow].map(|node| pod_events(&server, node));
        wait_for("the same Events", events, |it| {
            it[0].len() == 3 && it[0] == it[1]
        });
        let report = || -> Value {
            serde_json::from_slice(&fs::read(hollow.directory().join("feed.json")).unwrap())
                .unwrap()
        };
        wait_for("a verified feed", report, |it| {
            it["verified_batches"] != 0 && it["mismatches"] == 0 && it["reached"][0].is_object()
        });

        let as_node = "--as=system:node:joined --as-group=system:nodes";
        let policies = "get --raw /apis/internal.pintle.io/v1/nodepolicies?watch=true&fieldSelector=metadata.name=hollow-0";
        for user in [as_node, "--as=system:kube-proxy"] {
            for request in ["get pods", policies] {
                let error = server
                    .try_kubectl(&format!("{user} {request}"))
                    .unwrap_err();
                assert!(error.contains("Forbidden"), "{error}");
            }
        }
    }

    #[test]
    fn a_node_renews_its_lease_half_as_often_among_more_than_2500() {
        let Some(network) = Network::isolated() else {
            return;
        };
        // The Nodes without a machine then cause no further writes.
        let flags = [
            "--kube-controller-manager-arg=controllers=*,-node-lifecycle-controller",
            "--cluster-cidr=10.128.0.0/9",
        ];
        let server = serve(&network, "server", &flags);
        let _joined = join(&network, &server);
        let duration =
            "get lease joined -n kube-node-lease -o jsonpath={.spec.leaseDurationSeconds}";
        server.await_kubectl(duration, "40");

        let node = |number| json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": format!("n{number}")}});
        let nodes = json!({"apiVersion": "v1", "kind": "List", "items": Vec::from_iter((0..2500).map(node))});
        let file = network.directory().join("nodes.json");
        fs::write(&file, nodes.to_string()).unwrap();
        server.kubectl(&format!("create --validate=false -f {}", file.display()));
        server.await_kubectl(duration, "80");

        server.kubectl("delete node n0");
        server.await_kubectl(duration, "40");
    }
}
