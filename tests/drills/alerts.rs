//! The manual's alert rules in a real Prometheus, which must be on `PATH`: none is active on a healthy cluster, and each
//! fault raises its own.

use std::fs;

use harness::machines::{IMAGE, Machine, Network};
use harness::{DEADLINE, eventually};
use serde_json::{Value, json};

const RULES: &str = include_str!("../../docs/examples/monitoring/alerts.yaml");
const NO_GATEWAY: &str = "--disable=gateway-api";

/// Scrapes a server's API server and kubelet, with rules that fire at once.
fn prometheus(network: &Network, server: &Machine) -> Machine {
    let mut rules = serde_norway::from_str::<Value>(RULES).unwrap()["spec"].take();
    for rule in rules["groups"][0]["rules"].as_array_mut().unwrap() {
        rule["for"] = "0s".into();
    }
    let pki = server.data_dir().join("pki");
    let targets = [6443, 10250].map(|port| format!("{}:{port}", server.address));
    let config = json!({
        "global": {"scrape_interval": "3s", "evaluation_interval": "1s"},
        "rule_files": ["rules.json"],
        "scrape_configs": [{
            "job_name": "pintle", "scheme": "https", "static_configs": [{"targets": targets}],
            "tls_config": {"ca_file": pki.join("ca.crt"), "cert_file": pki.join("admin.crt"), "key_file": pki.join("admin.key")},
        }],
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

/// Waits until both targets are up and exactly these alerts fire, each once.
#[track_caller]
fn await_alerts(prometheus: &Machine, expected: &[&str]) {
    let query = |query: &str| {
        let mut curl = prometheus.command("curl");
        curl.args([
            "-s",
            "127.0.0.1:9090/api/v1/query",
            "--data-urlencode",
            &format!("query={query}"),
        ]);
        let response: Value =
            serde_json::from_slice(&harness::output(&mut curl, DEADLINE).unwrap().stdout)
                .unwrap_or_default();
        response["data"]["result"]
            .as_array()
            .cloned()
            .unwrap_or_default()
    };
    let mut names = Vec::new();
    let is_met = eventually(DEADLINE, || {
        let is_scraped = query("up == 1 and up offset 3s == 1").len() == 2;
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
