//! Runs real containers with the `kubelet` binary and containerd, in private network and mount namespaces.
//!
//! Needs root, the binary (`cargo build -p pintle`) and the Debian packages `containerd`, `runc`,
//! `containernetworking-plugins`, `busybox-static` and `iptables`.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};

use harness::{Containerd, Kubernetes, netns, script};

#[test]
fn a_pod_runs_logs_and_is_deleted() {
    if !netns::alone("a_pod_runs_logs_and_is_deleted").unwrap() {
        return;
    }
    netns::private_node_paths().unwrap();
    let kubernetes = Kubernetes::start().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let containerd = Containerd::start(&folder.join("containerd")).unwrap();
    let image = harness::image::write(folder, "docker.io/library/busybox:latest").unwrap();
    containerd.import(&image).unwrap();
    let mut kubelet = kubelet(folder, &kubernetes.kubeconfig(), &containerd.endpoint());
    let kubectl = harness::peers::kubectl().unwrap();
    let environment = [
        ("KUBECONFIG", kubernetes.kubeconfig().display().to_string()),
        ("KUBECTL", kubectl.display().to_string()),
        ("FOLDER", folder.display().to_string()),
    ];
    let environment = environment
        .each_ref()
        .map(|(name, value)| (*name, &**value));
    let ran = script::run(include_str!("containers.txt"), folder, &environment, "");
    kubelet.kill().unwrap();
    kubelet.wait().unwrap();
    let groups = format!("/sys/fs/cgroup -depth -type d -path '*{}*'", groups(folder));
    netns::script(&format!("find {groups} -exec rmdir {{}} +")).unwrap();
    if let Err(wrong) = ran {
        let log = fs::read_to_string(folder.join("kubelet.log")).unwrap();
        panic!("{wrong}\nthe log:\n{log}");
    }
}

/// The kubelet's `cgroupRoot`.
fn groups(folder: &Path) -> String {
    format!("/kubelet-test{}", folder.file_name().unwrap().display())
}

/// Starts the kubelet with standard Kubernetes flags.
fn kubelet(folder: &Path, kubeconfig: &Path, endpoint: &str) -> std::process::Child {
    let flag = |name: &str, path: &Path| format!("--{name}={}", path.display());
    let config = folder.join("kubelet.yaml");
    let logs = folder.join("logs").display().to_string();
    let root = groups(folder);
    let text = format!("kind: KubeletConfiguration\npodLogsDir: {logs}\ncgroupRoot: {root}\n");
    fs::write(&config, text).unwrap();
    let log = File::create(folder.join("kubelet.log")).unwrap();
    Command::new(env!("CARGO_BIN_EXE_kubelet"))
        // The disk that tests run on may be nearly full.
        .args(["--hostname-override=n1", "--node-ip=127.0.0.1"])
        .args(["-v=3", "--eviction-hard="])
        .arg(flag("kubeconfig", kubeconfig))
        .arg(flag(
            "client-ca-file",
            &kubeconfig.with_file_name("pki").join("ca.crt"),
        ))
        .arg(flag("root-dir", &folder.join("kubelet")))
        .arg(flag("config", &config))
        .arg(format!("--container-runtime-endpoint={endpoint}"))
        .stdin(Stdio::null())
        .stdout(log.try_clone().unwrap())
        .stderr(log)
        .spawn()
        .unwrap()
}
