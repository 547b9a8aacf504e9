//! The standalone roles: their health and metrics ports, and the kubelet's TLS bootstrap. Status codes, messages and
//! metric names are those of Kubernetes 1.34.3; `cargo xtask test kubeadm` runs the roles under kubeadm itself.

mod plane;

use std::fs;

use harness::machines::Network;
use harness::{DEADLINE, wait_for, wait_until};
use serde_json::json;

use plane::{Plane, SERVER};

const MANAGER: &str = "https://127.0.0.1:10257";
const SCHEDULER: &str = "https://127.0.0.1:10259";
const ADMIN: [&str; 4] = ["--cert", "pki/admin.crt", "--key", "pki/admin.key"];
const COMMON_METRICS: [&str; 3] = [
    "\nkubernetes_build_info{",
    "\nprocess_resident_memory_bytes ",
    "\nrest_client_requests_total{code=\"200\",host=\"127.0.0.1:6443\",method=\"GET\"} ",
];

/// The flags with which kubeadm connects a component.
fn kubeconfigs(file: &str) -> String {
    let flags = [
        "kubeconfig",
        "authentication-kubeconfig",
        "authorization-kubeconfig",
    ];
    flags.map(|flag| format!("--{flag}={file}")).join(" ")
}

fn the_controller_manager_and_the_scheduler_serve_health_and_metrics(plane: &Plane) {
    let machine = &plane.machine;
    plane.spawn(&format!(
        "kube-controller-manager {} --bind-address=127.0.0.1 --client-ca-file=pki/ca.crt --cluster-name=kubernetes \
         --requestheader-client-ca-file=pki/front-proxy-ca.crt --use-service-account-credentials=true \
         --cluster-signing-cert-file=pki/ca.crt --cluster-signing-key-file=pki/ca.key \
         --controllers=deployment,replicaset,csrapproving,csrsigning --profiling=false --kube-api-qps 100",
        kubeconfigs("controller-manager.conf")
    ));
    // It has no CA file, so it looks the CA up.
    plane.spawn(&format!("kube-scheduler {}", kubeconfigs("scheduler.conf")));
    machine.kubectl("create deployment web --image=none");
    machine.kubectl("create serviceaccount scraper");
    machine.kubectl("create serviceaccount other");
    machine.kubectl("create clusterrolebinding scraper --clusterrole=system:monitoring --serviceaccount=default:scraper");
    let bearer = |name: &str| {
        format!(
            "Authorization: Bearer {}",
            machine.kubectl(&format!("create token {name}")).trim()
        )
    };
    let (scraper, other) = (bearer("scraper"), bearer("other"));
    let denied = |user: &str| format!(r#"forbidden: User \"{user}\" cannot get path \"/metrics\""#);
    for server in [MANAGER, SCHEDULER] {
        for path in ["healthz", "livez", "readyz"] {
            assert_eq!(
                plane.await_get(&format!("{server}/{path}"), &[], 200, &[]),
                "ok\n200"
            );
        }
        let url = format!("{server}/metrics");
        plane.await_get(&url, &[], 403, &[&denied("system:anonymous")]);
        plane.await_get(
            &url,
            &["-H", "Authorization: Bearer wrong"],
            401,
            &["Unauthorized"],
        );
        plane.await_get(
            &url,
            &["-H", &other],
            403,
            &[&denied("system:serviceaccount:default:other")],
        );
        plane.await_get(&url, &["-H", &scraper], 200, &COMMON_METRICS);
        let other_ca = ["--cert", "pki/etcd/peer.crt", "--key", "pki/etcd/peer.key"];
        plane.await_get(&url, &other_ca, 401, &[]);
    }
    let url = format!("{MANAGER}/metrics");
    let proxy =
        "--cert pki/front-proxy-client.crt --key pki/front-proxy-client.key -H X-Remote-User:ann";
    plane.await_get(
        &url,
        &proxy.split(' ').collect::<Vec<_>>(),
        403,
        &[&denied("ann")],
    );
    let expected = [
        "\nleader_election_master_status{name=\"kube-controller-manager\"} 1\n",
        "\nworkqueue_depth{name=\"deployment\"} 0\n",
        "\nworkqueue_work_duration_seconds_count{name=\"replicaset\"} ",
    ];
    plane.await_get(&url, &ADMIN, 200, &expected);
    let expected = [
        "\nleader_election_master_status{name=\"kube-scheduler\"} 1\n",
        "\nscheduler_pending_pods{queue=\"unschedulable\"} 1\n",
        "\nscheduler_schedule_attempts_total{profile=\"default-scheduler\",result=\"unschedulable\"} ",
        "\nscheduler_scheduling_attempt_duration_seconds_count{profile=\"default-scheduler\",result=\"unschedulable\"} ",
    ];
    plane.await_get(&format!("{SCHEDULER}/metrics"), &ADMIN, 200, &expected);
    let log = plane.read("kube-controller-manager.log");
    assert_eq!(log.matches("has no effect").count(), 1, "{log}");
    assert!(log.contains("--kube-api-qps=100 has no effect"), "{log}");

    // A port that is in use stops a role only if a flag names it.
    let named = machine.try_pintle(&[
        "kube-scheduler",
        "--kubeconfig=scheduler.conf",
        "--secure-port=10259",
    ]);
    assert!(
        named
            .unwrap_err()
            .contains("failed to listen on 0.0.0.0:10259 (--secure-port)")
    );
    plane.spawn("kube-scheduler --kubeconfig=admin.conf --leader-elect-resource-name=second");
    machine.await_kubectl(
        "get lease second -n kube-system -o name",
        "lease.coordination.k8s.io/second",
    );
}

fn kube_proxy_reads_its_config_file_and_serves_health_and_metrics(plane: &Plane) {
    let config = json!({
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
        "clientConnection": {"kubeconfig": "admin.conf"}, "healthzBindAddress": "", "metricsBindAddress": "127.0.0.2",
    });
    fs::write(plane.machine.directory().join("config"), config.to_string()).unwrap();
    plane.spawn("kube-proxy --config=config --hostname-override=a");
    let (healthz, livez) = (
        "http://127.0.0.1:10256/healthz",
        "http://127.0.0.1:10256/livez",
    );
    plane.await_get(healthz, &[], 200, &["\"nodeEligible\":true", "\"IPv4\":{"]);
    let taint = json!({"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"});
    let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}, "spec": {"taints": [taint]}});
    plane.machine.apply(&node.to_string());
    plane.await_get(healthz, &[], 503, &["\"nodeEligible\":false"]);
    plane.await_get(livez, &[], 200, &["\"healthy\":true"]);
    let own = [
        "\nkubeproxy_sync_proxy_rules_duration_seconds_count{ip_family=\"IPv4\"} ",
        "\nkubeproxy_sync_proxy_rules_last_timestamp_seconds{ip_family=\"IPv4\"} ",
        "\nkubeproxy_proxy_healthz_total{code=\"503\"} ",
    ];
    plane.await_get(
        "http://127.0.0.2:10249/metrics",
        &[],
        200,
        &[&own[..], &COMMON_METRICS].concat(),
    );
}

