//! Upstream name servers from `resolv.conf`, reloaded when the file changes.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;

const DNS: u16 = 53;
/// As many as the C library reads.
const MAX_SERVERS: usize = 3;
/// How often the file is looked at.
const RELOAD_INTERVAL: Duration = Duration::from_secs(5);

/// The upstream name servers listed in a `resolv.conf` file.
pub(crate) struct Servers {
    file: PathBuf,
    own: Vec<IpAddr>,
    known: Mutex<CachedServers>,
}

#[derive(Default)]
struct CachedServers {
    looked: Option<Instant>,
    modified: Option<SystemTime>,
    servers: Vec<SocketAddr>,
}

impl Servers {
    pub(crate) fn new(file: PathBuf, own: Vec<IpAddr>) -> Self {
        Self {
            file,
            own,
            known: Mutex::default(),
        }
    }

    /// The servers as of now; none if the file cannot be read.
    pub(crate) fn now(&self) -> Vec<SocketAddr> {
        let mut known = self.known.lock();
        if known
            .looked
            .is_none_or(|at| at.elapsed() >= RELOAD_INTERVAL)
        {
            known.looked = Some(Instant::now());
            let modified = modified(&self.file);
            if modified.is_none() || modified != known.modified {
                known.modified = modified;
                let text = std::fs::read_to_string(&self.file).unwrap_or_default();
                known.servers = parse(&text, &self.own);
            }
        }
        known.servers.clone()
    }
}

fn modified(file: &Path) -> Option<SystemTime> {
    std::fs::metadata(file).ok()?.modified().ok()
}

/// The servers that a file names, without ourselves. `address#port` is understood as well.
pub(super) fn parse(text: &str, own: &[IpAddr]) -> Vec<SocketAddr> {
    let named = text.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let server = words
            .next()
            .filter(|word| *word == "nameserver")
            .and(words.next())?;
        let (address, port) = server.split_once('#').unwrap_or((server, ""));
        let address: IpAddr = address.parse().ok()?;
        Some(SocketAddr::new(address, port.parse().unwrap_or(DNS)))
    });
    named
        .filter(|server| server.port() != DNS || !own.contains(&server.ip()))
        .take(MAX_SERVERS)
        .collect()
}
