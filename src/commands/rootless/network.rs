//! The network of a rootless node: slirp4netns gives it an interface, and makes its connections from the host.

use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read as _, Seek as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener};
use std::num::{NonZeroU16, ParseIntError};
use std::os::fd::AsRawFd as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::str::FromStr;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::process::Pid;
use serde_json::{Value, json};

/// Where slirp4netns forwards queries to the host's name server.
pub(super) const DNS: Ipv4Addr = Ipv4Addr::new(10, 0, 2, 3);
const API_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A TCP port of the host's loopback that leads to a port of the node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Forward {
    host: NonZeroU16,
    node: NonZeroU16,
}

impl FromStr for Forward {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (host, node) = text.split_once(':').unwrap_or((text, text));
        Ok(Self {
            host: host.parse()?,
            node: node.parse()?,
        })
    }
}

/// The API server's port and the published ones, if all are free on the host. slirp4netns would not say why one fails.
pub(super) fn forwards(api_port: u16, published: &[Forward]) -> anyhow::Result<Vec<Forward>> {
    let port =
        NonZeroU16::new(api_port).context("--api-port 0 cannot be forwarded: choose a port")?;
    let api = Forward {
        host: port,
        node: port,
    };
    let all = [&[api], published].concat();
    let mut listeners = Vec::new();
    for (index, Forward { host, .. }) in all.iter().enumerate() {
        let flag = if index == 0 {
            "--api-port"
        } else {
            "--publish"
        };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, host.get()));
        listeners.push(listener.with_context(|| {
            format!("failed to listen on 127.0.0.1:{host}; give {flag} a free port above 1023")
        })?);
    }
    Ok(all)
}

/// Starts slirp4netns for the network namespace of `process`. It runs until the other end of `lifetime` is closed,
/// and holds `output` open as long.
pub(super) fn connect(
    process: Pid,
    forwards: &[Forward],
    lifetime: PipeReader,
    output: PipeWriter,
) -> anyhow::Result<()> {
    let temporary = "failed to create a temporary file";
    let directory = tempfile::tempdir().context(temporary)?;
    let mut log = tempfile::tempfile().context(temporary)?;
    let socket = directory.path().join("api");
    let (mut ready, report) = io::pipe()?;
    fcntl_setfd(&report, FdFlags::empty())?;
    let mut command = Command::new("slirp4netns");
    command
        .args(["--configure", "--mtu=65520", "--disable-host-loopback"])
        .args(["--exit-fd=0", &format!("--ready-fd={}", report.as_raw_fd())])
        .arg("--api-socket")
        .arg(&socket)
        .args([&process.as_raw_nonzero().to_string(), "tap0"])
        .stdin(lifetime)
        .stdout(output)
        .stderr(log.try_clone()?)
        // Pods that stop after Ctrl-C still have their network.
        .process_group(0);
    let mut child = command
        .spawn()
        .context("failed to run slirp4netns: install the package of that name")?;
    drop(report);
    if ready.read_exact(&mut [0]).is_err() {
        child.wait()?;
        bail!(
            "slirp4netns failed to connect the node; this user must be able to open /dev/net/tun: {}",
            first_line(&mut log)?
        );
    }
    forwards.iter().try_for_each(|forward| {
        add(&socket, *forward).with_context(|| format!("failed to forward port {}", forward.host))
    })
}

fn first_line(log: &mut File) -> io::Result<String> {
    log.rewind()?;
    let text = io::read_to_string(log)?;
    Ok(text.lines().next().unwrap_or_default().to_owned())
}

fn add(socket: &Path, forward: Forward) -> anyhow::Result<()> {
    let arguments = json!({"proto": "tcp", "host_addr": "127.0.0.1", "host_port": forward.host, "guest_port": forward.node});
    let request = json!({"execute": "add_hostfwd", "arguments": arguments});
    let mut stream = open(socket)?;
    stream.write_all(request.to_string().as_bytes())?;
    stream.shutdown(Shutdown::Write)?;
    let response: Value = serde_json::from_reader(stream)?;
    ensure!(
        response.get("return").is_some(),
        "slirp4netns responded {response}"
    );
    Ok(())
}

/// slirp4netns reports that it is ready before it listens on its API socket.
fn open(socket: &Path) -> io::Result<UnixStream> {
    let deadline = Instant::now() + API_TIMEOUT;
    loop {
        match UnixStream::connect(socket) {
            Err(_) if Instant::now() < deadline => std::thread::sleep(POLL_INTERVAL),
            connected => return connected,
        }
    }
}
