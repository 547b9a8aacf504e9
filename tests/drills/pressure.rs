//! Real memory, disk, inode and PID pressure each evict the pod that causes it, and no other (docs/applications/pods.md).
//!
//! The thresholds lie just below what is free and the disks are small tmpfs mounts, so this machine is never short.

use std::fs;
use std::path::PathBuf;

use harness::machines::{IMAGE, Machine, Network};
use harness::netns;
use serde_json::{Value, json};

/// A node with two pods that use a little of everything.
struct Node {
    machine: Machine,
    _mounts: Mounts,
}

struct Mounts(PathBuf);

impl Drop for Mounts {
    fn drop(&mut self) {
        if let Err(error) = sys::mount::unmount_below(&self.0) {
            println!("failed to unmount the disks: {error}");
        }
    }
}

impl Node {
    /// `image_disk` is `nodefs` or `imagefs`; each has 200 MiB and 10,000 inodes.
    fn start(network: &Network, image_disk: &str, flags: &[&str]) -> Self {
        let mut machine = network.machine("a", 0);
        let mounts = Mounts(machine.directory().to_owned());
        netns::script(&format!(
            "cd {}
             for disk in nodefs imagefs; do mkdir $disk; mount -t tmpfs -o size=200m,nr_inodes=10000 disk $disk; done
             for path in nodefs/kubelet nodefs/logs nodefs/volumes {image_disk}/runtime; do
                 mkdir -p $path pintle-data/${{path#*/}}
                 mount --bind $path pintle-data/${{path#*/}}
             done",
            machine.directory().display()
        ))
        .unwrap();
        let flags = flags
            .iter()
            .chain(&["eviction-pressure-transition-period=1s"]);
        let mut arguments = vec!["up", "--disable=gateway-api"];
        arguments.extend(flags.flat_map(|flag| ["--kubelet-arg", flag]));
        machine.start(&arguments);
        machine.import_image();
        let node = Self {
            machine,
            _mounts: mounts,
        };
        for name in ["quiet-1", "quiet-2"] {
            node.run_quiet(name, "fallocate -l 5M /tmp/a; fallocate -l 5M /v/a");
        }
        node
    }

    fn run(&self, name: &str, script: &str) {
        self.run_with(name, script, &json!({"name": "v", "emptyDir": {}}));
    }

    fn run_with(&self, name: &str, script: &str, volume: &Value) {
        let mounts = json!([{"name": "v", "mountPath": "/v"}]);
        let container = json!({"name": "c", "image": IMAGE, "command": ["sh", "-ec", script], "volumeMounts": mounts});
        let spec =
            json!({"restartPolicy": "Never", "containers": [container], "volumes": [volume]});
        let pod =
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec});
        self.machine.apply(&pod.to_string());
    }

    /// Runs a pod with a new claim of its name and of 16 MiB at /v, and returns the volume's directory.
    fn run_with_claim(&self, name: &str, script: &str) -> PathBuf {
        let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}});
        let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec});
        self.machine.apply(&claim.to_string());
        let volume = json!({"name": "v", "persistentVolumeClaim": {"claimName": name}});
        self.run_with(name, script, &volume);
        let get = format!("get pvc {name} -o jsonpath=");
        self.machine
            .await_kubectl(&format!("{get}{{.status.phase}}"), "Bound");
        let volume = self.machine.kubectl(&format!("{get}{{.spec.volumeName}}"));
        self.machine.data_dir().join("volumes").join(volume)
    }

    fn run_quiet(&self, name: &str, script: &str) {
        self.run(name, &format!("{script}; echo started; sleep 9999"));
        self.machine
            .await_kubectl(&format!("logs {name}"), "started");
    }

    /// The status of a pod, once it has this phase.
    fn status(&self, name: &str, phase: &str) -> Value {
        self.machine.await_kubectl(
            &format!("get pod {name} -o jsonpath={{.status.phase}}"),
            phase,
        );
        serde_json::from_str(
            &self
                .machine
                .kubectl(&format!("get pod {name} -o jsonpath={{.status}}")),
        )
        .unwrap()
    }

    /// Runs a pod that must be the only one to be evicted for `resource`, and returns its status.
    fn evicts(&self, name: &str, script: &str, resource: &str) -> Value {
        self.run(name, &format!("{script}; sleep 9999 & wait"));
        let status = self.status(name, "Failed");
        assert_eq!(status["reason"], "Evicted", "{status}");
        let start = format!("The node was low on resource: {resource}. Threshold quantity: ");
        assert!(
            status["message"].as_str().unwrap().starts_with(&start),
            "{status}"
        );
        assert!(
            status["conditions"]
                .to_string()
                .contains("DisruptionTarget")
        );
        self.recovers();
        status
    }

    fn await_event(&self, reason: &str) {
        let first =
            format!("get events --field-selector=reason={reason} -o jsonpath={{.items[0].reason}}");
        self.machine.await_kubectl(&first, reason);
    }

    /// Waits for the end of the pressure, which no quiet pod may have paid for.
    fn recovers(&self) {
        let conditions = r#"get node a -o jsonpath={.status.conditions[?(@.status=="True")].type}"#;
        self.machine.await_kubectl(conditions, "Ready");
        let evicted = self
            .machine
            .kubectl("get events --field-selector=reason=Evicted");
        assert!(!evicted.contains("quiet"), "{evicted}");
        self.status("quiet-1", "Running");
    }
}

