//! The metrics and the JSON log of a server and a joined node. Names and labels are those of Kubernetes 1.34.3, its
//! cAdvisor, etcd and CoreDNS; the values follow from the workload.

use std::collections::HashSet;
use std::ops::RangeInclusive;

use harness::{DEADLINE, wait_until};

use super::*;

const KUBELET: &str = "/api/v1/nodes/node/proxy/metrics";
const POSITIVE: RangeInclusive<f64> = 1e-9..=f64::MAX;
const YEAR: f64 = 365.0 * 86400.0;

/// Waits until each series has a value in its range, and returns the page. A series is written as its name and parts of
/// its labels, separated by spaces and with `'` for `"`.
#[track_caller]
fn await_values(server: &Machine, path: &str, expected: &[(&str, RangeInclusive<f64>)]) -> String {
    let (mut page, mut missing) = (String::new(), Vec::new());
    let is_met = eventually(DEADLINE, || {
        page = server
            .try_kubectl(&format!("get --raw {path}"))
            .unwrap_or_else(|error| error);
        let found = expected
            .iter()
            .map(|(series, range)| (series, range, value(&page, series)));
        missing = found
            .filter(|(_, range, value)| !value.is_some_and(|it| range.contains(&it)))
            .collect();
        missing.is_empty()
    });
    assert!(is_met, "{path}: {missing:?} in {page:.500}");
    let mut seen = HashSet::new();
    for (series, _) in page.lines().filter_map(|line| line.rsplit_once(' ')) {
        assert!(seen.insert(series), "{path} repeats {series}");
    }
    page
}

fn value(page: &str, series: &str) -> Option<f64> {
    let series = series.replace('\'', "\"");
    let mut parts = series.split(' ');
    let name = parts.next();
    let mut lines = page
        .lines()
        .filter(|line| line.split(['{', ' ']).next() == name);
    let line = lines.find(|line| parts.clone().all(|part| line.contains(part)))?;
    line.rsplit(' ').next()?.parse().ok()
}

fn exactly(value: u32) -> RangeInclusive<f64> {
    value.into()..=value.into()
}

fn check_log_line(line: &str) {
    let object: Value = serde_json::from_str(line).unwrap_or_default();
    assert!(object["ts"].is_f64() && object["msg"].is_string(), "{line}");
}

#[rustfmt::skip]
fn check_containers(server: &Machine) {
    let page = await_values(server, &format!("{KUBELET}/cadvisor"), &[
        ("container_cpu_cfs_throttled_periods_total pod='busy' container='main' /kubepods/pod", POSITIVE),
        ("container_cpu_cfs_throttled_seconds_total pod='busy' container='main'", POSITIVE),
        ("container_spec_cpu_quota pod='busy' container='main'", exactly(5000)),
        ("container_spec_memory_limit_bytes pod='busy' container='' image=''", exactly(32 << 20)),
        ("container_spec_memory_limit_bytes pod='idle' container='main' /besteffort/pod", exactly(0)),
        ("container_memory_cache pod='busy' container='main'", 4e6..=32e6),
        ("container_oom_events_total pod='busy' container='main'", exactly(0)),
        ("container_processes pod='idle'", exactly(1)),
        ("container_network_transmit_packets_total pod='idle' image='sandbox' interface='eth0'", 2.0..=1e3),
        ("container_memory_working_set_bytes id='/'", POSITIVE),
    ]);
    assert_eq!(value(&page, "container_cpu_cfs_periods_total pod='idle'"), None);
}

#[rustfmt::skip]
fn check_control_plane(server: &Machine) {
    let page = await_values(server, "/metrics", &[
        ("apiserver_request_sli_duration_seconds_bucket subresource='binding' le='60'", exactly(2)),
        ("apiserver_client_certificate_expiration_seconds_bucket le='15552000'", exactly(0)),
        ("apiserver_client_certificate_expiration_seconds_count", POSITIVE),
        ("aggregator_unavailable_apiservice name='v1.apps'", exactly(0)),
        ("pintle_snapshot_interval_seconds", exactly(12 * 3600)),
        ("pintle_certificate_renewal_due name='etcd/peer'", exactly(0)),
    ]);
    assert!(!page.contains("\nkubelet_"));
    server.kubectl("get --raw /readyz");
    await_values(server, "/metrics/slis", &[("kubernetes_healthcheck name='etcd' type='readyz'", exactly(1))]);
    let page = await_values(server, "/metrics?component=kube-scheduler", &[
        ("scheduler_pod_scheduling_attempts_count", exactly(2)),
        ("scheduler_pod_scheduling_sli_duration_seconds_sum attempts=", POSITIVE),
        ("rest_client_requests_total code='201' method='POST'", 2.0..=20.0),
    ]);
    assert!(!page.contains("workqueue_"));
    await_values(server, "/metrics?component=kube-controller-manager", &[("workqueue_adds_total name='endpoint_slice'", POSITIVE)]);
    await_values(server, "/metrics?component=etcd", &[
        ("etcd_server_has_leader", exactly(1)),
        ("grpc_server_handled_total 'Txn' 'OK'", POSITIVE),
        ("grpc_server_handled_total 'Range' 'OK'", POSITIVE),
    ]);
}

