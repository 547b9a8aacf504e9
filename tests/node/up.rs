//! A whole cluster on one machine, which leaves nothing behind.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use harness::{Containerd, eventually, netns, output, script};

/// How long anything may take on a busy machine.
pub(crate) const LIMIT: Duration = Duration::from_secs(90);
/// The image that pods are made of.
pub(crate) const IMAGE: &str = "localhost/busybox:1";

/// A running `pintle up`.
pub(crate) struct Up {
    child: Child,
    flags: Vec<String>,
    /// Who runs the containers, if that is not the embedded runtime.
    containerd: Option<Containerd>,
    folder: tempfile::TempDir,
}

impl Drop for Up {
    fn drop(&mut self) {
        // What is wrong with it is told by the test that looks for what is left.
        let _ = self.down();
        self.kill();
    }
}

impl Up {
    /// Gives this machine an address and a way out, starts the cluster, and waits until its node is ready and has
    /// the image.
    pub(crate) fn start(flags: &[&str]) -> Self {
        let folder = machine();
        let flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        let up = Self::launch(folder, flags, None);
        let archive = harness::image::write(up.folder(), IMAGE).unwrap();
        let told = up.pintle(&["image", "import", archive.to_str().unwrap()]);
        assert_eq!(told.trim(), IMAGE);
        up
    }

    /// The same with containerd in the place of the embedded runtime.
    pub(crate) fn start_on_containerd() -> Self {
        let folder = machine();
        let containerd = Containerd::start(&folder.path().join("containerd")).unwrap();
        let archive = harness::image::write(folder.path(), IMAGE).unwrap();
        containerd.import(&archive).unwrap();
        let endpoint = format!("--container-runtime-endpoint={}", containerd.endpoint());
        Self::launch(folder, vec![endpoint], Some(containerd))
    }

    fn launch(
        folder: tempfile::TempDir,
        flags: Vec<String>,
        containerd: Option<Containerd>,
    ) -> Self {
        let child = spawn(&folder.path().join("data"), &flags, &folder);
        let mut up = Self {
            child,
            flags,
            containerd,
            folder,
        };
        up.await_ready();
        up
    }

    /// Who runs the containers.
    pub(crate) fn containerd(&mut self) -> &mut Containerd {
        self.containerd.as_mut().unwrap()
    }

    fn await_ready(&mut self) {
        let log = self.folder.path().join("log");
        let told = || fs::read_to_string(&log).unwrap();
        let is_ready = || told().contains(" is ready after ");
        let is_over = || is_ready() || self.child.try_wait().unwrap().is_some();
        assert!(eventually(LIMIT, is_over) && is_ready(), "{}", told());
    }

    /// The server's PID.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Kills the process at once; pods go on.
    pub(crate) fn kill(&mut self) {
        // It may have ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Sends SIGTERM and waits until the process has exited; pods go on.
    pub(crate) fn terminate(&mut self) {
        harness::signal(&mut self.child, harness::Signal::TERM).unwrap();
        assert!(eventually(LIMIT, || self
            .child
            .try_wait()
            .unwrap()
            .is_some()));
    }

    /// Kills the process at once, and starts another.
    pub(crate) fn restart(&mut self) {
        self.kill();
        self.child = spawn(&self.data_dir(), &self.flags, &self.folder);
        self.await_ready();
    }

    /// Has another machine join, in a network of its own; it is lost when what is returned goes.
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
        let data_dir = self.folder.path().join(name);
        let log = File::create(self.folder.path().join(format!("{name}.log"))).unwrap();
        // `ip netns exec` would hide the control groups.
        let enter = |arguments: &[&str]| {
            let mut command = Command::new("nsenter");
            command
                .arg(format!("--net=/run/netns/{name}"))
                .arg(harness::binary("pintle").unwrap())
                .args(arguments)
                .arg("--data-dir")
                .arg(&data_dir);
            command
        };
        let kubeconfig = self.data_dir().join("admin.kubeconfig");
        let kubeconfig = format!("--kubeconfig={}", kubeconfig.display());
        let node = format!("--node-name={name}");
        let server = "--server=https://10.99.0.1:6443";
        let mut joining = enter(&["join", server, &kubeconfig, &node]);
        let child = joining
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        let joined = Joined {
            child,
            down: enter(&["down", "--purge"]),
        };
        self.run(&format!(
            "$~ kubectl get node {name}\nNAME STATUS ROLES AGE VERSION\n{name} Ready *"
        ));
        let archive = self.folder.path().join("image.tar");
        let mut import = enter(&["image", "import", archive.to_str().unwrap()]);
        let done = output(&mut import, LIMIT).unwrap();
        assert!(done.status.success(), "{done:?}");
        joined
    }

