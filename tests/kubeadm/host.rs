//! A machine as kubeadm expects it: its own `/etc`, `/var` and `/run`, a container runtime, the roles on `PATH`, and a
//! `systemctl` that runs the kubelet as kubeadm's unit does.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use harness::machines::{Machine, Network};
use harness::{DEADLINE, eventually, netns, output, wait_for_ok, wait_until};

pub(crate) const RUNTIME: &str = "unix:///run/pintle/runtime.sock";

/// Mounts the private directories, and becomes the runtime. Container roots cannot be on an overlay.
const BOOT: &str = r#"
for dir in etc var; do
    mkdir -p $dir/upper $dir/work
    mount -t overlay overlay -o lowerdir=/$dir,upperdir=$PWD/$dir/upper,workdir=$PWD/$dir/work /$dir
done
rm -rf /etc/kubernetes /etc/resolv.conf /var/lib/kubelet /var/lib/etcd
touch /etc/resolv.conf
mount -t tmpfs none /run
echo 1 > /proc/sys/net/ipv4/ip_forward
touch booted
exec bin/pintle runtime --root=$PWD/runtime --cni-conf-dir=/run/none
"#;

/// `$0` is in `bin` of the machine's directory.
const SYSTEMCTL: &str = r#"#!/bin/sh
cd "$(dirname "$0")/.." || exit
case "$1 $2" in
"stop kubelet" | "restart kubelet")
    pid=$(cat kubelet.pid 2>/dev/null) && kill "$pid" && while kill -0 "$pid" 2>/dev/null; do sleep 0.1; done
    rm -f kubelet.pid
    [ "$1" = restart ] || exit 0
    . /var/lib/kubelet/kubeadm-flags.env
    kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \
        --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS --cgroup-root="/$CGROUP" </dev/null >>kubelet.log 2>&1 &
    echo $! > kubelet.pid ;;
"is-active "*) echo inactive ;;
esac
"#;

pub(crate) struct Host {
    pub(crate) machine: Machine,
    /// It holds the mount namespace.
    runtime: Child,
    /// The parent of the pods' cgroups, which are not private.
    cgroup: String,
}

impl Host {
    pub(crate) fn boot(network: &Network, name: &str) -> Self {
        let machine = network.machine(name, 0);
        let bin = machine.directory().join("bin");
        machine.pintle(&["install", "--dir=bin"]);
        let kubeadm = harness::tool(
            "kubeadm",
            "run `cargo xtask test kubeadm`, or put kubeadm on PATH",
        );
        let kubeadm = kubeadm.unwrap_or_else(|error| panic!("{error}"));
        std::os::unix::fs::symlink(kubeadm, bin.join("kubeadm")).unwrap();
        std::os::unix::fs::symlink(&machine.program, bin.join("pintle")).unwrap();
        fs::write(bin.join("systemctl"), SYSTEMCTL).unwrap();
        fs::set_permissions(bin.join("systemctl"), fs::Permissions::from_mode(0o755)).unwrap();
        let log = File::create(machine.directory().join("runtime.log")).unwrap();
        let mut command = machine.command("unshare");
        command
            .args(["--mount", "sh", "-ec", BOOT])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        let host = Self {
            runtime: command.spawn().unwrap(),
            cgroup: format!("pintle-kubeadm-{:08x}", rand::random::<u32>()),
            machine,
        };
        wait_until(|| host.machine.directory().join("booted").exists());
        host.await_success(&format!(
            "pintle image ls --container-runtime-endpoint={RUNTIME}"
        ));
        host
    }

    /// Runs a shell script in the machine's directory: its stdout, or all of its output if it fails.
    pub(crate) fn try_run(&self, script: &str) -> Result<String, String> {
        let done = output(&mut self.shell(script), Duration::from_secs(200))
            .map_err(|error| error.to_string())?;
        let stdout = String::from_utf8_lossy(&done.stdout).into_owned();
        match done.status.success() {
            true => Ok(stdout),
            false => Err(stdout + &String::from_utf8_lossy(&done.stderr)),
        }
    }

    #[track_caller]
    pub(crate) fn run(&self, script: &str) -> String {
        self.try_run(script)
            .unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    /// Repeats a script until it succeeds.
    #[track_caller]
    pub(crate) fn await_success(&self, script: &str) {
        wait_for_ok(script, || self.try_run(script));
    }

    fn shell(&self, script: &str) -> Command {
        let directory = self.machine.directory().display();
        let path = format!("{directory}/bin:{}", std::env::var("PATH").unwrap());
        let mut command = self.machine.command("nsenter");
        command.arg(format!("--mount=/proc/{}/ns/mnt", self.runtime.id()));
        command.args(["sh", "-ec", &format!("cd '{directory}'\n{script}")]);
        command.env("PATH", path).env("CGROUP", &self.cgroup);
        command
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let logs = self.try_run("tail -n 15 *.log /var/log/pods/*/*/*.log | cut -c 1-400");
            println!(
                "== the logs of {}\n{}",
                self.machine.name,
                logs.unwrap_or_else(|error| error)
            );
        }
        // Each step is tried even if an earlier one has failed.
        let _ = self.try_run("systemctl stop kubelet");
        let _ = self.runtime.kill();
        let _ = self.runtime.wait();
        let remove = format!(
            "for root in /sys/fs/cgroup/{0} /sys/fs/cgroup/*/{0}; do
                 [ -d $root ] || continue
                 find $root -name cgroup.procs -exec cat {{}} + | grep -vx 0 | xargs -r kill -9 || true
                 find $root -depth -type d -delete
             done",
            self.cgroup
        );
        let _ = eventually(DEADLINE, || netns::script(&remove).is_ok());
    }
}
