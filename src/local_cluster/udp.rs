//! Forwards UDP datagrams. Each client has a session with a socket of its own, which tells its replies from others'.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use lru::LruCache;
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::time::Instant;

/// A further client ends the session of the one that has been silent longest.
const MAX_SESSIONS: NonZeroUsize = NonZeroUsize::new(256).expect("it is not zero");
/// A client's datagrams that wait to be sent. Further ones are dropped.
const MAX_QUEUED: usize = 256;
const MAX_DATAGRAM: usize = 65_535;
/// As conntrack has it for UDP flows with replies.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// How often a session checks that its target still is one.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// What the sessions of one port share.
struct Port<F> {
    listener: UdpSocket,
    targets: F,
    /// The position of the target to try first. A node limits the rate of its refusals, so they are remembered.
    preferred: AtomicUsize,
}

struct Session {
    client: SocketAddr,
    queue: mpsc::Receiver<Vec<u8>>,
    /// The client's last datagram, which goes to the next target after a refusal.
    last: Vec<u8>,
}

/// Passes each client's datagrams to one of `targets` that does not refuse them, and the replies back.
pub(super) async fn forward(listener: UdpSocket, targets: impl Fn() -> Vec<SocketAddr>) {
    let port = Port {
        listener,
        targets,
        preferred: AtomicUsize::new(0),
    };
    let mut queues: LruCache<SocketAddr, mpsc::Sender<Vec<u8>>> = LruCache::new(MAX_SESSIONS);
    let mut sessions = FuturesUnordered::new();
    let mut buffer = vec![0; MAX_DATAGRAM];
    loop {
        let received = tokio::select! {
            received = port.listener.recv_from(&mut buffer) => received,
            Some(()) = sessions.next() => continue,
        };
        let Ok((length, client)) = received else {
            continue;
        };
        let datagram = buffer[..length].to_vec();
        if let Some(queue) = queues.get(&client).filter(|it| !it.is_closed()) {
            // A full queue drops it, as a router would.
            let _ = queue.try_send(datagram);
        } else {
            let (sender, queue) = mpsc::channel(MAX_QUEUED);
            queues.put(client, sender);
            sessions.push(port.serve(Session {
                client,
                queue,
                last: datagram,
            }));
        }
    }
}

/// A socket on a free port that exchanges datagrams with one peer.
pub(super) async fn connect(peer: SocketAddr) -> io::Result<UdpSocket> {
    let any: IpAddr = match peer {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(peer).await?;
    Ok(socket)
}

impl<F: Fn() -> Vec<SocketAddr>> Port<F> {
    async fn serve(&self, mut session: Session) {
        let targets = (self.targets)();
        let first = self.preferred.load(Ordering::Relaxed);
        for attempt in 0..targets.len() {
            let position = (first + attempt) % targets.len();
            if self.exchange(&mut session, targets[position]).await.is_ok() {
                return;
            }
            self.preferred.store(position + 1, Ordering::Relaxed);
        }
    }

    /// Fails if the target refuses. Ends when the session is idle or displaced, or the target has gone.
    async fn exchange(&self, session: &mut Session, target: SocketAddr) -> io::Result<()> {
        let socket = connect(target).await?;
        socket.send(&session.last).await?;
        let mut reply = vec![0; MAX_DATAGRAM];
        let mut active_at = Instant::now();
        let mut checks = tokio::time::interval_at(active_at + CHECK_INTERVAL, CHECK_INTERVAL);
        loop {
            tokio::select! {
                datagram = session.queue.recv() => {
                    let Some(datagram) = datagram else {
                        return Ok(());
                    };
                    session.last = datagram;
                    socket.send(&session.last).await?;
                    active_at = Instant::now();
                }
                length = socket.recv(&mut reply) => {
                    // A client that has gone is no fault of the target.
                    let _ = self.listener.send_to(&reply[..length?], session.client).await;
                    active_at = Instant::now();
                }
                _ = checks.tick() => {
                    if active_at.elapsed() > IDLE_TIMEOUT || !(self.targets)().contains(&target) {
                        return Ok(());
                    }
                }
            }
        }
    }
}
