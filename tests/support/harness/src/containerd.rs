//! A containerd instance for tests, with the CNI plugins, in its own directory. It needs `cargo xtask peers`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::process::Process;
use crate::{DEADLINE, Error, image, netns, output};

/// The CNI configuration from the manual. The kubelet supplies the pod CIDR.
const NETWORK: &str = include_str!("../../../../docs/containerd/pods.conflist");
/// The sandbox image.
const PAUSE: &str = "localhost/pause:1";

/// A running containerd. It is killed on drop; containers keep running until the end of [`netns::isolate`].
#[derive(Debug)]
pub struct Containerd {
    dir: PathBuf,
    process: Process,
}

impl Containerd {
    /// Starts containerd within [`netns::isolate`]. It creates `dir` and keeps all state there.
    ///
    /// # Errors
    /// [`Error::Exited`] or [`Error::NotReady`] with the end of its log.
    pub fn start(dir: &Path) -> Result<Self, Error> {
        // The shims' sockets and the CNI plugins' state have fixed paths.
        netns::script(
            "for dir in /run/containerd /var/lib/cni; do
               mkdir -p $dir; mount -t tmpfs none $dir
             done",
        )?;
        let write = |name: &str, text: &str| {
            let path = dir.join(name);
            fs::write(&path, text).map_err(Error::io("write", path.display().to_string()))
        };
        fs::create_dir_all(dir.join("pause"))
            .map_err(Error::io("make", dir.display().to_string()))?;
        write("pods.conflist", NETWORK)?;
        write("config.toml", &configuration(dir))?;
        let mut containerd = Self {
            process: Process::new(dir.join("log")),
            dir: dir.to_owned(),
        };
        containerd.launch()?;
        containerd.import(&image::write_idle(&dir.join("pause"), PAUSE)?)?;
        Ok(containerd)
    }

    /// Starts containerd, or restarts it after [`Containerd::kill`], and waits until it responds.
    ///
    /// # Errors
    /// As [`Containerd::start`].
    pub fn launch(&mut self) -> Result<(), Error> {
        let mut command = Command::new("containerd");
        command.arg("-c").arg(self.dir.join("config.toml"));
        self.process.launch(&mut command)?;
        let socket = self.socket();
        self.process
            .await_log(DEADLINE, |_| ctr(&socket, &["version"]).is_ok())
    }

    /// Kills containerd. Containers keep running.
    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// The CRI endpoint, in the form that the kubelet's flag takes.
    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("unix://{}", self.socket().display())
    }

    /// Imports an archive made by [`image::write`].
    ///
    /// # Errors
    /// [`Error::Script`] with the output of `ctr`.
    pub fn import(&self, archive: &Path) -> Result<(), Error> {
        let archive = archive.display().to_string();
        self.ctr(&["images", "import", &archive]).map(drop)
    }

    /// Runs `ctr` in Kubernetes' containerd namespace and returns its output.
    ///
    /// # Errors
    /// [`Error::Script`] with the output of `ctr`.
    pub fn ctr(&self, arguments: &[&str]) -> Result<String, Error> {
        ctr(&self.socket(), arguments)
    }

    fn socket(&self) -> PathBuf {
        self.dir.join("containerd.sock")
    }
}

fn ctr(socket: &Path, arguments: &[&str]) -> Result<String, Error> {
    let mut command = Command::new("ctr");
    command.arg("--address").arg(socket);
    command.args(["--namespace", "k8s.io"]).args(arguments);
    let done = output(&mut command, DEADLINE)?;
    if done.status.success() {
        return Ok(String::from_utf8_lossy(&done.stdout).into_owned());
    }
    let output = String::from_utf8_lossy(&done.stderr).into_owned();
    Err(Error::Script { output })
}

/// Keeps all state in `dir`, and disables features that fail inside a container.
fn configuration(dir: &Path) -> String {
    let dir = dir.display();
    format!(
        r#"version = 2
root = "{dir}/root"
state = "{dir}/state"
[grpc]
  address = "{dir}/containerd.sock"
[plugins."io.containerd.internal.v1.opt"]
  path = "{dir}/opt"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "{PAUSE}"
  netns_mounts_under_state_dir = true
  disable_apparmor = true
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "{dir}/net.d"
    conf_template = "{dir}/pods.conflist"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
      Root = "{dir}/runc"
"#
    )
}
