//! Runs `pintle up` or `pintle join` as a child process, and measures the CPU time and memory of all its processes.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use load::server::usage::Usage;

use crate::{image, processes};

pub(crate) const NODE: &str = "one";
pub(crate) const NODE_FLAGS: [&str; 3] = ["--node-name", NODE, "--kubelet-arg=max-pods=250"];

/// A server or a joined node. Dropping it calls [`Cluster::down`].
pub(crate) struct Cluster {
    program: PathBuf,
    directory: tempfile::TempDir,
    child: Option<Child>,
}

/// The resource usage of a set of processes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Used {
    /// CPU time since they started.
    pub(crate) cpu: Duration,
    pub(crate) rss_mib: f64,
    pub(crate) pss_mib: f64,
    /// Bytes written to disk since they started.
    pub(crate) written_bytes: u64,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // An earlier error has been reported already.
        let _ = self.down();
    }
}

impl Cluster {
    /// Prepares a temporary directory below `dir`.
    pub(crate) fn new(program: &Path, dir: &Path) -> anyhow::Result<Self> {
        let dir = fs::canonicalize(dir)?;
        Ok(Self {
            program: program.to_owned(),
            directory: tempfile::tempdir_in(dir)?,
            child: None,
        })
    }

    /// As [`Self::new`], with a copy of the binary, so that it shares no pages with other processes.
    pub(crate) fn with_own_binary(program: &Path, dir: &Path) -> anyhow::Result<Self> {
        let mut cluster = Self::new(program, dir)?;
        cluster.program = cluster.directory().join("pintle");
        fs::copy(program, &cluster.program).context("failed to copy the binary")?;
        Ok(cluster)
    }

    /// The directory of its data and log.
    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub(crate) fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.data_dir().join("admin.kubeconfig")
    }

    pub(crate) fn data_dir(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    /// Starts it, and returns the time until its node was ready.
    pub(crate) fn start(&mut self) -> anyhow::Result<Duration> {
        self.start_through(&[])
    }

    /// As [`Self::start`], through a command that executes its arguments.
    pub(crate) fn start_through(&mut self, wrapper: &[&str]) -> anyhow::Result<Duration> {
        self.spawn(
            wrapper,
            &[&["up"], &NODE_FLAGS[..]].concat(),
            " is ready after ",
        )
    }

    /// Starts the binary through `wrapper`, and returns the time until it has printed `ready`.
    pub(crate) fn spawn(
        &mut self,
        wrapper: &[&str],
        arguments: &[&str],
        ready: &str,
    ) -> anyhow::Result<Duration> {
        let log = self.directory.path().join("log");
        let words: Vec<&Path> = wrapper
            .iter()
            .map(Path::new)
            .chain([&*self.program])
            .collect();
        let began = Instant::now();
        let mut child = Command::new(words[0])
            .args(&words[1..])
            .args(arguments)
            .arg("--data-dir")
            .arg(self.data_dir())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(File::create(&log)?)
            .spawn()
            .context("failed to start the cluster")?;
        let output = child
            .stdout
            .take()
            .context("failed to capture the cluster's stdout")?;
        self.child = Some(child);
        for line in BufReader::new(output).lines() {
            if line?.contains(ready) {
                return Ok(began.elapsed());
            }
        }
        bail!(
            "pintle exited before it was ready: {}",
            fs::read_to_string(log)?
        )
    }

    /// Stops the process with SIGTERM.
    pub(crate) fn stop(&mut self) -> anyhow::Result<()> {
        if let Some(mut child) = self.child.take() {
            harness::signal(&mut child, harness::Signal::TERM)?;
            child.wait()?;
        }
        Ok(())
    }

    /// Runs another command of the program on the same data directory, and returns its stdout.
    pub(crate) fn pintle(&self, arguments: &[&str]) -> anyhow::Result<String> {
        let done = Command::new(&self.program)
            .args(arguments)
            .arg("--data-dir")
            .arg(self.data_dir())
            .env("PINTLE_STOP_NOW", "1")
            .output()?;
        let output = String::from_utf8_lossy(&done.stderr);
        ensure!(
            done.status.success(),
            "pintle {}: {output}",
            arguments.join(" ")
        );
        Ok(String::from_utf8(done.stdout)?)
    }

    pub(crate) fn import_image(&self) -> anyhow::Result<()> {
        let image = harness::image::write(self.directory(), image::IMAGE)?;
        self.pintle(&["image", "import", &image.to_string_lossy()])
            .map(drop)
    }

    /// Stops the pods and the process, and deletes the data.
    pub(crate) fn down(&mut self) -> anyhow::Result<()> {
        if self.data_dir().exists() {
            self.pintle(&["down", "--purge"])?;
        }
        self.stop()
    }

    /// An administrator's client.
    pub(crate) async fn client(&self) -> anyhow::Result<Client> {
        let file = Kubeconfig::read_from(self.kubeconfig())?;
        let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await?;
        Ok(Client::try_from(config)?)
    }

    /// The usage of all processes that run the binary.
    pub(crate) fn usage(&self) -> anyhow::Result<Used> {
        let mut used = Used::default();
        for entry in fs::read_dir("/proc")? {
            let process = entry?.path();
            if fs::read_link(process.join("exe")).ok().as_ref() != Some(&self.program) {
                continue;
            }
            let id = process.file_name().unwrap_or_default().to_string_lossy();
            // The process may have exited.
            let (Ok(usage), Some(pss)) = (Usage::of(&id), processes::pss_mib(&process)) else {
                continue;
            };
            used.cpu += usage.cpu;
            used.written_bytes += usage.written_bytes;
            used.rss_mib += usage.rss_kib as f64 / 1024.0;
            used.pss_mib += pss;
        }
        Ok(used)
    }
}
