//! `pintle cluster logs`.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;

use super::api;
use super::state::{Cluster, Name, StateDir};
use crate::running::greeting;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(clap::Args)]
pub(crate) struct Logs {
    /// Name of the cluster
    name: Name,
    /// Name of the node [default: the first server]
    node: Option<String>,
    /// Keep printing new lines, also after a restart of the node, until it is removed
    #[arg(long, short)]
    follow: bool,
}

impl Logs {
    pub(crate) fn run(&self, all: &StateDir, out: &mut dyn Write) -> anyhow::Result<()> {
        let cluster = all.read(&self.name)?;
        let node = cluster.node_or_first(self.node.as_deref())?;
        let directory = cluster.home.node_dir(node);
        let path = directory.join("init.log");
        loop {
            match self.print(&cluster, &path, out) {
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(()),
                // The node is about to start.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                done => done.with_context(|| format!("failed to print {}", path.display()))?,
            }
            if !self.follow || !directory.exists() {
                return Ok(());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Prints the log of one start.
    fn print(&self, cluster: &Cluster, path: &Path, out: &mut dyn Write) -> io::Result<()> {
        let mut log = BufReader::new(File::open(path)?);
        let inode = log.get_ref().metadata()?.ino();
        let mut line = Vec::new();
        loop {
            let may_grow = self.follow && fs::metadata(path).is_ok_and(|it| it.ino() == inode);
            while log.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
                write_for_host(cluster, &line, out)?;
                line.clear();
            }
            if !may_grow {
                return out.write_all(&line);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

/// Writes a line. A server's greeting has a URL and a file that exist only on the node, so it gets those of the host.
fn write_for_host(cluster: &Cluster, line: &[u8], out: &mut dyn Write) -> io::Result<()> {
    let begins_with = |text: &str| line.trim_ascii_start().starts_with(text.as_bytes());
    if begins_with(greeting::READY) {
        writeln!(out, "{} {}", greeting::READY, api::url(cluster))
    } else if begins_with(greeting::EXPORT) {
        let name = &cluster.home.name;
        writeln!(out, "    pintle cluster kubeconfig {name} --merge")
    } else {
        out.write_all(line)
    }
}