#[rustfmt::skip]
fn check_node(server: &Machine) {
    await_values(server, KUBELET, &[
        ("kubelet_cgroup_manager_duration_seconds_count 'create'", exactly(2)),
        ("volume_manager_total_volumes 'kubernetes.io/projected' 'actual_state_of_world'", exactly(2)),
        ("storage_operation_duration_seconds_count 'volume_mount' 'success'", POSITIVE),
        ("kubelet_certificate_manager_client_ttl_seconds", 0.99 * YEAR..=YEAR),
        ("kubelet_certificate_manager_server_ttl_seconds", 0.99 * YEAR..=YEAR),
        ("pintle_certificate_renewal_due name='kube-proxy'", exactly(0)),
    ]);
    await_values(server, &format!("{KUBELET}/probes"), &[("prober_probe_total 'busy' 'Readiness' 'successful'", POSITIVE)]);
    server.kubectl(&format!("get --raw {KUBELET}/slis"));
    for name in ["server", "node"] {
        await_values(server, &format!("/api/v1/nodes/{name}/proxy/metrics?component=kube-proxy"), &[
            ("kubeproxy_network_programming_duration_seconds_count 'IPv4'", 1.0..=2.0),
            ("rest_client_requests_total code='200' method='GET'", POSITIVE),
        ]);
    }
    await_values(server, &format!("{KUBELET}?component=dns"), &[
        ("coredns_dns_requests_total family='1' proto='udp' server='dns://:53' type='SRV' zone='.'", POSITIVE),
        ("coredns_dns_responses_total rcode='NXDOMAIN'", POSITIVE),
        ("coredns_dns_request_size_bytes_bucket proto='udp' le='100'", POSITIVE),
    ]);
}

fn check_access(server: &Machine, node: &Machine) {
    for (url, status) in [
        (format!("{}/metrics?component=etcd", server.url()), "403"),
        (
            format!("https://{}:10250/metrics?component=dns", node.address),
            "401",
        ),
    ] {
        let mut curl = server.command("curl");
        curl.args(["-sk", "-o/dev/null", "-w%{http_code}", &url]);
        assert_eq!(
            harness::output(&mut curl, DEADLINE).unwrap().stdout,
            status.as_bytes(),
            "{url}"
        );
    }
    // The permission for a node's metrics does not cover the control plane's.
    let error = server
        .try_kubectl("get --raw /api/v1/nodes/server/proxy/metrics?component=etcd")
        .unwrap_err();
    assert!(error.contains("NotFound"), "{error}");
}

mod long {
    use super::*;

    #[test]
    fn every_component_has_its_metrics_and_logs_json() {
        let Some(network) = Network::isolated() else {
            return;
        };
        let (mut server, mut node) = (network.machine("server", 0), network.machine("node", 0));
        server.start(&[
            "up",
            "--log-format=json",
            "--log-level=info",
            "--disable=gateway-api",
        ]);
        let token = server.pintle(&["token", "create"]);
        node.start(&[
            "join",
            "--log-format=json",
            "--log-level=debug",
            "--token",
            token.trim(),
        ]);
        node.import_image();
        let mut busy = pod(
            "busy",
            "node",
            "head -c 4194304 /dev/zero > /dev/shm/file; while :; do :; done",
        );
        let container = &mut busy["spec"]["containers"][0];
        container["resources"] = json!({"limits": {"cpu": "50m", "memory": "32Mi"}});
        container["readinessProbe"] = json!({"exec": {"command": ["true"]}, "timeoutSeconds": 30});
        apply(
            &server,
            &[service("busy", 80), busy, pod("idle", "node", "sleep 9999")],
        );
        await_pods(&server);
        let is_resolved = || {
            server
                .try_kubectl("exec idle -- nslookup -type=a busy.default.svc.cluster.local")
                .is_ok()
        };
        wait_until(is_resolved);
        server
            .try_kubectl("exec idle -- nslookup -type=srv none.default.svc.cluster.local")
            .unwrap_err();

        check_containers(&server);
        check_control_plane(&server);
        check_node(&server);
        check_access(&server, &node);
        server.kubectl("delete pod busy");
        await_values(
            &server,
            KUBELET,
            &[("volume_manager_total_volumes projected actual", exactly(1))],
        );
        wait_until(|| {
            !server
                .kubectl(&format!("get --raw {KUBELET}/probes"))
                .contains("busy")
        });
        for machine in [&mut node, &mut server] {
            machine.stop();
            // The log also has stdout, whose greeting stays text.
            let log = machine.log();
            let (json, text): (Vec<_>, Vec<_>) = log.lines().partition(|it| it.starts_with('{'));
            assert!(
                !json.is_empty() && !text.iter().any(|it| it.starts_with("20")),
                "{text:?}"
            );
            json.into_iter().for_each(check_log_line);
        }
    }

    #[test]
    fn the_single_roles_log_json_up_to_their_last_error() {
        for role in [
            "kube-apiserver --profiling=true --vmodule=a=1 --etcd-servers=http://127.0.0.1:1 --client-ca-file=/dev/null/none",
            "kube-controller-manager --vmodule=a=1 --secure-port=0 --kubeconfig=/dev/null/none",
            "kube-scheduler --secure-port=0 --config=/dev/null/none",
            "kube-proxy --vmodule=a=1 --config=/dev/null/none",
            "kubelet --config=/dev/null/none",
        ] {
            let run = |flag: &str| {
                let mut command = std::process::Command::new(harness::binary("pintle").unwrap());
                harness::machines::result(
                    harness::output(command.args(role.split(' ')).arg(flag), DEADLINE).unwrap(),
                )
                .unwrap_err()
            };
            let log = run("--logging-format=json");
            log.lines().for_each(check_log_line);
            assert!(log.contains(r#""msg":"command failed","err":"#), "{log}");
            assert!(run("--logging-format=xml").contains("text, json"));
        }
    }
}
