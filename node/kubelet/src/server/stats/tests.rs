//! Tests of reading `/proc` and rendering the stats.

use std::path::Path;

use procfs::FromRead as _;
use procfs::net::InterfaceDeviceStatus;
use proto::cri::{CpuUsage, MemoryUsage, UInt64Value};

use super::node::{Interface, Node, network};
use super::pods::{Container, Pod};
use super::{cadvisor, resource, summary};

#[test]
fn this_machine_is_measured() {
    let node = Node::read(Path::new("/"), Default::default()).unwrap();
    assert!(
        node.cores > 0 && node.cpu > 0 && node.booted < node.time,
        "{node:?}"
    );
    assert!(
        (1..=node.memory.total).contains(&node.memory.working_set),
        "{node:?}"
    );
    assert_eq!(
        node.memory.total.cast_signed(),
        crate::host::machine::memory()
    );
}

#[test]
fn the_interface_of_the_default_route_comes_first() {
    let row = |name: &str| format!("{name}: 7 1 2 0 0 0 0 0 8 1 3 0 0 0 0 0\n");
    let table = format!(
        "two\nheaders\n{}",
        ["lo", "br0", "veth1", "eth0"].map(row).concat()
    );
    let devices = InterfaceDeviceStatus::from_read(table.as_bytes()).unwrap();
    let found = network(devices.0, Some("eth0"));
    let expected = Interface {
        name: "eth0".to_owned(),
        received: 7,
        receive_errors: 2,
        sent: 8,
        send_errors: 3,
    };
    assert_eq!((found.len(), &found[0]), (2, &expected));
}

fn pods() -> Vec<Pod> {
    let value = |value| Some(UInt64Value { value });
    let cpu = CpuUsage {
        timestamp: 1_700_000_000_000_000_000,
        usage_core_nano_seconds: value(1_500_000_000),
        ..CpuUsage::default()
    };
    let memory = MemoryUsage {
        timestamp: 1_700_000_000_000_000_000,
        working_set_bytes: value(4096),
        ..MemoryUsage::default()
    };
    vec![Pod {
        namespace: "n".to_owned(),
        name: "p".to_owned(),
        uid: "u".to_owned(),
        cpu: Some(cpu),
        memory: Some(memory),
        containers: vec![Container {
            id: "id".to_owned(),
            name: "c".to_owned(),
            cpu: Some(cpu),
            memory: Some(memory),
            ..Container::default()
        }],
        ..Pod::default()
    }]
}

#[test]
fn metrics_server_finds_its_series() {
    let node = Node {
        cpu: 2_000_000_000,
        time: jiff::Timestamp::constant(1_700_000_000, 0),
        ..Node::default()
    };
    let text = resource::write(Some((&node, &pods())));
    for line in [
        "# TYPE container_cpu_usage_seconds_total counter",
        "container_cpu_usage_seconds_total{container=\"c\",namespace=\"n\",pod=\"p\"} 1.5 1700000000000",
        "container_memory_working_set_bytes{container=\"c\",namespace=\"n\",pod=\"p\"} 4096 1700000000000",
        "node_cpu_usage_seconds_total 2 1700000000000",
        "pod_memory_working_set_bytes{namespace=\"n\",pod=\"p\"} 4096 1700000000000",
        "resource_scrape_error 0",
        "scrape_error 0",
    ] {
        assert!(text.lines().any(|it| it == line), "{line}\n{text}");
    }
    assert!(
        resource::write(None)
            .lines()
            .any(|it| it == "scrape_error 1")
    );
}

#[test]
fn the_summary_omits_unknown_values() {
    let full = summary::write("a", &Node::default(), None, &pods(), None, false);
    assert_eq!(full["node"]["nodeName"], "a");
    assert!(full["node"]["cpu"].get("usageNanoCores").is_none());
    let container = &full["pods"][0]["containers"][0];
    assert_eq!(container["cpu"]["usageCoreNanoSeconds"], 1_500_000_000);
    assert_eq!(container["memory"]["time"], "2023-11-14T22:13:20Z");
    assert!(container.get("swap").is_none());
    let short = summary::write("a", &Node::default(), None, &pods(), None, true);
    assert!(short["node"].get("fs").is_none() && short["node"].get("memory").is_some());
}

#[test]
fn dashboards_find_their_series() {
    let text = cadvisor::write(&Node::default(), &[], &pods(), &[].into());
    let line = "container_cpu_usage_seconds_total{container=\"c\",cpu=\"total\",id=\"id\",image=\"\",\
                name=\"id\",namespace=\"n\",pod=\"p\"} 1.5";
    assert!(text.lines().any(|it| it == line), "{text}");
}
