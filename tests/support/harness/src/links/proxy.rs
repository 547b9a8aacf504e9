//! The TCP proxy in front of a member's peer port: identifies the dialling member, and forwards bytes while the links
//! between the two are up.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::{Link, Shared};
use crate::{Error, dialer};

/// The size of the read buffer.
const CHUNK_BYTES: usize = 16 * 1024;
/// Chunks in flight per connection and direction, 1 MiB in all. Like a TCP window, it blocks the sender when full.
const CHUNKS_MAX: usize = 64;
/// Retries of the dialer lookup: a process can dial before the test has recorded its PID.
const LOOKUP_ATTEMPTS: u32 = 100;
const LOOKUP_INTERVAL: Duration = Duration::from_millis(10);

/// The connection is broken, and both ends must be closed at once.
struct Broken;

/// Listens on an ephemeral port and forwards connections to `target`, the peer port of `member`. Returns the listen
/// address.
pub(crate) fn listen(
    runtime: &Runtime,
    shared: Arc<Shared>,
    member: usize,
    target: SocketAddrV4,
) -> Result<SocketAddrV4, Error> {
    let fail = || Error::io("listen for peers of", format!("member {member}"));
    // Binds with std, because the caller may be in another async runtime.
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(fail())?;
    listener.set_nonblocking(true).map_err(fail())?;
    let listener = {
        let _entered = runtime.enter();
        TcpListener::from_std(listener).map_err(fail())?
    };
    let SocketAddr::V4(address) = listener.local_addr().map_err(fail())? else {
        unreachable!("127.0.0.1 is an IPv4 address");
    };
    runtime.spawn(async move {
        loop {
            // Accept fails only for a connection that is already closed.
            let Ok((stream, SocketAddr::V4(dialer))) = listener.accept().await else {
                continue;
            };
            let shared = Arc::clone(&shared);
            tokio::spawn(async move {
                if let Some(from) = member_at(&shared, dialer, address).await {
                    let forward = shared.link(from, member);
                    let back = shared.link(member, from);
                    // Both ends are closed by now, so the error needs no handling.
                    drop(pass(stream, target, forward, back).await);
                }
            });
        }
    });
    Ok(address)
}

/// The member whose process dialed `proxy` from `dialer`. `None` for any other process, and for a closed connection.
async fn member_at(shared: &Shared, dialer: SocketAddrV4, proxy: SocketAddrV4) -> Option<usize> {
    let socket = dialer::socket(dialer, proxy).expect("failed to ask the kernel for a socket")?;
    for _ in 0..LOOKUP_ATTEMPTS {
        let processes = shared.processes();
        let running: Vec<u32> = processes.iter().copied().flatten().collect();
        let find = move || dialer::owner(socket, &running);
        if let Ok(Some(found)) = tokio::task::spawn_blocking(find).await {
            return processes.iter().position(|process| *process == Some(found));
        }
        tokio::time::sleep(LOOKUP_INTERVAL).await;
    }
    None
}

/// Connects to the target and forwards bytes both ways until both directions end or the connection breaks.
async fn pass(
    dialed: TcpStream,
    target: SocketAddrV4,
    mut forward: watch::Receiver<Link>,
    mut back: watch::Receiver<Link>,
) -> Result<(), Broken> {
    // The TCP handshake needs both directions.
    let losses = (forward.borrow().losses, back.borrow().losses);
    open(&mut forward, losses.0).await?;
    open(&mut back, losses.1).await?;
    let reached = TcpStream::connect(target).await.map_err(|_| Broken)?;
    for stream in [&dialed, &reached] {
        stream.set_nodelay(true).map_err(|_| Broken)?;
    }
    let (dialed_read, dialed_write) = dialed.into_split();
    let (reached_read, reached_write) = reached.into_split();
    tokio::try_join!(
        one_way(dialed_read, reached_write, forward.clone(), back.clone()),
        one_way(reached_read, dialed_write, back, forward),
    )?;
    Ok(())
}

/// A delivery time and its data. Empty data means EOF.
type Chunk = (Instant, Vec<u8>);

/// Forwards one direction until EOF.
async fn one_way(
    from: OwnedReadHalf,
    to: OwnedWriteHalf,
    link: watch::Receiver<Link>,
    back: watch::Receiver<Link>,
) -> Result<(), Broken> {
    let (sender, receiver) = mpsc::channel(CHUNKS_MAX);
    let reading = read(from, sender, link.clone());
    tokio::try_join!(reading, write(to, receiver, link, back))?;
    Ok(())
}

async fn read(
    mut from: OwnedReadHalf,
    to: mpsc::Sender<Chunk>,
    link: watch::Receiver<Link>,
) -> Result<(), Broken> {
    loop {
        let mut bytes = vec![0; CHUNK_BYTES];
        // Treat a reset as EOF: the other side sees the connection close either way.
        let length = from.read(&mut bytes).await.unwrap_or(0);
        bytes.truncate(length);
        let arrival = Instant::now() + link.borrow().delay;
        if to.send((arrival, bytes)).await.is_err() || length == 0 {
            return Ok(());
        }
    }
}

async fn write(
    mut to: OwnedWriteHalf,
    mut from: mpsc::Receiver<Chunk>,
    mut link: watch::Receiver<Link>,
    mut back: watch::Receiver<Link>,
) -> Result<(), Broken> {
    let losses = link.borrow().losses;
    while let Some((arrival, bytes)) = from.recv().await {
        tokio::time::sleep_until(arrival).await;
        open(&mut link, losses).await?;
        let written = match bytes.is_empty() {
            true => to.shutdown().await,
            false => to.write_all(&bytes).await,
        };
        if written.is_err() {
            // The sender can detect the closed receiver only through the reverse link.
            let losses = back.borrow().losses;
            open(&mut back, losses).await?;
            return Err(Broken);
        }
    }
    Ok(())
}

/// Waits until a link is open.
///
/// # Errors
/// The link has dropped buffered bytes since its counter was `losses`.
async fn open(link: &mut watch::Receiver<Link>, losses: u64) -> Result<(), Broken> {
    // Fails once the links are dropped, which closes all connections.
    let state = *link.wait_for(|link| !link.cut).await.map_err(|_| Broken)?;
    match state.losses == losses {
        true => Ok(()),
        false => Err(Broken),
    }
}
