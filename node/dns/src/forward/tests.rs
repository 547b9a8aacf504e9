#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::net::Ipv4Addr;

use hickory_server::proto::op::{Message, MessageType, OpCode};
use hickory_server::proto::rr::rdata::SOA;
use hickory_server::proto::rr::{Name, RData, Record, RecordType};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, UdpSocket};

use super::*;

fn query(name: &str) -> Query {
    Query::query(Name::from_ascii(name).unwrap(), RecordType::A)
}

fn address(name: &Name, ttl: u32) -> Record {
    Record::from_rdata(
        name.clone(),
        ttl,
        RData::A(Ipv4Addr::new(192, 0, 2, 7).into()),
    )
}

/// An upstream server that sends a fixed number of responses, and then exits.
async fn server(truncated: bool, answers: usize) -> (SocketAddr, tokio::task::JoinHandle<()>) {
    // A free UDP port may be in use for TCP.
    let (udp, listen, tcp) = loop {
        let udp = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let listen = udp.local_addr().unwrap();
        match TcpListener::bind(listen).await {
            Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => {}
            tcp => break (udp, listen, tcp.unwrap()),
        }
    };
    let reply = |bytes: &[u8], truncated: bool| {
        let request = Message::from_vec(bytes).unwrap();
        let mut reply = Message::new(request.metadata.id, MessageType::Response, OpCode::Query);
        reply.metadata.truncation = truncated;
        if !truncated {
            reply.add_answer(address(&request.queries[0].name, 20));
        }
        reply.add_query(request.queries[0].clone());
        reply.to_vec().unwrap()
    };
    let task = tokio::spawn(async move {
        let mut buffer = vec![0; 2000];
        for _ in 0..answers {
            let (length, peer) = udp.recv_from(&mut buffer).await.unwrap();
            udp.send_to(&reply(&buffer[..length], truncated), peer)
                .await
                .unwrap();
            if truncated {
                let (mut stream, _) = tcp.accept().await.unwrap();
                let length = stream.read_u16().await.unwrap();
                stream
                    .read_exact(&mut buffer[..length.into()])
                    .await
                    .unwrap();
                let answer = reply(&buffer[..length.into()], false);
                stream
                    .write_u16(answer.len().try_into().unwrap())
                    .await
                    .unwrap();
                stream.write_all(&answer).await.unwrap();
            }
        }
    });
    (listen, task)
}

fn forwarder(servers: &[SocketAddr]) -> Arc<Forwarder> {
    let line = |server: &SocketAddr| format!("nameserver {}#{}\n", server.ip(), server.port());
    let text: String = servers.iter().map(line).collect();
    let forwarder = Forwarder::default();
    forwarder.set_servers(resolv::parse(&text, &[]));
    Arc::new(forwarder)
}

#[tokio::test]
async fn equal_queries_are_forwarded_once() {
    for truncated in [false, true] {
        let (listen, task) = server(truncated, 1).await;
        let forwarder = forwarder(&[listen]);
        let (upper, lower) = (query("WWW.example.com."), query("www.example.com."));
        let (first, second) = tokio::join!(
            forwarder.resolve(&upper, Flags::default()),
            forwarder.resolve(&lower, Flags::default())
        );
        assert_eq!(first.answers, [address(&lower.name, 20)]);
        assert_eq!(first, second);
        task.await.unwrap();
        // The server has ended: this comes from the cache.
        assert_eq!(
            forwarder
                .resolve(&lower, Flags::default())
                .await
                .answers
                .len(),
            1
        );
    }
}

#[tokio::test]
async fn the_next_upstream_is_tried_after_a_failure() {
    let closed = UdpSocket::bind("127.0.0.1:0")
        .await
        .unwrap()
        .local_addr()
        .unwrap();
    let (listen, task) = server(false, 1).await;
    let forwarder = forwarder(&[closed, listen]);
    assert_eq!(
        forwarder
            .resolve(&query("a.example."), Flags::default())
            .await
            .answers
            .len(),
        1
    );
    task.await.unwrap();
}

#[tokio::test]
async fn a_query_fails_without_upstreams() {
    let forwarder = forwarder(&[]);
    let reply = forwarder
        .resolve(&query("a.example."), Flags::default())
        .await;
    assert_eq!(reply, Reply::of(ResponseCode::ServFail));
}

#[test]
fn servers_are_read_as_the_c_library_does() {
    let text = "# nameserver 1.1.1.1\nsearch a b\nnameserver 10.96.0.10\nnameserver\t192.0.2.1 # x\n\
                nameserver fe80::1%absent\nnameserver fe80::1%lo\nnameserver 2001:db8::1\nnameserver 192.0.2.2\nnameserver 192.0.2.3\n";
    let own = ["10.96.0.10:53", "192.0.2.1:0"].map(|it| it.parse().unwrap());
    let servers = resolv::parse(text, &own);
    let wanted = ["192.0.2.1:53", "[fe80::1%1]:53", "[2001:db8::1]:53"];
    assert_eq!(
        servers,
        wanted.map(|server| server.parse::<SocketAddr>().unwrap())
    );
}

#[test]
fn responses_are_cached_for_their_ttl() {
    let name = Name::from_ascii("a.example.").unwrap();
    let found = |times: &[u32]| Reply {
        answers: times.iter().map(|time| address(&name, *time)).collect(),
        ..Reply::of(ResponseCode::NoError)
    };
    let soa = SOA::new(name.clone(), name.clone(), 1, 1, 1, 1, 7);
    let nothing = |code| Reply {
        authorities: vec![Record::from_rdata(
            name.clone(),
            60,
            RData::SOA(soa.clone()),
        )],
        ..Reply::of(code)
    };
    for (reply, seconds) in [
        (found(&[60, 5]), 5),
        (found(&[0]), 0),
        (nothing(ResponseCode::NXDomain), 7),
        (nothing(ResponseCode::NoError), 7),
        (nothing(ResponseCode::ServFail), 0),
        (Reply::of(ResponseCode::NXDomain), 0),
    ] {
        assert_eq!(cache::ttl(&reply), seconds, "{reply:?}");
    }
}

#[test]
fn mutated_resolv_conf_yields_at_most_three_servers_and_never_this_one() {
    let seeds = [
        "search lan\nnameserver 192.0.2.1\nnameserver 192.0.2.2#5353\nnameserver 192.0.2.3\n",
        "# uplink\nnameserver fe80::1%2\r\nnameserver\t2001:db8::1\noptions ndots:2\n",
    ];
    let own = [SocketAddr::from(([192, 0, 2, 3], resolv::PORT))];
    assert!(seeds.iter().all(|it| resolv::parse(it, &own).len() == 2));
    harness::fuzz_decoder(&seeds.map(Vec::from), |bytes| {
        let servers = resolv::parse(&String::from_utf8_lossy(bytes), &own);
        assert!(servers.len() <= 3, "{servers:?}");
        assert!(!servers.contains(&own[0]), "{servers:?}");
    });
}
