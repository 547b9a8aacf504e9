//! A multi-member etcd cluster for tests; each member is a child process with its own directory.
//!
//! ```text
//! <temp dir>/            removed when the Cluster is dropped, unless the test has failed
//!   m0/data/             --data-dir
//!   m0/server.log        stdout and stderr of every start, appended
//!   m1/ ...
//! ```
//!
//! Peer traffic goes through [`Links`], which can be cut; clients connect to each member directly. Ports are reserved
//! for the cluster's lifetime, so that a killed member gets the same ones on restart. The members of
//! [`Cluster::on_hosts`] have network namespaces instead.

mod hosts;

use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use tempfile::TempDir;

pub use self::hosts::Host;
use crate::links::Links;
use crate::ports::Reserved;
use crate::process::Process;
use crate::{Error, Signal};

/// Options for a [`Cluster`]. [`ClusterOptions::new`] has the defaults.
#[derive(Debug, Clone)]
pub struct ClusterOptions {
    /// The members' binary, which must accept etcd's flags.
    pub binary: PathBuf,
    /// The initial number of members.
    pub size: usize,
    /// Extra flags for every member, after the harness's own (name, data directory, URLs, initial cluster).
    pub flags: Vec<String>,
    /// Whether peer traffic goes through proxies that can be partitioned. Benchmarks turn this off.
    pub links: bool,
    /// The scheme of the peer URLs: `http` or `https`.
    pub peer_scheme: &'static str,
    /// The same for the client URLs of members on the loopback.
    pub client_scheme: &'static str,
    /// The timeout for a member to become ready.
    pub ready_limit: Duration,
    /// The timeout for exiting after SIGTERM.
    pub stop_limit: Duration,
}

impl ClusterOptions {
    /// `size` members of `binary` with etcd's defaults, links, 60 s to start and 30 s to stop.
    pub fn new(binary: impl Into<PathBuf>, size: usize) -> ClusterOptions {
        ClusterOptions {
            binary: binary.into(),
            size,
            flags: Vec::new(),
            links: true,
            peer_scheme: "http",
            client_scheme: "http",
            ready_limit: Duration::from_secs(60),
            stop_limit: Duration::from_secs(30),
        }
    }

    /// Appends extra flags.
    #[must_use]
    pub fn flags<S: Into<String>>(mut self, flags: impl IntoIterator<Item = S>) -> ClusterOptions {
        self.flags.extend(flags.into_iter().map(Into::into));
        self
    }
}

/// A cluster of server processes. Dropping it kills them and removes their directory.
///
/// Members are identified by index, in the order in which they were added. Indexes are not reused.
#[derive(Debug)]
pub struct Cluster {
    options: ClusterOptions,
    members: Vec<Member>,
    links: Links,
    /// Dropped after the members.
    dir: TempDir,
}

#[derive(Debug)]
struct Member {
    name: String,
    dir: PathBuf,
    client: Reserved,
    peer: Reserved,
    /// The advertised peer URL.
    peer_url: String,
    /// `--initial-cluster` and `--initial-cluster-state`.
    initial: (String, &'static str),
    process: Process,
    /// Where it runs, if not on the loopback.
    host: Option<Host>,
}

impl Cluster {
    /// Starts all members at once and waits until each is ready.
    ///
    /// # Errors
    /// [`Error::Exited`] or [`Error::NotReady`] with the end of a member's log.
    pub fn start(options: ClusterOptions) -> Result<Cluster, Error> {
        let mut cluster = Cluster::create(options)?;
        let all: Vec<usize> = (0..cluster.len()).collect();
        cluster.bootstrap(&all);
        cluster.launch(&all)?;
        Ok(cluster)
    }

    /// Configures these members to form a new cluster when they start with empty directories.
    pub fn bootstrap(&mut self, members: &[usize]) {
        let initial = self.initial_cluster(members);
        for member in members {
            self.members[*member].initial = (initial.clone(), "new");
        }
    }

