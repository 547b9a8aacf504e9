//! Cluster members on hosts of their own: each has a network namespace, and may have its own file system.

use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{Cluster, ClusterOptions};
use crate::Error;

/// Where a member runs.
#[derive(Debug, Clone)]
pub struct Host {
    /// The name that `ip netns add` gave its network namespace.
    pub namespace: String,
    /// The address on which it serves clients.
    pub client: SocketAddrV4,
    /// `http` or `https`: how clients speak to it.
    pub client_scheme: &'static str,
    /// The address on which it serves peers.
    pub peer: SocketAddrV4,
    /// The directory that holds its data directory, if not the cluster's.
    pub disk: Option<PathBuf>,
}

impl Cluster {
    /// One member for each host, none of which runs yet: call [`Cluster::bootstrap`] and [`Cluster::launch`].
    ///
    /// The options' `size` and `links` do not apply. A member is killed when the thread that started it ends.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn on_hosts(mut options: ClusterOptions, hosts: Vec<Host>) -> Result<Cluster, Error> {
        options.size = hosts.len();
        let mut cluster = Cluster::create(options)?;
        for (member, host) in cluster.members.iter_mut().zip(hosts) {
            member.peer_url = format!("{}://{}", cluster.options.peer_scheme, host.peer);
            member.host = Some(host);
        }
        Ok(cluster)
    }
}

impl Host {
    /// Runs `binary` on this host. Both wrappers replace themselves, so the child's PID is the server's.
    pub(super) fn command(&self, binary: &Path) -> Command {
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig=KILL", "nsenter"])
            .arg(format!("--net=/run/netns/{}", self.namespace))
            .arg(binary);
        command
    }
}