fn the_kubelet_bootstraps_and_rotates_its_client_certificate(plane: &Plane) {
    let machine = &plane.machine;
    machine.kubectl(
        "create secret generic bootstrap-token-abcdef -n kube-system --type=bootstrap.kubernetes.io/token \
         --from-literal=token-id=abcdef --from-literal=token-secret=0123456789abcdef \
         --from-literal=usage-bootstrap-authentication=true",
    );
    let bind = |role: &str, group: &str| {
        machine.kubectl(&format!(
            "create clusterrolebinding test:{role} --clusterrole={role} --group={group}"
        ));
    };
    bind("system:node-bootstrapper", "system:bootstrappers");
    bind(
        "system:certificates.k8s.io:certificatesigningrequests:nodeclient",
        "system:bootstrappers",
    );
    bind(
        "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient",
        "system:nodes",
    );
    let bootstrap = json!({
        "clusters": [{"name": "a", "cluster": {"server": SERVER, "certificate-authority": plane.pki.ca.cert}}],
        "users": [{"name": "a", "user": {"token": "abcdef.0123456789abcdef"}}],
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "current-context": "a",
    });
    let bootstrap_file = machine.directory().join("bootstrap.conf");
    fs::write(&bootstrap_file, bootstrap.to_string()).unwrap();
    // The certificate does not depend on a runtime, for which this kubelet waits in vain.
    fs::write(
        machine.directory().join("config"),
        "kind: KubeletConfiguration\nrotateCertificates: true\npodLogsDir: logs",
    )
    .unwrap();
    let kubelet = "kubelet --config=config --bootstrap-kubeconfig=bootstrap.conf --kubeconfig=etc/kubelet.conf \
                   --root-dir=kubelet --container-runtime-endpoint=unix:///run/pintle/none.sock";
    plane.spawn(kubelet);
    let whoami =
        "auth whoami --kubeconfig=etc/kubelet.conf -o jsonpath={.status.userInfo.username}";
    machine.await_kubectl(whoami, "system:node:a");

    // As after `kubeadm join`, it restarts without the bootstrap kubeconfig. Its certificate is near its end.
    plane.kill("kubelet");
    fs::remove_file(bootstrap_file).unwrap();
    let current = "kubelet/pki/kubelet-client-current.pem";
    let old = format!(
        "{}{}",
        plane.pki.kubelet.cert_pem, plane.pki.kubelet.key_pem
    );
    fs::write(machine.directory().join(current), &old).unwrap();
    plane.spawn(kubelet);
    wait_until(|| ![&*old, ""].contains(&&*plane.read(current)));
    machine.await_kubectl(whoami, "system:node:a");
    let requesters = machine.kubectl("get csr -o jsonpath={.items[*].spec.username}");
    assert!(
        requesters.contains("system:bootstrap:abcdef") && requesters.contains("system:node:a"),
        "{requesters}"
    );
}