    /// Members that do not run yet.
    fn create(options: ClusterOptions) -> Result<Cluster, Error> {
        let dir =
            TempDir::with_prefix("pintle-cluster-").map_err(Error::io("make", "a directory"))?;
        let size = options.size;
        let mut cluster = Cluster {
            options,
            members: Vec::new(),
            links: Links::new()?,
            dir,
        };
        for _ in 0..size {
            cluster.add()?;
        }
        Ok(cluster)
    }

    /// Allocates ports and an empty directory for a new member and returns its index. It neither starts the member nor
    /// changes the membership.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn add(&mut self) -> Result<usize, Error> {
        let number = self.members.len();
        let name = format!("m{number}");
        let dir = self.dir.path().join(&name);
        fs::create_dir(&dir).map_err(Error::io("make", dir.display().to_string()))?;
        let (client, peer) = (Reserved::new()?, Reserved::new()?);
        let target = std::net::SocketAddrV4::new(std::net::Ipv4Addr::LOCALHOST, peer.port());
        let advertised = self.links.add(target)?;
        self.members.push(Member {
            process: Process::new(dir.join("server.log")),
            name,
            dir,
            peer_url: match self.options.links {
                true => format!("{}://{advertised}", self.options.peer_scheme),
                false => format!("{}://{target}", self.options.peer_scheme),
            },
            client,
            peer,
            initial: (String::new(), "new"),
            host: None,
        });
        Ok(number)
    }

