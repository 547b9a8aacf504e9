//! A containerd instance for tests, with the CNI plugins, in its own directory. Needs the Debian packages `containerd`,
//! `runc`, `containernetworking-plugins` and `iptables`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::process::Process;
use crate::{Error, eventually, image, netns, output};

/// How long it may take on a busy machine.
const LIMIT: Duration = Duration::from_secs(60);
/// The network of pods, as the documentation proposes it; the kubelet tells the range of addresses.
const NETWORK: &str = include_str!("../../../docs/containerd/pods.conflist");
/// What containerd starts for each pod.
const PAUSE: &str = "localhost/pause:1";

/// A running containerd. It ends when it is dropped; containers go on, up to the end of [`netns::alone`].
#[derive(Debug)]
pub struct Containerd {
    folder: PathBuf,
    process: Process,
}

impl Containerd {
    /// Starts it within [`netns::alone`], with everything in a folder that it makes.
    ///
    /// # Errors
    /// [`Error::NotReady`] with the end of its log.
    pub fn start(folder: &Path) -> Result<Self, Error> {
        // What cannot be told to lie elsewhere: sockets of its shims, and what plugins remember.
        netns::script(
            "for folder in /run/containerd /var/lib/cni; do
               mkdir -p $folder; mount -t tmpfs none $folder
             done",
        )?;
        let write = |name: &str, text: &str| {
            let path = folder.join(name);
            fs::write(&path, text).map_err(Error::io("write", path.display().to_string()))
        };
        fs::create_dir_all(folder.join("pause"))
            .map_err(Error::io("make", folder.display().to_string()))?;
        write("pods.conflist", NETWORK)?;
        write("config.toml", &configuration(folder))?;
        let mut containerd = Self {
            process: Process::new(folder.join("log")),
            folder: folder.to_owned(),
        };
        containerd.launch()?;
        containerd.import(&image::write_idle(&folder.join("pause"), PAUSE)?)?;
        Ok(containerd)
    }

    /// Starts it, again after [`Containerd::kill`], and waits until it answers.
    ///
    /// # Errors
    /// As [`Containerd::start`].
    pub fn launch(&mut self) -> Result<(), Error> {
        let mut command = Command::new("containerd");
        command.arg("-c").arg(self.folder.join("config.toml"));
        self.process.launch(&mut command)?;
        if eventually(LIMIT, || self.ctr(&["version"]).is_ok()) {
            return Ok(());
        }
        Err(Error::NotReady {
            command: "containerd".to_owned(),
            limit: LIMIT,
            log: self.process.log(),
        })
    }

    /// Ends it without a word; containers go on.
    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// Where it serves CRI, as kubelets are told it.
    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("unix://{}", self.socket().display())
    }

    /// Takes in an archive of [`image::write`].
    ///
    /// # Errors
    /// [`Error::Script`] with what `ctr` says.
    pub fn import(&self, archive: &Path) -> Result<(), Error> {
        let archive = archive.display().to_string();
        self.ctr(&["images", "import", &archive]).map(drop)
    }

    /// What `ctr` prints about the containers of pods.
    ///
    /// # Errors
    /// [`Error::Script`] with what it complains about.
    pub fn ctr(&self, arguments: &[&str]) -> Result<String, Error> {
        let mut command = Command::new("ctr");
        command.arg("--address").arg(self.socket());
        command.args(["--namespace", "k8s.io"]).args(arguments);
        let done = output(&mut command, LIMIT)?;
        match done.status.success() {
            true => Ok(String::from_utf8_lossy(&done.stdout).into_owned()),
            false => Err(Error::Script {
                output: String::from_utf8_lossy(&done.stderr).into_owned(),
            }),
        }
    }

    fn socket(&self) -> PathBuf {
        self.folder.join("containerd.sock")
    }
}

/// Everything in its folder; and what a machine in a container cannot do is not tried.
fn configuration(folder: &Path) -> String {
    let folder = folder.display();
    format!(
        r#"version = 2
root = "{folder}/root"
state = "{folder}/state"
[grpc]
  address = "{folder}/containerd.sock"
[plugins."io.containerd.internal.v1.opt"]
  path = "{folder}/opt"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "{PAUSE}"
  netns_mounts_under_state_dir = true
  disable_apparmor = true
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "{folder}/net.d"
    conf_template = "{folder}/pods.conflist"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
      Root = "{folder}/runc"
"#
    )
}
