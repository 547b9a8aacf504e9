//! Tests of messages that are split across frames at every offset.

use http_body_util::{BodyExt as _, StreamBody};

use super::*;
use crate::receive_budget::{FREE_BYTES, ReceiveBudget};

fn message(length: usize) -> Vec<u8> {
    let mut bytes = vec![0];
    bytes.extend(u32::try_from(length).unwrap().to_be_bytes());
    bytes.resize(PREFIX_BYTES + length, 7);
    bytes
}

#[test]
fn messages_are_counted_whatever_the_pieces() {
    let bytes = [message(0), message(3), message(300), message(1)].concat();
    for size in 1..bytes.len() {
        let mut scan = Scan::new(300);
        let count: usize = bytes
            .chunks(size)
            .map(|piece| scan.feed(piece).unwrap())
            .sum();
        assert_eq!(count, 4, "pieces of {size}");
    }
}

#[test]
fn an_oversized_message_fails_at_its_prefix() {
    let mut scan = Scan::new(10);
    assert_eq!(scan.feed(&message(10)).unwrap(), 1);
    let status = scan.feed(&[0, 0xff, 0xff, 0xff, 0xff]).unwrap_err();
    assert_eq!(status.code(), tonic::Code::ResourceExhausted);
    assert_eq!(
        status.message(),
        "grpc: received message larger than max (4294967295 vs. 10)"
    );
}

#[test]
fn a_body_that_ends_inside_a_message_is_cut_off() {
    let bytes = [message(3), message(0)].concat();
    for end in 0..=bytes.len() {
        let mut scan = Scan::new(10);
        scan.feed(&bytes[..end]).unwrap();
        let whole = [0, 8, 13].contains(&end);
        assert_eq!(scan.is_between(), whole, "{end} bytes");
        let code = scan.cut_off().map(|status| status.code());
        assert_eq!(
            code,
            (!whole).then_some(tonic::Code::Unknown),
            "{end} bytes"
        );
        assert!(scan.cut_off().is_none(), "reported once");
    }
}

/// Reads a request from these frames, and leaves it open.
async fn receive(budget: &ReceiveBudget, pieces: &[&[u8]]) -> Result<impl Sized + use<>, Status> {
    let frame = |piece: &&[u8]| Ok::<_, Status>(Frame::data(Bytes::copy_from_slice(piece)));
    let body = StreamBody::new(futures::stream::iter(
        pieces.iter().map(frame).collect::<Vec<_>>(),
    ));
    let bytes = IntCounter::new("bytes", "bytes").unwrap();
    let mut messages = Messages::new(body, usize::MAX, budget.share(), bytes, None);
    for _ in pieces {
        messages.frame().await.unwrap()?;
    }
    Ok(messages)
}

#[tokio::test]
async fn partial_large_messages_hold_budget() {
    let budget = ReceiveBudget::new(1_000);
    let large = message(FREE_BYTES + 2_000);
    let (most, rest) = large.split_at(PREFIX_BYTES + FREE_BYTES + 1_000);
    // Neither a bare prefix nor a complete message uses the budget.
    let _announced = receive(&budget, &[&large[..PREFIX_BYTES]]).await.unwrap();
    let _whole = receive(&budget, &[most, rest]).await.unwrap();
    let stalled = receive(&budget, &[most]).await.unwrap();

    let rejection = receive(&budget, &[most]).await.err().unwrap();
    assert_eq!(rejection.message(), "etcdserver: too many requests");
    let small = message(FREE_BYTES);
    receive(&budget, &[&small[..FREE_BYTES], &small[FREE_BYTES..]])
        .await
        .unwrap();
    drop(stalled);
    receive(&budget, &[most, rest]).await.unwrap();
}

#[tokio::test]
async fn a_body_is_refused_while_others_hold_the_budget() {
    let budget = ReceiveBudget::new(FREE_BYTES);
    let body = |bytes| charged(vec![0; bytes].into(), Arriving::new(&budget));
    let read = |bytes| axum::body::to_bytes(body(bytes), usize::MAX);
    let mut other = budget.share();
    assert!(other.hold(2 * FREE_BYTES));
    read(FREE_BYTES).await.unwrap();
    let refusal = read(FREE_BYTES + 1).await.unwrap_err();
    assert_eq!(refusal.to_string(), "etcdserver: too many requests");
    drop(other);
    read(2 * FREE_BYTES).await.unwrap();
}

#[test]
fn a_stream_holds_the_size_of_its_largest_message() {
    let budget = ReceiveBudget::new(FREE_BYTES);
    let stream = Arriving::new(&budget);
    for bytes in [2 * FREE_BYTES, 2 * FREE_BYTES, 1] {
        assert!(stream.add(bytes));
        stream.end_message();
    }
    assert!(!Arriving::new(&budget).add(FREE_BYTES + 1));
    assert!(stream.add(2 * FREE_BYTES) && !stream.add(1));
    drop(stream);
    assert!(Arriving::new(&budget).add(2 * FREE_BYTES));
}
