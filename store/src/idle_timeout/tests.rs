use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};

use super::*;

const TIMEOUT: Duration = Duration::from_secs(5);

fn pair() -> (IdleTimeout<DuplexStream>, DuplexStream) {
    let (near, far) = duplex(64);
    (IdleTimeout::new(near, TIMEOUT, TIMEOUT), far)
}

/// Sends 20 bytes over 20 seconds, and reads nothing.
async fn trickle(far: &mut DuplexStream) {
    for byte in 0..20 {
        sleep(Duration::from_secs(1)).await;
        far.write_u8(byte).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn slow_bytes_keep_a_read_alive_and_silence_ends_it() {
    let (mut near, mut far) = pair();
    let mut bytes = [0; 20];
    let (read, ()) = tokio::join!(near.read_exact(&mut bytes), trickle(&mut far));
    assert_eq!(read.unwrap(), 20);
    let error = near.read_u8().await.unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::TimedOut);
}

#[tokio::test(start_paused = true)]
async fn a_blocked_write_is_alive_while_bytes_arrive_and_none_of_them_is_lost() {
    let (mut near, mut far) = pair();
    let (written, ()) = tokio::join!(near.write_all(&[0; 100]), trickle(&mut far));
    assert_eq!(written.unwrap_err().kind(), io::ErrorKind::TimedOut);
    // All of them were read while the write was blocked.
    assert_eq!(near.unread.len(), 20);
    let mut bytes = [0; 20];
    near.read_exact(&mut bytes).await.unwrap();
    assert!(bytes.into_iter().eq(0..20));
}
