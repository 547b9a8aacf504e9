//! Each file of docs/examples/clusters gives the cluster that it asks for.

mod sizes;

use std::fs::{self, File};
use std::net::UdpSocket;
use std::os::fd::AsFd as _;

use harness::{DEADLINE, Registry, netns, output, wait_for};
use rustix::thread::move_into_link_name_space;
use serde_json::json;

use crate::laptop::{Laptop, web_pod};

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/examples/clusters");

#[test]
fn ports_lead_to_the_labelled_node() {
    let Some(laptop) = with_cluster("ingress") else {
        return;
    };
    assert_eq!(laptop.kubectl("config current-context"), "edge\n");
    assert_eq!(
        get(&laptop, "node server-1", ".spec.taints[*].key"),
        "node-role.kubernetes.io/control-plane"
    );
    let mut pod = web_pod("controller", "");
    pod["spec"]["nodeSelector"] = json!({"ingress-ready": "true", "tier": "edge"});
    pod["spec"]["containers"][0]["ports"] = json!([{"containerPort": 80, "hostPort": 80}]);
    laptop.apply(&pod);
    await_page("8080", "controller");

    let network = File::open(format!(
        "/proc/{}/ns/net",
        laptop.list()[0]["nodes"][1]["pid"]
    ))
    .unwrap();
    let binding = std::thread::spawn(move || {
        move_into_link_name_space(network.as_fd(), None).unwrap();
        UdpSocket::bind("0.0.0.0:443").unwrap()
    });
    let on_node = binding.join().unwrap();
    on_node.set_read_timeout(Some(DEADLINE)).unwrap();
    UdpSocket::bind("127.0.0.1:0")
        .unwrap()
        .send_to(b"hello", "127.0.0.1:8443")
        .unwrap();
    assert_eq!(on_node.recv(&mut [0; 16]).unwrap(), 5);
}

#[test]
fn the_pod_network_and_services_are_left_to_a_plugin() {
    let Some(laptop) = with_cluster("own-cni") else {
        return;
    };
    assert!(laptop.kubectl("get nodes").contains("NotReady"));
    assert_eq!(
        get(&laptop, "node server-1", ".spec.podCIDR"),
        "10.100.0.0/24"
    );
    let plugin = json!({"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.100.9.0/24"}});
    let network = json!({"cniVersion": "1.0.0", "name": "own", "plugins": [plugin]});
    let mut install = laptop.cluster_command("shell kind -- sh -ec");
    install.arg(format!(
        "mkdir -p /etc/cni/net.d; echo '{network}' > /etc/cni/net.d/own.conflist"
    ));
    assert!(output(&mut install, DEADLINE).unwrap().status.success());
    laptop.apply(&web_pod("web", "server-1"));
    laptop.await_kubectl("exec web -- ip address", "10.100.9.");
    let rules = laptop.cluster("shell kind -- nft list ruleset");
    assert!(!rules.contains("10.96.0.1 "), "{rules}");
}

#[test]
fn pods_and_services_have_the_ranges_of_both_families() {
    let Some(laptop) = with_cluster("dual-stack") else {
        return;
    };
    assert_eq!(
        get(&laptop, "node server-1", ".spec.podCIDRs[*]"),
        "10.60.0.0/26 fd00:60::/64"
    );
    assert_eq!(
        get(&laptop, "servicecidr kubernetes", ".spec.cidrs[*]"),
        "10.61.0.0/20 fd00:61::/112"
    );
    laptop.apply(&web_pod("web", "server-1"));
    laptop.await_kubectl("exec web -- ip address", "fd00:60::");
    laptop.await_kubectl(
        "exec web -- nslookup -type=a kubernetes.default.svc.cluster.local",
        "Address: 10.61.0.1\n",
    );
}

#[test]
fn each_node_has_its_own_labels_and_taints() {
    let Some(laptop) = with_cluster("zones") else {
        return;
    };
    let servers = "nodes -l node-role.kubernetes.io/control-plane";
    let zones = r".items[*].metadata.labels.topology\.kubernetes\.io/zone";
    laptop.await_kubectl(
        &format!("get {servers} -o jsonpath={{{zones}}}"),
        "north south west",
    );
    assert_eq!(get(&laptop, servers, ".items[*].spec.taints"), "");
    laptop.apply(&web_pod("welcome", "server-2"));
    laptop.apply(&web_pod("unwelcome", "node-1"));
    laptop.await_kubectl("get pod welcome", "Running");
    laptop.await_kubectl("get pod unwelcome -o yaml", "untolerated taint");
}

