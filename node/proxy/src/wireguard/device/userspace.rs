//! Starts wireguard-go and configures it through its control socket, with WireGuard's cross-platform protocol:
//! `key=value` lines up to an empty one. The crates that speak it are LGPL or bring a second netlink stack.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use std::{fs, io};

use data_encoding::HEXLOWER;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::process::Command;
use tokio::time::timeout;

use super::{Change, KEEPALIVE, NAME, State};
use crate::wireguard::key::{PrivateKey, PublicKey};

const SOCKET_DIR: &str = "/var/run/wireguard";
const TIMEOUT: Duration = Duration::from_secs(20);

/// The device's name, which is also its socket's. Network namespaces may share the directory, so each has its own.
pub(super) fn name() -> String {
    let namespace = fs::metadata("/proc/thread-self/ns/net").map_or(0, |it| it.ino());
    format!("{NAME}{:06x}", namespace & 0xff_ffff)
}

pub(super) fn program() -> Option<PathBuf> {
    crate::command::find("wireguard-go")
}

/// The program creates the device and the socket, and leaves a daemon that outlives this process.
pub(super) async fn start(program: &Path, name: &str) -> io::Result<()> {
    let mut command = Command::new(program);
    // Its variables would keep the daemon on our pipes, and our process group gets the terminal's signals.
    command
        .arg(name)
        .env_clear()
        .current_dir("/")
        .process_group(0)
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let output = timeout(TIMEOUT, command.output()).await??;
    if output.status.success() {
        return Ok(());
    }
    let log = String::from_utf8_lossy(&output.stdout);
    Err(io::Error::other(format!(
        "{} failed with {}: {}",
        program.display(),
        output.status,
        log.trim()
    )))
}

pub(super) async fn read(name: &str) -> io::Result<State> {
    let response = request(name, "get=1\n").await?;
    let (mut state, mut peer) = (State::default(), None);
    for (field, value) in response.lines().filter_map(|line| line.split_once('=')) {
        match (field, peer.map(|key| state.peers.entry(key).or_default())) {
            ("private_key", _) => {
                state.key = from_hex(value).map(|it| PrivateKey::new(it).public())
            }
            ("listen_port", _) => state.port = value.parse().unwrap_or_default(),
            ("public_key", _) => peer = from_hex(value).map(PublicKey),
            ("endpoint", Some(peer)) => peer.endpoint = value.parse().ok(),
            ("last_handshake_time_sec", Some(peer)) => {
                peer.handshake = value
                    .parse()
                    .ok()
                    .filter(|it| *it != 0)
                    .map(Duration::from_secs)
            }
            ("rx_bytes", Some(peer)) => peer.received = value.parse().unwrap_or_default(),
            ("allowed_ip", Some(peer)) => peer.allowed.extend(value.parse::<nftables::Prefix>()),
            _ => {}
        }
    }
    Ok(state)
}

pub(super) async fn set_identity(name: &str, key: &PrivateKey, port: u16) -> io::Result<()> {
    let lines = format!(
        "set=1\nprivate_key={}\nlisten_port={port}\n",
        HEXLOWER.encode(key.as_bytes())
    );
    request(name, &lines).await.map(drop)
}

pub(super) async fn apply(name: &str, change: &Change) -> io::Result<()> {
    let (key, lines) = match change {
        Change::Remove(key) => (key, "remove=true\n".to_owned()),
        Change::Update(update) => {
            let mut lines = format!("persistent_keepalive_interval={KEEPALIVE}\n");
            lines.extend(update.endpoint.map(|it| format!("endpoint={it}\n")));
            lines.extend(update.replace.then_some("replace_allowed_ips=true\n"));
            lines.extend(update.allowed.iter().map(|it| format!("allowed_ip={it}\n")));
            (&update.key, lines)
        }
    };
    request(
        name,
        &format!("set=1\npublic_key={}\n{lines}", HEXLOWER.encode(&key.0)),
    )
    .await
    .map(drop)
}

async fn request(name: &str, lines: &str) -> io::Result<String> {
    let mut response = String::new();
    let exchanging = async {
        let mut socket = UnixStream::connect(format!("{SOCKET_DIR}/{name}.sock")).await?;
        socket.write_all(format!("{lines}\n").as_bytes()).await?;
        socket.shutdown().await?;
        socket.read_to_string(&mut response).await
    };
    timeout(TIMEOUT, exchanging).await??;
    match response
        .lines()
        .rev()
        .find_map(|line| line.strip_prefix("errno=")?.parse::<i32>().ok())
    {
        Some(0) => Ok(response),
        Some(number) => Err(io::Error::from_raw_os_error(number.saturating_abs())),
        None => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

fn from_hex(text: &str) -> Option<[u8; 32]> {
    HEXLOWER.decode(text.as_bytes()).ok()?.try_into().ok()
}
