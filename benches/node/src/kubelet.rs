//! Kubernetes' kubelet with containerd, with default settings wherever they work in the benchmark's namespaces.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command};

use anyhow::Context as _;
use harness::{Containerd, netns};
use serde_json::json;
use tempfile::TempDir;

use crate::cluster::Cluster;
use crate::image::IMAGE;

/// The name of its Node.
pub(crate) const NODE: &str = "reference";

/// The kubelet sets these for the whole machine unless they have these values, so files that do are mounted over them.
const SYSCTLS: &str = "kernel/keys/root_maxbytes=25000000 kernel/keys/root_maxkeys=1000000 kernel/panic=10 \
                       kernel/panic_on_oops=1 vm/overcommit_memory=1 vm/panic_on_oom=0";

/// Dropping it removes its pods, mounts and cgroups.
pub(crate) struct Kubelet {
    child: Option<Child>,
    containerd: Containerd,
    cgroup: String,
    directory: TempDir,
}

impl Kubelet {
    /// Starts the `kubelet` on `PATH` as a node of `server`.
    pub(crate) fn start(server: &Cluster, dir: &Path) -> anyhow::Result<Self> {
        let directory = TempDir::with_prefix_in("nodeload-", fs::canonicalize(dir)?)?;
        let path = directory.path().to_owned();
        let cgroup = path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        netns::script("mount --make-rshared /")?;
        let containerd = Containerd::start(&path.join("containerd"))?;
        containerd.import(&harness::image::write(&path, IMAGE)?)?;
        let config = json!({
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            "cgroupRoot": format!("/{cgroup}"),
            "containerRuntimeEndpoint": containerd.endpoint(),
            "failCgroupV1": false,
            "failSwapOn": false,
            "podLogsDir": path.join("logs"),
            "volumePluginDir": path.join("plugins"),
            // As on Pintle's node.
            "clusterDNS": ["10.96.0.10"],
            "evictionHard": {"nodefs.available": "1Gi", "memory.available": "100Mi"},
            "maxPods": 250,
            "seccompDefault": true,
        });
        fs::write(path.join("kubelet.json"), config.to_string())?;
        let mut kubelet = Self {
            child: None,
            containerd,
            cgroup,
            directory,
        };
        kubelet.script(&format!(
            r#"for setting in {SYSCTLS}; do
                file=$(mktemp -p .); echo "${{setting#*=}}" > "$file"; mount --bind "$file" "/proc/sys/${{setting%=*}}"
            done
            cd /sys/fs/cgroup
            if [ -e cgroup.controllers ]; then mkdir $cgroup; exit; fi
            for hierarchy in *; do mkdir -p $hierarchy/$cgroup; done
            cp cpuset/cpuset.cpus cpuset/cpuset.mems cpuset/$cgroup"#
        ))?;
        let mut command = Command::new("kubelet");
        command.args([
            "--config=kubelet.json",
            "--cert-dir=pki",
            "--hostname-override",
            NODE,
            "--node-ip",
            crate::HOST,
        ]);
        command
            .arg("--kubeconfig")
            .arg(server.kubeconfig())
            .arg("--root-dir")
            .arg(path.join("kubelet"));
        command
            .current_dir(&path)
            .stderr(File::create(path.join("log"))?);
        kubelet.child = Some(
            command
                .spawn()
                .context("failed to start kubelet, which must be on PATH")?,
        );
        Ok(kubelet)
    }

    /// The end of its log.
    pub(crate) fn log(&self) -> String {
        self.script("tail log").unwrap_or_default()
    }

    fn script(&self, lines: &str) -> anyhow::Result<String> {
        let directory = self.directory.path().display();
        Ok(netns::script(&format!(
            "cd '{directory}'; cgroup={}\n{lines}",
            self.cgroup
        ))?)
    }
}

impl Drop for Kubelet {
    fn drop(&mut self) {
        // Failures cannot be reported here, and all but the cgroups ends with the namespaces.
        if let Some(child) = &mut self.child {
            let _ = child.kill().and_then(|()| child.wait());
        }
        for task in self
            .containerd
            .ctr(&["tasks", "list", "--quiet"])
            .unwrap_or_default()
            .lines()
        {
            let _ = self.containerd.ctr(&["tasks", "delete", "--force", task]);
        }
        self.containerd.kill();
        let _ = self.script(
            r#"findmnt -rno TARGET | grep -F "$PWD/" | sort -r | xargs -r umount -l || true
            find /sys/fs/cgroup/$cgroup /sys/fs/cgroup/*/$cgroup -depth -type d -delete"#,
        );
    }
}
