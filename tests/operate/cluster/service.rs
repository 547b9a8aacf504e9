//! Pintle as the service of a local node.

use std::fs;

use super::laptop::Laptop;

mod long {
    use super::*;

    #[test]
    fn a_node_keeps_its_shell_while_pintle_is_stopped_or_fails_to_start() {
        let Some(laptop) = Laptop::isolated() else {
            return;
        };
        laptop.cluster("create dev");
        let on_node = |command: &str| laptop.try_cluster(&format!("shell dev -- {command}"));
        assert_eq!(on_node("systemctl is-active kubelet").unwrap(), "active\n");
        laptop.refused("shell dev -- systemctl stop containerd", "pintle, kubelet");

        on_node("systemctl stop pintle.service").unwrap();
        let mut status = laptop.cluster_command("shell dev -- systemctl status pintle --no-pager");
        let status = status.output().unwrap();
        assert_eq!(status.status.code(), Some(3));
        assert!(String::from_utf8_lossy(&status.stdout).contains("inactive (dead)"));
        assert_eq!(laptop.list()[0]["status"], "Degraded");

        let node = laptop.state_dir().join("dev/nodes/server-1");
        let config = node.join("lib/pintle-node/config.yaml");
        fs::write(&config, "log-levle: info\n").unwrap();
        let cause = "config.yaml:1: unknown key";
        laptop.refused("shell dev -- systemctl start pintle", cause);
        laptop.cluster("node stop dev server-1");
        laptop.refused("start dev", cause);
        assert!(on_node("journalctl -xeu pintle").unwrap().contains(cause));

        on_node("systemctl stop pintle").unwrap();
        on_node("sed -i s/levle/level/ /var/lib/pintle-node/config.yaml").unwrap();
        laptop.cluster("start dev");
        assert_eq!(laptop.list()[0]["status"], "Running");
    }
}
