//! Recovery from the loss of containers, of the pintle process, and of a node.

use harness::netns;

use crate::up::Up;

mod long {
    use super::*;

    #[test]
    fn killed_containers_and_a_killed_pintle_recover() {
        if !netns::isolate().unwrap() {
            return;
        }
        let mut up = Up::start(&[]);
        up.run(include_str!("killed.txt"));
        // During a rollout: running pods survive and are adopted.
        up.run(include_str!("rollout.txt"));
        up.restart();
        up.run(include_str!("restarted.txt"));
    }

    #[test]
    fn pods_of_a_lost_node_are_replaced() {
        if !netns::isolate().unwrap() {
            return;
        }
        // Leases are renewed every three seconds, so that a slow node does not count as lost.
        let config = tempfile::NamedTempFile::new().unwrap();
        let text = "{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, nodeLeaseDurationSeconds: 12}";
        std::fs::write(&config, text).unwrap();
        let kubelet = format!("--kubelet-arg=config={}", config.path().display());
        let up = Up::start(&[
            &kubelet,
            "--node-monitor-grace-period=14s",
            "--default-toleration-seconds=2",
        ]);
        let node = up.join("two");
        up.run(include_str!("nodes.txt"));
        drop(node);
        up.run(include_str!("lost.txt"));
    }
}
