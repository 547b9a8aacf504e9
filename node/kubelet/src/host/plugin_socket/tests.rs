use pluginapi::csi::NodeGetInfoRequest;
use pluginapi::csi::node_client::NodeClient;
use tokio::io::AsyncWriteExt as _;
use tokio::net::UnixListener;

use super::*;

/// Calls a peer that writes `bytes` and then keeps the connection open or closes it.
async fn call_peer(bytes: &'static [u8], stays: bool, timeout: Duration) -> CallError {
    let directory = tempfile::tempdir().unwrap();
    let short = directory.path().join("csi.sock");
    let listener = UnixListener::bind(&short).unwrap();
    let long = directory.path().join("x".repeat(200));
    std::fs::rename(short, &long).unwrap();
    let mut client = NodeClient::new(connect(&long).await.unwrap());
    let (mut stream, _) = listener.accept().await.unwrap();
    drop(listener);
    stream.write_all(bytes).await.unwrap();
    let _open = stays.then_some(stream);
    let response = call(timeout, client.node_get_info(NodeGetInfoRequest {}));
    response.await.unwrap_err()
}

#[tokio::test]
async fn a_silent_plugin_times_out() {
    let error = call_peer(b"", true, Duration::from_millis(20)).await;
    assert_eq!(
        error.message,
        "rpc error: code = DeadlineExceeded desc = context deadline exceeded"
    );
    assert!(!error.is_final);
}

#[tokio::test]
async fn a_crash_or_garbage_leaves_the_outcome_open() {
    for (bytes, stays) in [(&b""[..], false), (&[0xff; 64][..], true)] {
        let error = call_peer(bytes, stays, Duration::from_secs(60)).await;
        assert_ne!(error.code, Code::DeadlineExceeded);
        assert!(!error.is_final, "{error:?}");
    }
}

#[test]
fn a_rejection_is_final_and_its_message_truncated() {
    let error = CallError::from(Status::not_found("é".repeat(5000)));
    assert!(error.is_final);
    assert_eq!(error.message.matches('é').count(), MAX_MESSAGE);
}
