//! The real kubeadm sets up a cluster of which every program is Pintle. `cargo xtask test kubeadm` runs it, as root.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]
#![allow(
    clippy::print_stdout,
    reason = "measurements and the logs of failed tests are printed"
)]

mod host;

use std::fs;

use harness::machines::{IMAGE, Machine, Network};

use host::{Host, RUNTIME};

/// The checks that concern the test's machine, and the one that expects a kubelet no newer than kubeadm.
const IGNORED_CHECKS: &str =
    "--ignore-preflight-errors=KubeletVersion,SystemVerification,NumCPU,Mem,Swap";
const ETCD_TLS: &str = "--cacert=/etc/kubernetes/pki/etcd/ca.crt --cert=/etc/kubernetes/pki/etcd/peer.crt \
                        --key=/etc/kubernetes/pki/etcd/peer.key";
const READY: &str = r#"{.status.conditions[?(@.type=="Ready")].status}"#;

#[test]
fn kubeadm_init_and_join_run_pintle_as_static_pods() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let server = Host::boot(&network, "server");
    init(&server);
    let admin = &server.machine;
    await_static_pods(admin, "server");
    assert!(
        server
            .run("cat /etc/kubernetes/kubelet.conf")
            .contains("kubelet-client-current.pem")
    );

    // A Service works through kubeadm's kube-proxy DaemonSet.
    let archive = harness::image::write_web_server(admin.directory(), IMAGE, "hello").unwrap();
    server.run(&format!(
        "pintle image import --container-runtime-endpoint={RUNTIME} {}",
        archive.display()
    ));
    admin.kubectl("taint node server node-role.kubernetes.io/control-plane-");
    admin.kubectl(&format!(
        "create deployment web --replicas=2 --image={IMAGE}"
    ));
    admin.kubectl("expose deployment web --port=80 --cluster-ip=10.96.0.80");
    admin.await_kubectl(
        "get deployment web -o jsonpath={.status.readyReplicas}",
        "2",
    );
    server.await_success("curl --silent --max-time 2 http://10.96.0.80 | grep hello");
    server.run("curl --silent --fail http://127.0.0.1:10256/healthz");
    let metrics = admin.kubectl("get --raw /api/v1/nodes/server/proxy/metrics");
    for sample in [
        "kubelet_running_pods 7",
        "kubelet_started_pods_total ",
        "kubelet_certificate_manager_client_ttl_seconds 3",
    ] {
        assert!(
            metrics.contains(&format!("\n{sample}")),
            "{sample}\n{metrics}"
        );
    }

    // A worker gets its certificate by TLS bootstrap, signed with kubeadm's RSA key.
    let worker = Host::boot(&network, "worker");
    let join = server
        .run("kubeadm token create --print-join-command --kubeconfig=/etc/kubernetes/admin.conf");
    worker.run(&format!(
        "{} --cri-socket={RUNTIME} {IGNORED_CHECKS}",
        join.trim()
    ));
    admin.await_kubectl(&format!("get node worker -o jsonpath={READY}"), "True");
    drop(worker);

    // A second control plane node joins the store as a learner, and leaves it again.
    let second = Host::boot(&network, "second");
    second.run(&format!(
        "pintle image self --kubeadm --container-runtime-endpoint={RUNTIME}"
    ));
    let uploaded =
        server.run("kubeadm init phase upload-certs --upload-certs --config=kubeadm.yaml");
    let key = uploaded.lines().last().unwrap();
    second.run(&format!(
        "{} --control-plane --certificate-key={key} --cri-socket={RUNTIME} {IGNORED_CHECKS},ImagePull",
        join.trim()
    ));
    await_static_pods(admin, "second");
    let voters = || {
        let members = admin.kubectl(&format!(
            "exec -n kube-system etcd-server -- etcdctl {ETCD_TLS} member list"
        ));
        members
            .lines()
            .filter(|member| member.ends_with(", false"))
            .count()
    };
    assert_eq!(voters(), 2);
    second.run(&format!("kubeadm reset --force --cri-socket={RUNTIME}"));
    assert_eq!(voters(), 1);
}

/// Waits until the mirror pods of a control plane node are ready.
fn await_static_pods(admin: &Machine, node: &str) {
    for pod in [
        "etcd",
        "kube-apiserver",
        "kube-controller-manager",
        "kube-scheduler",
    ] {
        let get =
            format!("get pod {pod}-{node} -n kube-system -o jsonpath={{.status.phase}},{READY}");
        admin.await_kubectl(&get, "Running,True");
    }
}

fn init(server: &Host) {
    let version = server.run("kubeadm version --output=short");
    let address = server.machine.address;
    let config = format!(
        "apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
nodeRegistration: {{criSocket: '{RUNTIME}', imagePullPolicy: Never}}
skipPhases: [addon/coredns]
timeouts: {{controlPlaneComponentHealthCheck: 2m, kubeletHealthCheck: 1m}}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: {version}
controlPlaneEndpoint: {address}
networking: {{podSubnet: 10.244.0.0/16}}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
evictionHard: {{memory.available: 10Mi}}
"
    );
    fs::write(server.machine.directory().join("kubeadm.yaml"), config).unwrap();
    let names = server.run(&format!(
        "pintle image self --kubeadm kubeadm.yaml --container-runtime-endpoint={RUNTIME}"
    ));
    assert_eq!(names.lines().count(), 5, "{names}");
    println!(
        "{}",
        server.run(&format!(
            "kubeadm init --config=kubeadm.yaml {IGNORED_CHECKS} 2>&1"
        ))
    );
    server.run("mkdir pintle-data; cp /etc/kubernetes/admin.conf pintle-data/admin.kubeconfig");
}
