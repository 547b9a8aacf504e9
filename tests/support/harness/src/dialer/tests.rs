use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};

use super::*;

fn v4(address: SocketAddr) -> SocketAddrV4 {
    match address {
        SocketAddr::V4(address) => address,
        SocketAddr::V6(address) => panic!("{address}"),
    }
}

#[test]
fn this_process_is_found_by_its_connection() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let dialed = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let local = v4(dialed.local_addr().unwrap());
    let remote = v4(dialed.peer_addr().unwrap());
    let own = std::process::id();
    let found = socket(local, remote).unwrap().unwrap();
    assert_eq!(owner(found, &[1, own]), Some(own));
    assert_eq!(owner(found, &[]), None);
    drop(dialed);
    // A child that another test has forked shares the socket until it calls exec.
    let limit = std::time::Duration::from_secs(60);
    let is_closed = || socket(local, remote).unwrap().is_none();
    assert!(crate::eventually(limit, is_closed));
}

#[test]
fn neither_a_listener_nor_an_unused_port_is_a_connection() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let listening = v4(listener.local_addr().unwrap());
    let unused = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 1);
    assert_eq!(socket(listening, unused).unwrap(), None);
    assert_eq!(socket(unused, listening).unwrap(), None);
}
