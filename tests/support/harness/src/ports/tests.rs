use std::net::{Ipv4Addr, TcpListener, TcpStream};

use super::*;

#[test]
fn a_reserved_port_can_be_bound_by_successive_listeners() {
    let reserved = Reserved::new().unwrap();
    let address = (Ipv4Addr::LOCALHOST, reserved.port());
    for _ in 0..2 {
        // A child that another test has forked shares the last listener until it calls exec.
        let limit = std::time::Duration::from_secs(60);
        let is_closed = || TcpStream::connect(address).is_err();
        assert!(crate::eventually(limit, is_closed));
        let listener = TcpListener::bind(address).unwrap();
        let dialed = TcpStream::connect(address).unwrap();
        drop(listener.accept().unwrap());
        drop(dialed);
    }
}

#[test]
fn two_reserved_ports_differ() {
    let reserved: Vec<Reserved> = (0..50).map(|_| Reserved::new().unwrap()).collect();
    let mut ports: Vec<u16> = reserved.iter().map(Reserved::port).collect();
    ports.sort_unstable();
    ports.dedup();
    assert_eq!(ports.len(), reserved.len());
}
