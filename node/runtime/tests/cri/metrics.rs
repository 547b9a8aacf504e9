//! The CRI pod metrics.

use proto::cri::*;

use crate::node::{Node, shell};

#[tokio::test]
async fn metrics_have_their_described_labels_and_the_containers_values() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("measured")).await;
    let mut config = shell("exec sleep 1000");
    config.linux.get_or_insert_default().resources = Some(LinuxContainerResources {
        memory_limit_in_bytes: 64 << 20,
        ..LinuxContainerResources::default()
    });
    let id = node.run(&pod, config).await;
    let script = "head -c 1048576 /dev/zero >/file";
    assert_eq!(node.exec(&id, script).await.0, 0);
    let request = ListMetricDescriptorsRequest::default();
    let response = node.cri.list_metric_descriptors(request).await.unwrap();
    let descriptors = response.into_inner().descriptors;
    let request = ListPodSandboxMetricsRequest::default();
    let response = node.cri.list_pod_sandbox_metrics(request).await.unwrap();
    let of_pod = response.into_inner().pod_metrics.remove(0);
    let metrics = [&of_pod.metrics[..], &of_pod.container_metrics[0].metrics].concat();
    for metric in &metrics {
        let descriptor = descriptors.iter().find(|it| it.name == metric.name);
        let keys = &descriptor.unwrap().label_keys;
        assert_eq!(keys.len(), metric.label_values.len(), "{metric:?}");
        assert_eq!(metric.label_values[4..6], ["measured", "default"]);
    }
    for (name, expected) in [
        ("spec_memory_limit_bytes", 64 << 20..=64 << 20),
        ("threads_max", 0..=0),
        ("processes", 1..=1),
        ("file_descriptors", 3..=3),
        ("fs_usage_bytes", 1 << 20..=2 << 20),
        ("memory_usage_bytes", 1..=64 << 20),
        ("memory_failures_total", 1..=u64::MAX),
        ("network_receive_errors_total", 0..=0),
    ] {
        let metric = metrics
            .iter()
            .find(|it| it.name == format!("container_{name}"));
        let value = metric.unwrap().value.as_ref().unwrap().value;
        assert!(expected.contains(&value), "{name}: {value}");
    }
    node.end().await;
}