#[test]
fn image_self_is_named_after_the_release() {
    let directory = tempfile::tempdir().unwrap();
    let script = "\"$0\" image self --output image.tar; tar -xOf image.tar index.json";
    let mut shell = std::process::Command::new("sh");
    shell.args(["-ec", script]).current_dir(&directory);
    let output = harness::output(shell.arg(harness::binary("pintle").unwrap()), DEADLINE).unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    let (name, index) = printed.split_once('\n').unwrap();
    assert_eq!(
        name,
        concat!("localhost/pintle:", env!("CARGO_PKG_VERSION"))
    );
    assert!(index.contains(&format!("\"{name}\"")), "{index}");
}

mod long {
    use super::*;

    /// One test, because starting the API server takes longer than the rest.
    #[test]
    fn the_roles_run_with_kubeadms_settings() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let plane = Plane::start(&network);
        the_controller_manager_and_the_scheduler_serve_health_and_metrics(&plane);
        kube_proxy_reads_its_config_file_and_serves_health_and_metrics(&plane);
        the_kubelet_bootstraps_and_rotates_its_client_certificate(&plane);
    }

    #[test]
    fn up_exports_the_metrics_of_its_components_on_the_api_server() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let mut machine = network.machine("a", 0);
        machine.start(&["up", "--no-node"]);
        let expected = [
            "\nworkqueue_adds_total{name=\"serviceaccount\"} ",
            "\nscheduler_pending_pods{queue=\"active\"} ",
        ];
        let metrics = || machine.kubectl("get --raw /metrics");
        let text = wait_for("the metrics", metrics, |text| {
            expected.iter().all(|sample| text.contains(sample))
        });
        assert_eq!(text.matches("# TYPE process_open_fds ").count(), 1);
    }

    #[test]
    fn image_self_rejects_bad_input_and_writes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        for (arguments, cause) in [
            ("--output=image.tar --tag=Upper/Case:", "Upper/Case:"),
            ("--output=image.tar --kubeadm", "failed to run kubeadm"),
            (
                "--output=missing/image.tar",
                "failed to write the image to missing",
            ),
            ("--output=.", "not a regular file"),
            ("--tag=a", "--output writes a file instead"),
        ] {
            let mut command = std::process::Command::new(harness::binary("pintle").unwrap());
            command.args(["image", "self"]).args(arguments.split(' '));
            let output = harness::output(
                command
                    .env("PATH", directory.path())
                    .current_dir(&directory),
                DEADLINE,
            )
            .unwrap();
            let error = String::from_utf8(output.stderr).unwrap();
            assert!(
                !output.status.success() && error.contains(cause),
                "{arguments}: {error}"
            );
            assert_eq!(fs::read_dir(&directory).unwrap().count(), 0);
        }
    }
}
