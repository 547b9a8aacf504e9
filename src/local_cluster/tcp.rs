//! Forwards TCP connections.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};

/// After this, a connection goes to the next target.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Joins each connection to the first of the client's `targets` that accepts it.
pub(crate) async fn forward(
    listener: TcpListener,
    targets: impl Fn(SocketAddr) -> Vec<SocketAddr>,
) {
    loop {
        let (client, from) = accept(&listener).await;
        tokio::spawn(splice(client, targets(from)));
    }
}

/// The next connection, and its client's address.
pub(super) async fn accept(listener: &TcpListener) -> (TcpStream, SocketAddr) {
    osutil::open_files::accept("forwarded port", || listener.accept()).await
}

/// Connects to the first target that accepts.
pub(super) async fn connect(targets: Vec<SocketAddr>) -> io::Result<TcpStream> {
    for target in targets {
        let connecting = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(target));
        if let Ok(Ok(server)) = connecting.await {
            return Ok(server);
        }
    }
    Err(io::ErrorKind::ConnectionRefused.into())
}

async fn splice(mut client: TcpStream, targets: Vec<SocketAddr>) -> io::Result<()> {
    let mut server = connect(targets).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    tokio::io::copy_bidirectional(&mut client, &mut server).await?;
    Ok(())
}
