//! A whole cluster on one machine, which leaves nothing behind.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use harness::{Containerd, DEADLINE, Process, netns, output, script};

pub(crate) use harness::{DEADLINE as LIMIT, tail};

/// The image of the test pods.
pub(crate) const IMAGE: &str = "localhost/busybox:1";

/// A running `pintle up`.
pub(crate) struct Up {
    process: Process,
    flags: Vec<String>,
    /// The container runtime, unless it is the embedded one.
    containerd: Option<Containerd>,
    dir: tempfile::TempDir,
}

impl Drop for Up {
    fn drop(&mut self) {
        // Teardown errors are reported by the test that checks for leftovers.
        let _ = self.down();
    }
}

impl Up {
    /// Sets up an address and a default route, starts the cluster, and waits until its node is ready and has the image.
    pub(crate) fn start(flags: &[&str]) -> Self {
        let dir = machine();
        let flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        let up = Self::launch(dir, flags, None);
        let archive = harness::image::write(up.dir(), IMAGE).unwrap();
        let printed = up.pintle(&["image", "import", archive.to_str().unwrap()]);
        assert_eq!(printed.trim(), IMAGE);
        up
    }

    /// Starts a cluster on containerd instead of the embedded runtime.
    pub(crate) fn start_on_containerd() -> Self {
        let dir = machine();
        let containerd = Containerd::start(&dir.path().join("containerd")).unwrap();
        let archive = harness::image::write(dir.path(), IMAGE).unwrap();
        containerd.import(&archive).unwrap();
        let endpoint = format!("--container-runtime-endpoint={}", containerd.endpoint());
        Self::launch(dir, vec![endpoint], Some(containerd))
    }

    fn launch(dir: tempfile::TempDir, flags: Vec<String>, containerd: Option<Containerd>) -> Self {
        Self {
            process: start(dir.path(), &flags),
            flags,
            containerd,
            dir,
        }
    }

    /// The external container runtime.
    pub(crate) fn containerd(&mut self) -> &mut Containerd {
        self.containerd.as_mut().unwrap()
    }

    /// The server's PID.
    pub(crate) fn pid(&self) -> u32 {
        self.process.pid().unwrap()
    }

    /// Kills the process. Pods keep running.
    pub(crate) fn kill(&mut self) {
        self.process.kill();
    }

    /// Sends SIGTERM and waits until the process has exited; pods keep running.
    pub(crate) fn terminate(&mut self) {
        self.process.signal(harness::Signal::TERM).unwrap();
        self.process.wait();
    }

    /// Kills the process at once, and starts another.
    pub(crate) fn restart(&mut self) {
        self.kill();
        self.process = start(self.dir(), &self.flags);
    }

    /// Joins a node in its own network namespace. Dropping the result kills it.
    ///
    /// It has the server's `--kubelet-arg` flags, and logs at the level INFO.
    pub(crate) fn join(&self, name: &str) -> Joined {
        netns::script(&format!(
            "ip netns add {name}
             ip link add {name} type veth peer name eth0 netns {name}
             ip link set {name} master uplink up
             ip -n {name} address add 10.99.0.2/24 dev eth0
             ip -n {name} link set lo up
             ip -n {name} link set eth0 up
             ip -n {name} route add default via 10.99.0.254"
        ))
        .unwrap();
        let data_dir = self.dir.path().join(name);
        let log = self.dir.path().join(format!("{name}.log"));
        // `ip netns exec` would hide the cgroups.
        let enter = |arguments: &[&str]| {
            let mut command = Command::new("nsenter");
            command
                .arg(format!("--net=/run/netns/{name}"))
                .arg(harness::binary("pintle").unwrap())
                .args(arguments)
                .arg("--data-dir")
                .arg(&data_dir)
                .env("PINTLE_STOP_NOW", "1");
            command
        };
        let kubeconfig = self.data_dir().join("admin.kubeconfig");
        let kubeconfig = format!("--kubeconfig={}", kubeconfig.display());
        let node = format!("--node-name={name}");
        let server = "--server=https://10.99.0.1:6443";
        let mut joining = enter(&["join", server, &kubeconfig, &node, "--log-level=info"]);
        let is_kubelets = |flag: &&String| flag.starts_with("--kubelet-arg=");
        joining.args(self.flags.iter().filter(is_kubelets));
        let mut joined = Joined {
            process: Process::start(&mut joining, log),
            down: enter(&["down", "--purge"]),
        };
        joined.process.wait_for_line(&[" has joined."]);
        self.run(&format!(
            "$~ kubectl get node {name}\nNAME STATUS ROLES AGE VERSION\n{name} Ready *"
        ));
        let archive = self.dir.path().join("image.tar");
        let mut import = enter(&["image", "import", archive.to_str().unwrap()]);
        harness::succeed(&mut import, DEADLINE);
        joined
    }

