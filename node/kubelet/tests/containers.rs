//! Runs real containers with the `kubelet` binary and containerd, in private network and mount namespaces.
//!
//! Needs root, the binary (`cargo build -p pintle`) and the Debian packages `containerd`, `runc`,
//! `containernetworking-plugins`, `busybox-static` and `iptables`.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::fs;
use std::path::Path;
use std::process::Command;

use harness::{Containerd, Kubernetes, Process, netns, script};

/// The kubelet's `cgroupRoot`.
fn cgroup_root(directory: &Path) -> String {
    format!("/kubelet-test{}", directory.file_name().unwrap().display())
}

/// Starts the kubelet with standard Kubernetes flags.
fn kubelet(directory: &Path, kubeconfig: &Path, endpoint: &str) -> Process {
    let flag = |name: &str, path: &Path| format!("--{name}={}", path.display());
    let config = directory.join("kubelet.yaml");
    let logs = directory.join("logs").display().to_string();
    let root = cgroup_root(directory);
    let text = format!("kind: KubeletConfiguration\npodLogsDir: {logs}\ncgroupRoot: {root}\n");
    fs::write(&config, text).unwrap();
    let mut command = Command::new(harness::binary("kubelet").unwrap());
    command
        // The disk that tests run on may be nearly full.
        .args(["--hostname-override=n1", "--node-ip=127.0.0.1"])
        .args(["-v=3", "--eviction-hard="])
        .arg(flag("kubeconfig", kubeconfig))
        .arg(flag(
            "client-ca-file",
            &kubeconfig.with_file_name("pki").join("ca.crt"),
        ))
        .arg(flag("root-dir", &directory.join("kubelet")))
        .arg(flag("config", &config))
        .arg(format!("--container-runtime-endpoint={endpoint}"));
    Process::start(&mut command, directory.join("kubelet.log"))
}

mod long {
    use super::*;

    #[test]
    fn a_pod_runs_logs_and_is_deleted() {
        if !netns::isolate().unwrap() {
            return;
        }
        netns::private_node_paths().unwrap();
        let kubernetes = Kubernetes::start().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let containerd = Containerd::start(&directory.join("containerd")).unwrap();
        let image = harness::image::write(directory, "docker.io/library/busybox:latest").unwrap();
        containerd.import(&image).unwrap();
        let mut kubelet = kubelet(directory, &kubernetes.kubeconfig(), &containerd.endpoint());
        let kubectl = harness::peers::kubectl().unwrap();
        let environment = [
            ("KUBECONFIG", kubernetes.kubeconfig().display().to_string()),
            ("KUBECTL", kubectl.display().to_string()),
            ("FOLDER", directory.display().to_string()),
        ];
        let environment = environment
            .each_ref()
            .map(|(name, value)| (*name, &**value));
        let result = script::run(include_str!("containers.txt"), directory, &environment, "");
        kubelet.kill();
        let cgroup_root = format!(
            "/sys/fs/cgroup -depth -type d -path '*{}*'",
            cgroup_root(directory)
        );
        let removed = netns::script(&format!("find {cgroup_root} -exec rmdir {{}} +"));
        result.unwrap_or_else(|mismatch| panic!("{mismatch}"));
        removed.unwrap();
    }
}