    /// Starts a new member that joins the existing cluster of `peers`, and waits until it is ready. Its
    /// [`Cluster::peer_url`] must already have been added with MemberAdd.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub fn join(&mut self, member: usize, peers: &[usize]) -> Result<(), Error> {
        self.kill(member);
        let data = self.data_dir(member);
        if data.exists() {
            fs::remove_dir_all(&data).map_err(Error::io("remove", data.display().to_string()))?;
        }
        let mut all = peers.to_vec();
        if !all.contains(&member) {
            all.push(member);
        }
        all.sort_unstable();
        self.members[member].initial = (self.initial_cluster(&all), "existing");
        self.launch(&[member])
    }

    /// Starts members that are down, all at once, and waits until each is ready.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub fn launch(&mut self, members: &[usize]) -> Result<(), Error> {
        for member in members {
            self.spawn(*member)?;
        }
        for member in members {
            self.await_ready(*member)?;
        }
        Ok(())
    }

    /// Starts a member that is down, without waiting.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn spawn(&mut self, member: usize) -> Result<(), Error> {
        let mut command = self.command(member);
        let process = &mut self.members[member].process;
        process.launch(&mut command)?;
        self.links.set_process(member, process.pid());
        Ok(())
    }

    /// Waits until a member that was spawned is ready.
    ///
    /// # Errors
    /// As [`Cluster::start`].
    pub fn await_ready(&mut self, member: usize) -> Result<(), Error> {
        let limit = self.options.ready_limit;
        self.members[member].process.await_ready(limit, || true)
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self, member: usize) {
        self.members[member].process.kill();
        self.links.set_process(member, None);
    }

    /// Sends SIGTERM and returns the exit status.
    ///
    /// # Errors
    /// [`Error::Deadline`] if it does not exit in time, in which case it is killed.
    pub fn stop(&mut self, member: usize) -> Result<Option<ExitStatus>, Error> {
        let ended = self.members[member].process.stop(self.options.stop_limit);
        self.links.set_process(member, None);
        ended
    }

    /// Sends SIGSTOP. The member's connections stay open.
    ///
    /// # Errors
    /// [`Error::Io`] if the signal cannot be sent.
    pub fn pause(&mut self, member: usize) -> Result<(), Error> {
        self.members[member].process.signal(Signal::STOP)
    }

    /// SIGCONT.
    ///
    /// # Errors
    /// As [`Cluster::pause`].
    pub fn resume(&mut self, member: usize) -> Result<(), Error> {
        self.members[member].process.signal(Signal::CONT)
    }

    /// Whether the member's process exists, even if it is paused.
    pub fn is_running(&mut self, member: usize) -> bool {
        self.members[member].process.is_running()
    }

    /// The network between the members. It has no effect unless [`ClusterOptions::links`] is set.
    #[must_use]
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// The number of members ever added.
    #[must_use]
    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// True for a cluster that was started with no member.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// `--name`.
    #[must_use]
    pub fn name(&self, member: usize) -> &str {
        &self.members[member].name
    }

    /// The address for clients without a scheme: `127.0.0.1:<port>`.
    #[must_use]
    pub fn endpoint(&self, member: usize) -> String {
        match &self.members[member].host {
            Some(host) => host.client.to_string(),
            None => format!("127.0.0.1:{}", self.members[member].client.port()),
        }
    }

    /// The URL for clients.
    #[must_use]
    pub fn client_url(&self, member: usize) -> String {
        let host = self.members[member].host.as_ref();
        let scheme = host.map_or(self.options.client_scheme, |host| host.client_scheme);
        format!("{scheme}://{}", self.endpoint(member))
    }

    /// `--initial-advertise-peer-urls`.
    #[must_use]
    pub fn peer_url(&self, member: usize) -> &str {
        &self.members[member].peer_url
    }

    /// `--data-dir`.
    #[must_use]
    pub fn data_dir(&self, member: usize) -> PathBuf {
        let member = &self.members[member];
        let disk = member.host.as_ref().and_then(|host| host.disk.as_ref());
        disk.unwrap_or(&member.dir).join("data")
    }

    /// The PID, if the process is running.
    #[must_use]
    pub fn pid(&self, member: usize) -> Option<u32> {
        self.members[member].process.pid()
    }

    /// A member's whole log so far.
    #[must_use]
    pub fn log(&self, member: usize) -> String {
        self.members[member].process.log()
    }

    /// A member's log lines of level error and above, and those which are not JSON.
    #[must_use]
    pub fn error_lines(&self, member: usize) -> Vec<String> {
        self.members[member].process.error_lines()
    }

    /// `--initial-cluster` for these members.
    fn initial_cluster(&self, members: &[usize]) -> String {
        let entries: Vec<String> = members
            .iter()
            .map(|member| &self.members[*member])
            .map(|member| format!("{}={}", member.name, member.peer_url))
            .collect();
        entries.join(",")
    }

    fn command(&self, member: usize) -> Command {
        let (client, data) = (self.client_url(member), self.data_dir(member));
        let member = &self.members[member];
        let (initial, state) = &member.initial;
        let (mut command, peer) = match &member.host {
            Some(host) => (host.command(&self.options.binary), host.peer.to_string()),
            None => (
                Command::new(&self.options.binary),
                format!("127.0.0.1:{}", member.peer.port()),
            ),
        };
        command
            .arg(format!("--name={}", member.name))
            .arg(format!("--data-dir={}", data.display()))
            .arg(format!("--listen-client-urls={client}"))
            .arg(format!("--advertise-client-urls={client}"))
            .arg(format!(
                "--listen-peer-urls={}://{peer}",
                self.options.peer_scheme
            ))
            .arg(format!("--initial-advertise-peer-urls={}", member.peer_url))
            .arg(format!("--initial-cluster={initial}"))
            .arg(format!("--initial-cluster-state={state}"))
            .arg("--initial-cluster-token=pintle-test")
            .args(&self.options.flags);
        command
    }
}

impl Drop for Cluster {
    /// Keeps data and logs for inspection if the test failed.
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.dir.disable_cleanup(true);
            let path = self.dir.path().display();
            // The test has failed anyway.
            drop(writeln!(io::stderr(), "data and logs are kept in {path}"));
        }
    }
}
