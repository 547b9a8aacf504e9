//! Tests of links, with this process as both dialer and listener.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use super::*;
use crate::uninterrupted;

/// How long to check that no bytes arrive.
const QUIET_PERIOD: Duration = Duration::from_millis(100);
/// The timeout for expected bytes.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Two members: this process is member 0, and listens as member 1.
struct Pair {
    links: Links,
    listener: TcpListener,
    proxy: SocketAddrV4,
}

impl Pair {
    fn new() -> Pair {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let SocketAddr::V4(target) = listener.local_addr().unwrap() else {
            panic!("127.0.0.1")
        };
        let links = Links::new().unwrap();
        links.add(target).unwrap();
        let proxy = links.add(target).unwrap();
        links.set_process(0, Some(std::process::id()));
        Pair {
            links,
            listener,
            proxy,
        }
    }

    /// A connection from member 0 to member 1: both ends.
    fn connect(&self) -> (TcpStream, TcpStream) {
        let dialed = TcpStream::connect(self.proxy).unwrap();
        let accepted = self.listener.accept().unwrap().0;
        (dialed, accepted)
    }
}

fn send(stream: &mut TcpStream, text: &str) {
    stream.write_all(text.as_bytes()).unwrap();
}

#[track_caller]
fn receives(stream: &mut TcpStream, text: &str) {
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let mut bytes = vec![0; text.len()];
    stream.read_exact(&mut bytes).unwrap();
    assert_eq!(bytes, text.as_bytes());
}

#[track_caller]
fn is_silent(stream: &mut TcpStream) {
    stream.set_read_timeout(Some(QUIET_PERIOD)).unwrap();
    let error = uninterrupted(|| stream.read(&mut [0])).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WouldBlock);
}

#[track_caller]
fn is_closed(stream: &mut TcpStream) {
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    match uninterrupted(|| stream.read(&mut [0])) {
        Ok(0) => {}
        Err(error) if error.kind() == ErrorKind::ConnectionReset => {}
        other => panic!("{other:?}"),
    }
}

#[test]
fn bytes_and_eof_pass_in_both_directions() {
    let pair = Pair::new();
    let (mut zero, mut one) = pair.connect();
    send(&mut zero, "there");
    receives(&mut one, "there");
    send(&mut one, "back");
    receives(&mut zero, "back");
    zero.shutdown(std::net::Shutdown::Write).unwrap();
    is_closed(&mut one);
    send(&mut one, "still");
    receives(&mut zero, "still");
}

#[test]
fn a_one_way_cut_buffers_that_direction_until_healed() {
    let pair = Pair::new();
    let (mut zero, mut one) = pair.connect();
    pair.links.cut(0, 1);
    send(&mut zero, "late");
    is_silent(&mut one);
    send(&mut one, "back");
    receives(&mut zero, "back");
    pair.links.heal(Held::Delivered);
    receives(&mut one, "late");
}

#[test]
fn dropping_buffered_bytes_closes_their_connection() {
    let pair = Pair::new();
    let (mut zero, mut one) = pair.connect();
    // The proxy must be forwarding before the loss.
    send(&mut zero, "first");
    receives(&mut one, "first");
    pair.links.isolate(1);
    send(&mut zero, "never");
    is_silent(&mut one);
    pair.links.heal(Held::Lost);
    is_closed(&mut one);
    is_closed(&mut zero);
    let (mut zero, mut one) = pair.connect();
    send(&mut zero, "again");
    receives(&mut one, "again");
}

#[test]
fn a_cut_link_lets_no_new_connection_through() {
    let pair = Pair::new();
    pair.links.cut_outbound(1);
    let mut zero = TcpStream::connect(pair.proxy).unwrap();
    send(&mut zero, "hello");
    pair.listener.set_nonblocking(true).unwrap();
    is_silent(&mut zero);
    let error = pair.listener.accept().unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WouldBlock);
    pair.listener.set_nonblocking(false).unwrap();
    pair.links.heal(Held::Delivered);
    let mut one = pair.listener.accept().unwrap().0;
    receives(&mut one, "hello");
}

#[test]
fn eof_does_not_cross_a_cut_link() {
    let pair = Pair::new();
    let (zero, mut one) = pair.connect();
    pair.links.isolate(0);
    drop(zero);
    is_silent(&mut one);
    pair.links.heal(Held::Delivered);
    is_closed(&mut one);
}

#[test]
fn a_delayed_link_adds_latency() {
    let pair = Pair::new();
    let (mut zero, mut one) = pair.connect();
    let delay = Duration::from_millis(60);
    pair.links.delay(delay);
    let start = Instant::now();
    send(&mut zero, "slow");
    receives(&mut one, "slow");
    assert!(start.elapsed() >= delay);
}

#[test]
fn a_dialer_that_is_not_a_member_is_rejected() {
    let pair = Pair::new();
    pair.links.set_process(0, None);
    let mut stranger = TcpStream::connect(pair.proxy).unwrap();
    is_closed(&mut stranger);
}
