//! Links that are slow or work in one direction only, and servers that are no peers.

use tokio::task::JoinSet;

use super::*;

/// Members 1 and 2, of which only 2 can dial the other.
async fn undialable_at(url: String) -> (Node, Node) {
    let (a, b) = (Node::start(CLUSTER, 1, 0), Node::start(CLUSTER, 2, 0));
    for node in [&a, &b] {
        let members = [(1, vec![a.url()]), (2, vec![url.clone()])];
        node.peers.set_members(&members);
    }
    until("1 reaches 2", || a.peers.active_since(2).is_some()).await;
    (a, b)
}

#[tokio::test]
async fn a_member_that_cannot_be_dialled_gets_messages_calls_and_snapshots() {
    let (_silent_listener, dropping) = silent_listener().await;
    for url in ["http://127.0.0.1:0".to_owned(), dropping] {
        let (a, b) = undialable_at(url).await;
        until("both streams work", || {
            a.peers.send(2, vec![append(1, 10), heartbeat(2)]);
            !numbers(&b, 3).is_empty() && !numbers(&b, 8).is_empty()
        })
        .await;
        assert_eq!(a.peers.renew(2, 4).await.unwrap(), 40);
        a.peers.send_snapshot(2, Bytes::from_static(&[0; 3]));
        let sent = || a.member.record.lock().snapshots_sent.clone();
        until("the transfer ends", || !sent().is_empty()).await;
        assert_eq!(sent(), [(2, true)]);
        b.stop().await;
        until("its end is seen", || a.peers.active_since(2).is_none()).await;
        a.stop().await;
    }
}

#[tokio::test]
async fn an_unrequested_callback_is_rejected() {
    let (a, b) = pair().await;
    let mut socket = TcpStream::connect(a.address).await.unwrap();
    let request = "GET /pintle/callback HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: pintle-peer\r\n\
        x-etcd-cluster-id: c1\r\nx-server-from: 2\r\nx-raft-to: 1\r\nx-pintle-callback: 7\r\n\r\n";
    socket.write_all(request.as_bytes()).await.unwrap();
    let mut status = [0; 12];
    socket.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 404");
    a.stop().await;
    b.stop().await;
}

/// Forwards connections to `target`, each at 400 KiB/s in that direction.
async fn throttle(listener: TcpListener, target: SocketAddr) {
    let mut connections = JoinSet::new();
    while let Ok((near, _)) = listener.accept().await {
        connections.spawn(async move {
            let (mut from_near, mut to_near) = near.into_split();
            let (mut from_far, mut to_far) = TcpStream::connect(target).await?.into_split();
            let forth = async {
                let mut chunk = [0; 4096];
                while let count @ 1.. = from_near.read(&mut chunk).await? {
                    to_far.write_all(&chunk[..count]).await?;
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
                std::io::Result::Ok(0)
            };
            tokio::select! {
                ended = forth => ended,
                ended = tokio::io::copy(&mut from_far, &mut to_near) => ended,
            }
        });
    }
}

#[tokio::test]
async fn a_message_may_take_longer_than_the_timeouts() {
    let (a, b) = (Node::with_short_timeouts(1), Node::with_short_timeouts(2));
    let (listener, url) = silent_listener().await;
    let throttling = tokio::spawn(throttle(listener, b.address));
    a.peers.set_members(&[(1, vec![a.url()]), (2, vec![url])]);
    // As Raft does, it sends again what was lost.
    let mut losses = None;
    until("it arrives", || {
        let now = a.member.record.lock().unreachable.len();
        if losses.replace(now) != Some(now) {
            a.peers.send(2, vec![append(1, 1_400_000)]);
        }
        b.received() > 0
    })
    .await;
    throttling.abort();
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn calls_that_hang_at_one_leader_delay_none_to_another() {
    let (a, b) = pair().await;
    let c = Node::start(CLUSTER, 3, 0);
    a.set_peers(&[&b, &c]);
    until("1 reaches 3", || a.peers.active_since(3).is_some()).await;
    b.member.holds_renewals.send_replace(true);
    let mut hanging = JoinSet::new();
    for calls in 1..=8 {
        let peers = a.peers.clone();
        hanging.spawn(async move { peers.renew(2, 1).await });
        until("the call arrives", || {
            b.member.record.lock().renewals.len() == calls
        })
        .await;
    }
    let renewed = tokio::time::timeout(DEADLINE, a.peers.renew(3, 5)).await;
    assert_eq!(renewed.unwrap().unwrap(), 50);
    // Abandoned calls are canceled, which frees their slots.
    hanging.shutdown().await;
    until("they are canceled", || {
        b.member.holds_renewals.receiver_count() == 0
    })
    .await;
    for node in [a, b, c] {
        node.stop().await;
    }
}

#[tokio::test]
async fn peers_learn_the_state_of_a_disk() {
    let (a, b) = pair().await;
    assert!(a.peers.is_healthy(2));
    b.peers.set_disk(proto::peer::DiskState::Full);
    until("it is known to be full", || !a.peers.is_healthy(2)).await;
    b.peers.set_disk(proto::peer::DiskState::Ok);
    until("it is known to work", || a.peers.is_healthy(2)).await;
    a.stop().await;
    b.stop().await;
}
