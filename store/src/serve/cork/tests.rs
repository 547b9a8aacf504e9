use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;

async fn write_frame(socket: &mut (impl AsyncWrite + Unpin), frame: &[u8]) {
    socket.write_all(&frame[..9]).await.unwrap();
    socket.write_all(&frame[9..]).await.unwrap();
    socket.flush().await.unwrap();
}

#[tokio::test]
async fn frames_wait_for_the_last_flush_only_beside_several_watches() {
    for (watches, sent_early) in [(WATCHES_MIN - 1, 6_000), (WATCHES_MIN, 0)] {
        let mut cork = Cork::new(Vec::new(), Arc::new(watches.into()));
        for _ in 0..3 {
            write_frame(&mut cork, &[1; 2_000]).await;
        }
        assert_eq!(cork.socket.len(), sent_early);
        cork.flush().await.unwrap();
        assert_eq!(cork.socket.len(), 6_000);
    }
}

#[tokio::test]
async fn everything_arrives_in_order_through_a_narrow_pipe() {
    let sent: Vec<u8> = (0..300_000).map(|at| (at % 251) as u8).collect();
    let (near, mut far) = tokio::io::duplex(700);
    let mut cork = Cork::new(near, Arc::default());
    let writing = async {
        for (number, frame) in sent.chunks(3_000).enumerate() {
            cork.watches.store(number % 40, Ordering::Relaxed);
            write_frame(&mut cork, frame).await;
        }
        cork.shutdown().await.unwrap();
    };
    let mut received = Vec::new();
    tokio::join!(writing, far.read_to_end(&mut received))
        .1
        .unwrap();
    assert!(received == sent);
}