#[test]
fn images_come_from_the_mirror() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let registry = Registry::start(laptop.home()).unwrap();
    create(
        &laptop,
        &example("mirror").replace("127.0.0.1:5000", &registry.address()),
    );
    laptop.kubectl("run mirrored --image images.example/busybox:1 -- sleep 999");
    laptop.await_kubectl("get pod mirrored", "Running");
}

#[test]
fn every_server_audits_and_admits_as_the_patch_says() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let before = laptop.traces();
    fs::write(laptop.home().join("audit.yaml"), example("audit")).unwrap();
    laptop.refused(
        "create --config audit.yaml",
        "audit.yaml:15: audit-policy-file: there is no file",
    );
    assert_eq!(laptop.traces(), before);
    assert!(!laptop.state_dir().exists());

    fs::create_dir(laptop.home().join("policies")).unwrap();
    fs::write(
        laptop.home().join("policies/secrets.yaml"),
        example("policies/secrets"),
    )
    .unwrap();
    create(&laptop, &example("audit"));
    laptop.cluster("node add kind --server");
    for server in ["server-1", "server-2"] {
        // The checkout may be in a home directory.
        let kubectl = format!("kind/nodes/{server}/lib/kubectl");
        let kubectl = laptop.state_dir().join(kubectl);
        fs::copy(harness::peers::kubectl().unwrap(), kubectl).unwrap();
        let shell = format!("shell kind {server} --");
        laptop.cluster(&format!(
            "{shell} /var/lib/kubectl create secret generic on-{server}"
        ));
        let find =
            || laptop.try_cluster(&format!("{shell} grep on-{server} /var/log/api/audit.log"));
        wait_for("the audit event", find, Result::is_ok).unwrap();
    }
    let pod = laptop.kubectl("run web --image web:1 --dry-run=server -o yaml");
    assert!(pod.contains("imagePullPolicy: Always"), "{pod}");
}

#[test]
fn the_api_has_its_address_names_issuer_and_gates() {
    let Some(laptop) = with_cluster("mesh") else {
        return;
    };
    assert!(
        laptop
            .kubectl("config view")
            .contains("https://127.0.0.7:7443")
    );
    let discovery =
        laptop.kubectl("--tls-server-name api.example get --raw /.well-known/openid-configuration");
    assert!(
        discovery.contains("https://identity.example"),
        "{discovery}"
    );
    assert!(!laptop.kubectl("api-versions").contains("autoscaling/v1"));
    laptop.apply(&web_pod("web", "server-1"));
    laptop.await_kubectl("get pod web", "Running");
    assert_eq!(
        laptop.kubectl("get leases -A -l apiserver.kubernetes.io/identity -o name"),
        ""
    );
}

#[test]
fn the_components_follow_their_configurations() {
    let Some(laptop) = with_cluster("monitoring") else {
        return;
    };
    await_page("9381/metrics", "etcd_server_has_leader 1");
    await_page("9249/metrics", "kubeproxy_");
    laptop.cluster("node add kind");
    assert_eq!(
        get(&laptop, "nodes", ".items[*].status.capacity.pods"),
        "180 180"
    );
    laptop.await_kubectl("get --raw /api/v1/nodes/node-1/proxy/configz", "64Mi");
}

