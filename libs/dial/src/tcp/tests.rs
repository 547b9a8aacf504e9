use tokio::net::TcpListener;

use super::*;

/// A listener whose backlog is full, so that the kernel drops further connection attempts.
async fn unresponsive() -> (TcpListener, TcpStream) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let listener = socket.listen(0).unwrap();
    let queued = TcpStream::connect(listener.local_addr().unwrap()).await;
    (listener, queued.unwrap())
}

#[tokio::test]
async fn an_address_that_drops_packets_does_not_hold_up_the_next() {
    let (dead, _queued) = unresponsive().await;
    let alive = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = [&dead, &alive].map(|listener| listener.local_addr().unwrap());
    let connecting = tokio::time::timeout(Duration::from_secs(30), connect(addresses, None));
    let stream = connecting.await.unwrap().unwrap();
    assert_eq!(stream.peer_addr().unwrap(), addresses[1]);
}

#[tokio::test]
async fn the_source_address_is_bound() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let source = "127.0.0.9".parse().unwrap();
    let stream = connect([listener.local_addr().unwrap()], Some(source)).await;
    assert_eq!(stream.unwrap().local_addr().unwrap().ip(), source);
}

#[tokio::test]
async fn the_error_names_the_last_address() {
    let bound = ["127.0.0.1:0", "127.0.0.2:0"].map(|address| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(address.parse().unwrap()).unwrap();
        socket
    });
    let addresses = bound.each_ref().map(|socket| socket.local_addr().unwrap());
    let (address, error) = connect(addresses, None).await.unwrap_err().unwrap();
    assert_eq!(address, addresses[1]);
    assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
    assert!(connect([], None).await.unwrap_err().is_none());
}

#[test]
fn families_alternate() {
    let parse = |list: &str| -> Vec<SocketAddr> {
        list.split(' ').map(|text| text.parse().unwrap()).collect()
    };
    let sorted = parse("[::1]:1 [::1]:2 [::1]:3 127.0.0.1:4");
    let expected = parse("[::1]:1 127.0.0.1:4 [::1]:2 [::1]:3");
    assert_eq!(interleave(sorted), expected);
}
