//! Network partition injection between cluster members: one link for each ordered pair of them.
//!
//! ```text
//!   member 0 ──dials──▶ proxy of member 1 ──▶ peer port of member 1
//!                │            │
//!                │      bytes to 1 take link 0→1, bytes back take link 1→0
//!                └ the process at the other end identifies the member that dialled
//! ```
//!
//! Members are configured only with the proxies' addresses, so all peer traffic passes through here. A cut link holds
//! bytes back silently, as a real network does. When it is healed, the held bytes are either delivered late or lost
//! together with their connections ([`Held`]).

#[cfg(test)]
mod tests;

mod proxy;

use std::net::SocketAddrV4;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::runtime::Runtime;
use tokio::sync::watch;

use crate::Error;

/// What happens to the bytes buffered by a cut link when it is healed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Held {
    /// They arrive late, as after a partition shorter than the connection timeout.
    Delivered,
    /// They are dropped, and their connections are closed.
    Lost,
}

/// The current state of a link.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Link {
    pub(crate) cut: bool,
    /// The one-way latency.
    pub(crate) delay: Duration,
    /// How often buffered bytes were dropped. A connection compares it to detect that it lost data.
    pub(crate) losses: u64,
}

/// All links of a cluster. Dropping it closes all connections.
#[derive(Debug)]
pub struct Links {
    shared: Arc<Shared>,
    runtime: Option<Runtime>,
}

/// State shared with the proxies.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The current PID of each member.
    processes: Vec<Option<u32>>,
    /// `links[from][to]`.
    links: Vec<Vec<watch::Sender<Link>>>,
}

impl Links {
    pub(crate) fn new() -> Result<Links, Error> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("links")
            .enable_all()
            .build()
            .map_err(Error::io("start the threads of", "the links"))?;
        Ok(Links {
            shared: Arc::default(),
            runtime: Some(runtime),
        })
    }

    /// Adds a member whose peer port is `target`, and returns the proxy address to advertise.
    pub(crate) fn add(&self, target: SocketAddrV4) -> Result<SocketAddrV4, Error> {
        let runtime = self
            .runtime
            .as_ref()
            .expect("the runtime exists until drop");
        let member = self.shared.grow();
        proxy::listen(runtime, Arc::clone(&self.shared), member, target)
    }

    /// Records a member's current PID.
    pub(crate) fn set_process(&self, member: usize, process: Option<u32>) {
        self.shared.state().processes[member] = process;
    }

    /// Cuts one direction: what `from` sends does not reach `to`.
    pub fn cut(&self, from: usize, to: usize) {
        self.change(from, to, |link| link.cut = true);
    }

    /// Cuts all links from and to a member.
    pub fn isolate(&self, member: usize) {
        self.cut_inbound(member);
        self.cut_outbound(member);
    }

    /// Cuts all links to a member: it can send but not receive.
    pub fn cut_inbound(&self, member: usize) {
        for other in self.others(member) {
            self.cut(other, member);
        }
    }

    /// Cuts all links from a member: it can receive but not send.
    pub fn cut_outbound(&self, member: usize) {
        for other in self.others(member) {
            self.cut(member, other);
        }
    }

    /// Sets the one-way latency of every link.
    pub fn delay(&self, delay: Duration) {
        self.change_all(|link| link.delay = delay);
    }

    /// Removes all cuts and delays.
    pub fn heal(&self, held: Held) {
        self.change_all(|link| {
            link.losses += u64::from(link.cut && held == Held::Lost);
            link.cut = false;
            link.delay = Duration::ZERO;
        });
    }

    fn others(&self, member: usize) -> impl Iterator<Item = usize> + use<> {
        let size = self.shared.state().links.len();
        (0..size).filter(move |other| *other != member)
    }

    fn change(&self, from: usize, to: usize, change: impl FnOnce(&mut Link)) {
        self.shared.state().links[from][to].send_modify(change);
    }

    fn change_all(&self, change: impl Fn(&mut Link)) {
        for link in self.shared.state().links.iter().flatten() {
            link.send_modify(&change);
        }
    }
}

impl Drop for Links {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            // Closes open connections without draining them.
            runtime.shutdown_background();
        }
    }
}

impl Shared {
    /// The processes of all members.
    pub(crate) fn processes(&self) -> Vec<Option<u32>> {
        self.state().processes.clone()
    }

    /// Subscribes to the state of one link.
    pub(crate) fn link(&self, from: usize, to: usize) -> watch::Receiver<Link> {
        self.state().links[from][to].subscribe()
    }

    /// Adds the links of a new member and returns its index.
    fn grow(&self) -> usize {
        let mut state = self.state();
        let member = state.processes.len();
        state.processes.push(None);
        let fresh = || watch::channel(Link::default()).0;
        for row in &mut state.links {
            row.push(fresh());
        }
        state.links.push((0..=member).map(|_| fresh()).collect());
        member
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // A panic cannot leave the state inconsistent.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