/// The first number after `label` in a file of /proc.
fn kernel_stat(file: &str, label: &str) -> u64 {
    let text = fs::read_to_string(format!("/proc/{file}")).unwrap();
    let rest = text.split_once(label).unwrap().1;
    rest.split_whitespace().next().unwrap().parse().unwrap()
}

#[test]
fn memory() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let reserved = kernel_stat("meminfo", "MemTotal:") - (500 << 10);
    let flags = [
        &format!("system-reserved=memory={reserved}Ki"),
        "eviction-hard=memory.available<200Mi",
        "eviction-soft=memory.available<350Mi",
        "eviction-soft-grace-period=memory.available=15s",
        "eviction-max-pod-grace-period=25",
    ];
    let node = Node::start(&network, "nodefs", &flags);
    for (name, size, exit_code) in [("hard", "320M", 137), ("soft", "170M", 7)] {
        let script = format!(
            "trap 'sleep 8; exit 7' TERM; dd if=/dev/zero bs={size} count=1 | sleep 9999 & true"
        );
        let status = node.evicts(name, &script, "memory");
        assert_eq!(
            status["containerStatuses"][0]["state"]["terminated"]["exitCode"],
            exit_code
        );
    }
    node.await_event("NodeHasInsufficientMemory");
}

#[test]
fn disk_space() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let flags = [
        "eviction-hard=nodefs.available<100Mi",
        "container-log-max-size=1Gi",
    ];
    let node = Node::start(&network, "nodefs", &flags);
    node.run(
        "finished",
        "fallocate -l 50M /tmp/a; echo done >/dev/termination-log",
    );
    let before = node.status("finished", "Succeeded");
    node.run_quiet("quiet-3", "fallocate -l 35M /tmp/a");
    node.await_event("EvictionThresholdMet");
    node.await_event("NodeHasDiskPressure");
    node.recovers();
    assert_eq!(
        node.status("finished", "Succeeded")["containerStatuses"],
        before["containerStatuses"]
    );

    let status = node.evicts("layer", "fallocate -l 80M /tmp/a", "ephemeral-storage");
    let end = ", request is 0, has larger consumption of ephemeral-storage. ";
    assert!(
        status["message"].as_str().unwrap().ends_with(end),
        "{status}"
    );
    node.evicts("volume", "fallocate -l 80M /v/a", "ephemeral-storage");
    node.evicts("log", "head -c 70000000 /dev/zero", "ephemeral-storage");
}

#[test]
fn a_volume_that_outgrows_its_claim() {
    let Some(network) = Network::isolated() else {
        return;
    };
    // A pod is spared if it uses less than a tenth of the threshold, and the quiet ones use just over 10 MiB.
    let node = Node::start(
        &network,
        "nodefs",
        &["eviction-hard=nodefs.available<120Mi"],
    );
    node.run_with_claim("deleted", "fallocate -l 1M /v/a");
    node.status("deleted", "Succeeded");
    node.machine.kubectl("delete pod/deleted pvc/deleted");
    let volume = node.run_with_claim("large", "fallocate -l 120M /v/a; sleep 9999 & wait");
    let status = node.status("large", "Failed");
    let message = status["message"].as_str().unwrap();
    assert!(message.contains("more than its size of 16Mi"), "{status}");
    node.await_event("VolumePurgedEarly");
    node.await_event("VolumeFillsDisk");
    // Each further attempt to relieve the disk would evict a quiet pod.
    let attempts = || {
        let get =
            "get events --field-selector=reason=EvictionThresholdMet -o jsonpath={.items[0].count}";
        node.machine.kubectl(get).parse::<u32>().unwrap()
    };
    let before = attempts();
    assert!(harness::eventually(harness::DEADLINE, || attempts() >= before + 2));
    let status = node.machine.printed_status();
    assert!(status.contains("more than its size of 16Mi"), "{status}");
    fs::remove_file(volume.join("data/a")).unwrap();
    node.recovers();
}

#[test]
fn a_separate_image_disk() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let flags = ["eviction-hard=nodefs.available<50%,imagefs.available<50%"];
    let node = Node::start(&network, "imagefs", &flags);
    // It is the largest pod, but on neither disk.
    node.run_quiet("quiet-3", "fallocate -l 45M /tmp/a; fallocate -l 45M /v/a");
    node.evicts("layer", "fallocate -l 60M /tmp/a", "ephemeral-storage");
    node.evicts("volume", "fallocate -l 60M /v/a", "ephemeral-storage");
}

#[test]
fn inodes() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let node = Node::start(&network, "nodefs", &["eviction-hard=nodefs.inodesFree<50%"]);
    node.evicts("layer", "cd /tmp; seq 5000 | xargs touch", "inodes");
    node.evicts("volume", "cd /v; seq 5000 | xargs touch", "inodes");
}

#[test]
fn pids() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let limit =
        kernel_stat("sys/kernel/pid_max", "").min(kernel_stat("sys/kernel/threads-max", ""));
    // The count is the whole machine's, so other programs get a margin in both directions.
    let threshold = limit - kernel_stat("loadavg", "/") - 1000;
    let node = Node::start(
        &network,
        "nodefs",
        &[&format!("eviction-hard=pid.available<{threshold}")],
    );
    node.evicts(
        "forks",
        "for i in $(seq 2000); do sleep 9999 & done",
        "pids",
    );
    node.await_event("NodeHasInsufficientPID");
}