    /// The scripts' working directory, which also holds the image.
    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// The cluster's data directory.
    pub(crate) fn data_dir(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    /// The parent cgroup of the node's pods, in each hierarchy.
    pub(crate) fn groups(&self) -> Vec<PathBuf> {
        let mut command = Command::new(harness::peers::kubectl().unwrap());
        command
            .args(["get", "--raw", "/api/v1/nodes/one/proxy/configz"])
            .env("KUBECONFIG", self.data_dir().join("admin.kubeconfig"));
        let printed = output(&mut command, DEADLINE).unwrap().stdout;
        let printed: serde_json::Value = serde_json::from_slice(&printed).unwrap();
        let group = printed["kubeletconfig"]["cgroupRoot"].as_str().unwrap();
        let hierarchies = fs::read_dir("/sys/fs/cgroup").unwrap();
        // With cgroup v2, the directory itself is the only tree.
        let hierarchies = hierarchies
            .map(|tree| tree.unwrap().path())
            .chain(["/sys/fs/cgroup".into()]);
        let groups = hierarchies.map(|tree| tree.join(group.trim_start_matches('/')));
        groups.filter(|group| group.exists()).collect()
    }

    /// Runs a command of pintle that takes the data directory.
    pub(crate) fn pintle(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(harness::binary("pintle").unwrap());
        command
            .args(arguments)
            .arg("--data-dir")
            .arg(self.data_dir());
        harness::succeed(&mut command, DEADLINE)
    }

    /// Runs a command script with the `kubectl` and `etcdctl` of the target directory. `etcdctl` is configured for the
    /// cluster's store, for both v2 and v3.
    pub(crate) fn run(&self, text: &str) {
        self.run_with(text, &[], "");
    }

    /// Runs a script with extra environment variables, for that kubectl version.
    pub(crate) fn run_with(&self, text: &str, more: &[(&str, &str)], version: &str) {
        let dir = self.dir();
        let peers = harness::peers::kubectl().unwrap();
        let path = std::env::var("PATH").unwrap();
        let path = format!("{}:{path}", peers.parent().unwrap().display());
        let data = self.data_dir().display().to_string();
        let file = |path: &str| format!("{data}/{path}");
        let kubeconfig = file("admin.kubeconfig");
        let (ca, certificate, key) = (
            file("pki/etcd/ca.crt"),
            file("pki/apiserver-etcd-client.crt"),
            file("pki/apiserver-etcd-client.key"),
        );
        let own = harness::binary("pintle").unwrap();
        let mut environment = vec![
            ("PATH", path.as_str()),
            ("KUBECONFIG", &kubeconfig),
            ("HOME", dir.to_str().unwrap()),
            ("PINTLE", own.to_str().unwrap()),
            ("DATA", &data),
            ("PINTLE_STOP_NOW", "1"),
            ("ETCDCTL_ENDPOINTS", "https://127.0.0.1:2379"),
            ("ETCDCTL_CACERT", &ca),
            ("ETCDCTL_CERT", &certificate),
            ("ETCDCTL_KEY", &key),
        ];
        environment.extend(more);
        if let Err(mismatch) = script::run(text, dir, &environment, version) {
            panic!("{mismatch}");
        }
    }

    /// Stops and removes the cluster, and returns the command's output.
    pub(crate) fn down(&self) -> Result<String, String> {
        if !self.data_dir().exists() {
            return Ok(String::new());
        }
        let mut command = Command::new(harness::binary("pintle").unwrap());
        command
            .args(["down", "--purge", "--data-dir"])
            .arg(self.data_dir())
            .env("PINTLE_STOP_NOW", "1");
        let done = output(&mut command, DEADLINE).map_err(|error| error.to_string())?;
        match done.status.success() {
            true => Ok(String::from_utf8_lossy(&done.stdout).into_owned()),
            false => Err(String::from_utf8_lossy(&done.stderr).into_owned()),
        }
    }
}

/// Another machine that has joined.
pub(crate) struct Joined {
    process: Process,
    down: Command,
}

impl Drop for Joined {
    fn drop(&mut self) {
        // Kill it as in a power failure, then remove what it left in the shared kernel.
        self.process.kill();
        let _ = output(&mut self.down, DEADLINE);
    }
}

/// Sets up the namespaces as a machine, and returns a temporary directory.
fn machine() -> tempfile::TempDir {
    netns::machine().unwrap();
    tempfile::tempdir().unwrap()
}

/// Starts `pintle up`, and waits until its node is ready.
fn start(dir: &Path, flags: &[String]) -> Process {
    let mut command = Command::new(harness::binary("pintle").unwrap());
    command.args(["up", "--node-name=one"]);
    command.arg("--data-dir").arg(dir.join("data")).args(flags);
    let mut process = Process::start(&mut command, dir.join("log"));
    process.wait_for_line(&[" is ready after "]);
    process
}
