use super::*;

fn range(namespace: &str, key: &str, end: &[u8]) -> (Bytes, Bytes) {
    let mut key = Bytes::copy_from_slice(key.as_bytes());
    let mut end = Bytes::copy_from_slice(end);
    Namespace::new(namespace).range(&mut key, &mut end);
    (key, end)
}

#[test]
fn ranges_stay_within_the_namespace() {
    assert_eq!(range("p/", "a", b""), ("p/a".into(), "".into()));
    assert_eq!(range("p/", "a", b"c"), ("p/a".into(), "p/c".into()));
    assert_eq!(range("p/", "a", b"\0"), ("p/a".into(), "p0".into()));
    assert_eq!(range("", "a", b"\0"), ("a".into(), ALL.into()));
}

#[test]
fn a_prefix_of_maximal_bytes_has_an_open_end() {
    assert_eq!(prefix_end(b"\xff\xff"), ALL);
    assert_eq!(prefix_end(b"a\xff"), Bytes::from_static(b"b"));
}

#[test]
fn nested_transactions_are_prefixed_and_their_responses_stripped() {
    let namespace = Namespace::new("n");
    let put = pb::PutRequest {
        key: "k".into(),
        ..Default::default()
    };
    let inner = pb::TxnRequest {
        success: vec![pb::RequestOp {
            request: Some(pb::request_op::Request::RequestPut(put)),
        }],
        ..Default::default()
    };
    let mut outer = pb::TxnRequest {
        failure: vec![pb::RequestOp {
            request: Some(pb::request_op::Request::RequestTxn(inner)),
        }],
        ..Default::default()
    };
    namespace.txn(&mut outer).expect("it has keys");
    assert!(format!("{outer:?}").contains("b\"nk\""), "{outer:?}");
    let empty = pb::RangeRequest::default();
    let rejected = namespace.read(&mut empty.clone()).expect_err("no key");
    assert_eq!(rejected.message(), "etcdserver: key is not provided");
    assert!(Namespace::default().read(&mut empty.clone()).is_ok());
}