#[test]
fn mounts_are_as_the_file_says_until_they_are_edited() {
    let Some(laptop) = with_cluster("storage") else {
        return;
    };
    fs::write(laptop.home().join("src/main.py"), "pass").unwrap();
    assert_eq!(
        laptop.cluster("shell kind server-1 -- cat /src/main.py"),
        "pass"
    );
    laptop.refused("shell kind node-1 -- rm /src/main.py", "Read-only");
    let mut pod = web_pod("db", "node-1");
    pod["spec"]["volumes"] = json!([{"name": "data", "hostPath": {"path": "/mnt/data"}}]);
    pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "data", "mountPath": "/srv"}]);
    laptop.apply(&pod);
    let read = "exec db -- cat /srv/index.html";
    laptop.await_kubectl(read, "db");
    laptop.refused(
        "shell kind server-1 -- ls /mnt/data/index.html",
        "No such file",
    );

    let edit = "edit kind --node node-1 --mount other:/mnt/data";
    assert!(
        laptop
            .cluster(edit)
            .starts_with("Restarted node-1.\nThe cluster")
    );
    laptop.await_kubectl(read, "db");
    let settings = laptop.cluster(edit);
    assert!(!settings.contains("Restarted"), "{settings}");

    // A file cannot cover a directory, which shows only when the node starts.
    laptop.refused(
        "edit kind --node node-1 -p 8080:80 --mount new:/new --mount src/main.py:/usr",
        "Undoing",
    );
    assert_eq!(laptop.cluster("edit kind"), settings);
    assert!(!laptop.home().join("new").exists());
    laptop.await_kubectl(read, "db");

    laptop.cluster("delete kind");
    for file in ["data/index.html", "other/index.html"] {
        assert_eq!(
            fs::read_to_string(laptop.home().join(file)).unwrap(),
            "db\n"
        );
    }
}

fn example(name: &str) -> String {
    fs::read_to_string(format!("{EXAMPLES}/{name}.yaml")).unwrap()
}

fn with_cluster(name: &str) -> Option<Laptop> {
    let laptop = Laptop::isolated()?;
    create(&laptop, &example(name));
    Some(laptop)
}

/// Creates a cluster from a file on standard input, all of which must take effect.
fn create(laptop: &Laptop, text: &str) {
    let path = laptop.home().join("cluster.yaml");
    fs::write(&path, text).unwrap();
    let mut command = laptop.cluster_command("create --config - --image image.tar");
    let done = command.stdin(File::open(path).unwrap()).output().unwrap();
    let remarks = String::from_utf8_lossy(&done.stderr);
    assert!(
        done.status.success() && !remarks.contains("stdin:"),
        "{remarks}"
    );
}

fn get(laptop: &Laptop, objects: &str, path: &str) -> String {
    laptop.kubectl(&format!("get {objects} -o jsonpath={{{path}}}"))
}

/// `target` is a port on 127.0.0.1, with an optional path.
fn await_page(target: &str, expected: &str) {
    let fetch = || {
        netns::script(&format!(
            "curl -sS -m 5 --noproxy '*' http://127.0.0.1:{target}"
        ))
    };
    wait_for(expected, fetch, |page| {
        page.as_ref().is_ok_and(|it| it.contains(expected))
    })
    .unwrap();
}

#[test]
fn a_cluster_from_a_file_has_kinds_classes_and_ingress_at_a_workers_port() {
    let Some(laptop) = Laptop::isolated() else {
        return;
    };
    let file = "{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4, nodes: [{role: control-plane},
        {role: worker, extraPortMappings: [{containerPort: 80, hostPort: 9080}]}]}";
    std::fs::write(laptop.home().join("kind.yaml"), file).unwrap();
    laptop.cluster("create --config kind.yaml --image image.tar");
    assert!(
        laptop
            .kubectl("get storageclass")
            .contains("standard (default)")
    );
    let doctor = laptop.cluster("shell kind -- pintle doctor");
    assert!(!doctor.contains("overlaps"), "{doctor}");

    laptop.kubectl("create ingress web --rule=/*=web:80");
    assert_eq!(
        laptop.kubectl("get ingress web -o jsonpath={.spec.ingressClassName}"),
        ""
    );
    let status = || {
        harness::netns::script("curl -s -o /dev/null -w %{http_code} 127.0.0.1:9080 || true")
            .unwrap()
    };
    // Its Service does not exist.
    harness::wait_until(|| status() == "503");
    laptop.apply(&serde_json::json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "IngressClass",
        "metadata": {"name": "nginx"}, "spec": {"controller": "k8s.io/ingress-nginx"},
    }));
    harness::wait_until(|| status() != "503");
    laptop.cluster("delete kind");
}
