use prost::Message as _;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::compare::TargetUnion;
use proto::etcdserverpb::request_op::Request;

use super::*;

fn swap() -> Vec<u8> {
    let put = pb::PutRequest {
        key: "a\n".into(),
        value: "SECRET".into(),
        lease: 255,
        ..Default::default()
    };
    let compare = pb::Compare {
        key: "a".into(),
        range_end: "b".into(),
        target_union: Some(TargetUnion::Value("SECRET".into())),
        ..Default::default()
    };
    let txn = pb::TxnRequest {
        compare: vec![compare],
        success: vec![pb::RequestOp {
            request: Some(Request::RequestPut(put)),
        }],
        failure: Vec::new(),
    };
    txn.encode_to_vec()
}

#[test]
fn a_transaction_shows_keys_and_sizes() {
    let expected = r#"compare:<key:"a" value_size:6 range_end:"b" > success:<request_put:<key:"a\n" value_size:6 lease:ff > >"#;
    assert_eq!(summary("Txn", &swap()), expected);
}

#[test]
fn no_start_of_a_request_shows_a_value() {
    let request = swap();
    for len in 0..request.len() {
        assert!(
            !summary("Txn", &request[..len]).contains('S'),
            "{len} bytes"
        );
    }
}

#[test]
fn the_text_of_a_long_request_is_bounded() {
    let text = summary("Txn", &swap().repeat(1_000));
    assert!(text.ends_with("...") && text.len() < 2 * TEXT_BYTES_MAX);
}
