//! The gateway's connections to backends.

use std::io;
use std::net::SocketAddr;

use api::ingress::GATEWAY_HOP_LIMIT;
use socket2::SockRef;
use tokio::net::{TcpSocket, TcpStream};

/// Opens one that NetworkPolicies can tell from the server's other traffic.
pub(super) async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let socket;
    if address.is_ipv4() {
        socket = TcpSocket::new_v4()?;
        SockRef::from(&socket).set_ttl_v4(GATEWAY_HOP_LIMIT.into())?;
    } else {
        socket = TcpSocket::new_v6()?;
        SockRef::from(&socket).set_unicast_hops_v6(GATEWAY_HOP_LIMIT.into())?;
    }
    socket.connect(address).await
}