    /// Where scripts run; the image is there, too.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Where it keeps everything.
    pub(crate) fn data_dir(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// The control groups that all pods of its node are in, one in each tree.
    pub(crate) fn groups(&self) -> Vec<PathBuf> {
        let mut command = Command::new(harness::peers::kubectl().unwrap());
        command
            .args(["get", "--raw", "/api/v1/nodes/one/proxy/configz"])
            .env("KUBECONFIG", self.data_dir().join("admin.kubeconfig"));
        let told = output(&mut command, LIMIT).unwrap().stdout;
        let told: serde_json::Value = serde_json::from_slice(&told).unwrap();
        let group = told["kubeletconfig"]["cgroupRoot"].as_str().unwrap();
        let trees = fs::read_dir("/sys/fs/cgroup").unwrap();
        // With cgroup v2, the directory itself is the only tree.
        let trees = trees
            .map(|tree| tree.unwrap().path())
            .chain(["/sys/fs/cgroup".into()]);
        let groups = trees.map(|tree| tree.join(group.trim_start_matches('/')));
        groups.filter(|group| group.exists()).collect()
    }

    /// Runs a command of pintle that takes the data directory.
    pub(crate) fn pintle(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(harness::binary("pintle").unwrap());
        command
            .args(arguments)
            .arg("--data-dir")
            .arg(self.data_dir());
        let done = output(&mut command, LIMIT).unwrap();
        let told = String::from_utf8_lossy(&done.stderr);
        assert!(done.status.success(), "{arguments:?}: {told}");
        String::from_utf8(done.stdout).unwrap()
    }

    /// Runs a script of commands, whose `kubectl` and `etcdctl` are those that lie in the tests' target. etcd's client
    /// knows the store of the cluster, in both of its APIs.
    pub(crate) fn run(&self, text: &str) {
        self.run_with(text, &[], "");
    }

    /// The same with other variables, and for a kubectl of that version.
    pub(crate) fn run_with(&self, text: &str, more: &[(&str, &str)], version: &str) {
        let folder = self.folder();
        let peers = harness::peers::kubectl().unwrap();
        let path = std::env::var("PATH").unwrap();
        let path = format!("{}:{path}", peers.parent().unwrap().display());
        let data = self.data_dir().display().to_string();
        let file = |path: &str| format!("{data}/{path}");
        let kubeconfig = file("admin.kubeconfig");
        let (authority, certificate, key) = (
            file("pki/etcd/ca.crt"),
            file("pki/apiserver-etcd-client.crt"),
            file("pki/apiserver-etcd-client.key"),
        );
        let own = harness::binary("pintle").unwrap();
        let mut environment = vec![
            ("PATH", path.as_str()),
            ("KUBECONFIG", &kubeconfig),
            ("HOME", folder.to_str().unwrap()),
            ("PINTLE", own.to_str().unwrap()),
            ("DATA", &data),
            ("ETCDCTL_ENDPOINTS", "https://127.0.0.1:2379"),
            ("ETCDCTL_CACERT", &authority),
            ("ETCDCTL_CERT", &certificate),
            ("ETCDCTL_KEY", &key),
        ];
        environment.extend(more);
        if let Err(wrong) = script::run(text, folder, &environment, version) {
            let log = fs::read_to_string(folder.join("log")).unwrap();
            panic!("{wrong}\nthe end of the log:\n{}", tail(&log));
        }
    }

    /// Ends everything and removes it; what was said.
    pub(crate) fn down(&self) -> Result<String, String> {
        if !self.data_dir().exists() {
            return Ok(String::new());
        }
        let mut command = Command::new(harness::binary("pintle").unwrap());
        command
            .args(["down", "--purge", "--data-dir"])
            .arg(self.data_dir());
        let done = output(&mut command, LIMIT).map_err(|error| error.to_string())?;
        match done.status.success() {
            true => Ok(String::from_utf8_lossy(&done.stdout).into_owned()),
            false => Err(String::from_utf8_lossy(&done.stderr).into_owned()),
        }
    }
}

/// Another machine that has joined.
pub(crate) struct Joined {
    child: Child,
    down: Command,
}

impl Drop for Joined {
    fn drop(&mut self) {
        // Without a word, as a machine whose power has gone; then what it would have left in this kernel.
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = output(&mut self.down, LIMIT);
    }
}

/// A machine, and a folder for all else.
fn machine() -> tempfile::TempDir {
    netns::machine().unwrap();
    tempfile::tempdir().unwrap()
}

fn spawn(data_dir: &Path, flags: &[String], folder: &tempfile::TempDir) -> Child {
    let log = File::create(folder.path().join("log")).unwrap();
    Command::new(harness::binary("pintle").unwrap())
        .args(["up", "--node-name=one", "--data-dir"])
        .arg(data_dir)
        .args(flags)
        .stdin(Stdio::null())
        .stdout(log.try_clone().unwrap())
        .stderr(log)
        .spawn()
        .unwrap()
}

pub(crate) fn tail(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(30)..].join("\n")
}
