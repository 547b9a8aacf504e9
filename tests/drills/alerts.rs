//! The manual's alert rules and dashboard in a real Prometheus, which must be on `PATH`: no alert is active on a healthy
//! cluster, each fault raises its own, and each panel has data.

use std::fs;

use harness::machines::{IMAGE, Machine, Network};
use harness::{DEADLINE, eventually};
use serde_json::{Value, json};

const RULES: &str = include_str!("../../docs/examples/monitoring/alerts.yaml");
const DASHBOARD: &str = include_str!("../../docs/examples/monitoring/dashboard.json");
const NO_GATEWAY: &str = "--disable=gateway-api";
/// What kube-prometheus-stack scrapes: the job, the port and the path.
const TARGETS: [(&str, u16, &str); 3] = [
    ("apiserver", 6443, "/metrics"),
    ("kubelet", 10250, "/metrics"),
    ("cadvisor", 10250, "/metrics/cadvisor"),
];
/// What `targets.yaml` adds for a server.
const COMPONENTS: [&str; 3] = ["etcd", "kube-scheduler", "kube-controller-manager"];

/// Scrapes a server, with rules that fire at once.
fn prometheus(network: &Network, server: &Machine) -> Machine {
    let mut rules = serde_norway::from_str::<Value>(RULES).unwrap()["spec"].take();
    for rule in rules["groups"][0]["rules"].as_array_mut().unwrap() {
        rule["for"] = "0s".into();
    }
    let pki = server.data_dir().join("pki");
    let job = |(name, port, path): (&str, u16, &str)| {
        json!({
            "job_name": name, "scheme": "https", "metrics_path": path,
            "static_configs": [{"targets": [format!("{}:{port}", server.address)]}],
            "tls_config": {"ca_file": pki.join("ca.crt"), "cert_file": pki.join("admin.crt"), "key_file": pki.join("admin.key")},
        })
    };
    let mut jobs = Vec::from(TARGETS.map(job));
    for component in COMPONENTS {
        let mut job = job((component, 6443, "/metrics"));
        job["params"] = json!({"component": [component]});
        jobs.push(job);
    }
    let config = json!({
        "global": {"scrape_interval": "3s", "evaluation_interval": "1s"},
        "rule_files": ["rules.json"],
        "scrape_configs": jobs,
    });
    let mut machine = network.machine("prometheus", 0);
    fs::write(machine.directory().join("rules.json"), rules.to_string()).unwrap();
    fs::write(
        machine.directory().join("prometheus.yml"),
        config.to_string(),
    )
    .unwrap();
    machine.program = "prometheus".into();
    machine.spawn(&["--web.listen-address=127.0.0.1:9090"]);
    machine
}

fn query(prometheus: &Machine, query: &str) -> Vec<Value> {
    let mut curl = prometheus.command("curl");
    curl.args(["-s", "127.0.0.1:9090/api/v1/query", "--data-urlencode"]);
    let output = harness::output(curl.arg(format!("query={query}")), DEADLINE).unwrap();
    let mut response: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    serde_json::from_value(response["data"]["result"].take()).unwrap_or_default()
}

#[track_caller]
fn await_dashboard(prometheus: &Machine) {
    let dashboard: Value = serde_json::from_str(DASHBOARD).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let targets = panels.filter_map(|it| it["targets"].as_array()).flatten();
    let expression = |it: &Value| {
        it["expr"]
            .as_str()
            .unwrap()
            .replace("$__rate_interval", "1m")
    };
    let mut empty: Vec<String> = targets.map(expression).collect();
    assert!(!empty.is_empty());
    let has_data = eventually(DEADLINE, || {
        empty.retain(|it| query(prometheus, it).is_empty());
        empty.is_empty()
    });
    assert!(has_data, "no data for {empty:#?}");
}

/// Waits until all targets are up and exactly these alerts fire, each once.
#[track_caller]
fn await_alerts(prometheus: &Machine, expected: &[&str]) {
    let query = |text| query(prometheus, text);
    let mut names = Vec::new();
    let is_met = eventually(DEADLINE, || {
        let is_scraped =
            query("up == 1 and up offset 3s == 1").len() == TARGETS.len() + COMPONENTS.len();
        let name = |it: &Value| {
            it["metric"]["alertname"]
                .as_str()
                .unwrap()
                .replace("Pintle", "")
        };
        names = query("ALERTS").iter().map(name).collect();
        names.sort();
        is_scraped && names == expected
    });
    assert!(is_met, "{names:?}, expected {expected:?}");
}

#[test]
fn each_fault_raises_its_alert_until_it_is_repaired() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let [mut one, mut two, mut three] =
        ["one", "two", "three"].map(|name| network.machine(name, 0));
    one.start(&["up", NO_GATEWAY, "--snapshot-interval=5s"]);
    let token = one.pintle(&["token", "create", "--role=server"]);
    for other in [&mut two, &mut three] {
        other.start(&["join", "--no-node", NO_GATEWAY, "--token", token.trim()]);
    }
    one.import_image();
    one.await_kubectl(
        "get serviceaccount default -o name",
        "serviceaccount/default",
    );
    let claim =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "db"}, "spec": {
        "volumes": [{"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": claim}}}],
        "containers": [{"name": "main", "image": IMAGE, "command": ["sleep", "9999"], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}],
    }});
    one.apply(&pod.to_string());
    one.kubectl("wait --for=condition=Ready pod/db --timeout=100s");
    let prometheus = prometheus(&network, &one);
    await_alerts(&prometheus, &[]);
    await_dashboard(&prometheus);

    let (snapshots, away) = (
        one.data_dir().join("snapshots"),
        one.directory().join("away"),
    );
    let read_only = format!("mount --bind -o ro {0} {0}", snapshots.display());
    harness::netns::script(&read_only).unwrap();
    one.kubectl("exec db -- dd if=/dev/zero of=/data/fill bs=1M count=20");
    await_alerts(
        &prometheus,
        &["BackupFailing", "BackupStale", "VolumeOverSize"],
    );
    sys::mount::detach(&snapshots).unwrap();
    one.kubectl("exec db -- rm /data/fill");
    await_alerts(&prometheus, &[]);

    let mut old = rcgen::CertificateParams::default();
    old.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let old = old
        .self_signed(&rcgen::KeyPair::generate().unwrap())
        .unwrap();
    let certificate = one.data_dir().join("pki/old.crt");
    fs::write(&certificate, old.pem()).unwrap();
    let volume = one.kubectl("get pvc db-data -o jsonpath={.spec.volumeName}");
    let volume = one.data_dir().join("volumes").join(volume);
    fs::rename(&volume, &away).unwrap();
    three.kill();
    await_alerts(
        &prometheus,
        &[
            "CertificateExpiring",
            "CertificateNotRenewed",
            "ServerLost",
            "VolumeUnhealthy",
        ],
    );

    fs::remove_file(certificate).unwrap();
    fs::rename(away, volume).unwrap();
    one.pintle(&["server", "remove", "three"]);
    await_alerts(&prometheus, &[]);
}
