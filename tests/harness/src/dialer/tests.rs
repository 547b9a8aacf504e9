use std::net::{Ipv4Addr, TcpListener, TcpStream};

use super::*;

#[test]
fn this_process_is_found_by_its_connection() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let dialed = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let v4 = |address| match address {
        std::net::SocketAddr::V4(address) => address,
        std::net::SocketAddr::V6(address) => panic!("{address}"),
    };
    let local = v4(dialed.local_addr().unwrap());
    let remote = v4(dialed.peer_addr().unwrap());
    let own = std::process::id();
    let found = socket(local, remote).unwrap();
    assert_eq!(owner(found, &[1, own]), Some(own));
    assert_eq!(owner(found, &[]), None);
    drop(dialed);
    // A child that another test has forked shares the socket until it calls exec.
    let limit = std::time::Duration::from_secs(60);
    assert!(crate::eventually(limit, || socket(local, remote).is_none()));
}
