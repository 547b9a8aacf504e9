use serde_json::json;

use super::*;

fn pod(name: &str, ready: &str, port: &str) -> Arc<PodSummary> {
    let pod = json!({
        "metadata": {"name": name, "namespace": "n", "uid": name},
        "spec": {"nodeName": "node", "containers": [{"name": "c", "ports": [{"name": port, "containerPort": 8080}]}]},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": ready}],
                   "podIPs": [{"ip": format!("10.0.0.{name}")}]},
    });
    Arc::new(PodSummary::from_json(&pod))
}

#[test]
fn addresses_are_grouped_by_ports_and_readiness() {
    let service = json!({"metadata": {"name": "s"}, "spec": {"clusterIP": "10.96.0.1", "ports": [
        {"name": "web", "port": 80, "targetPort": "web"}, {"name": "plain", "port": 81}]}});
    let service: Service = serde_json::from_value(service).unwrap();
    let pods = [
        pod("3", "True", "web"),
        pod("2", "False", "web"),
        pod("1", "True", "web"),
        pod("4", "True", "x"),
    ];
    let subsets = build(&service, &pods);
    let shown: Vec<_> = subsets
        .all
        .iter()
        .map(|subset| {
            let ips = |all: &Option<Vec<EndpointAddress>>| -> Vec<_> {
                all.iter()
                    .flatten()
                    .map(|address| address.ip.clone())
                    .collect()
            };
            let ports: Vec<_> = subset
                .ports
                .iter()
                .flatten()
                .map(|port| port.port)
                .collect();
            (
                ports,
                ips(&subset.addresses),
                ips(&subset.not_ready_addresses),
            )
        })
        .collect();
    let ip = |last: i32| format!("10.0.0.{last}");
    assert_eq!(
        shown,
        [
            (vec![81], vec![ip(4)], vec![]),
            (vec![81, 8080], vec![ip(1), ip(3)], vec![ip(2)])
        ]
    );
    assert!(!subsets.is_cut);
    let same = [
        pods[2].clone(),
        pods[3].clone(),
        pods[1].clone(),
        pods[0].clone(),
    ];
    assert_eq!(build(&service, &same), subsets);
}
