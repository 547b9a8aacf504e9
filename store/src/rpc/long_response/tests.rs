use http_body_util::BodyExt as _;
use proto::etcdserverpb::ResponseHeader;
use proto::mvccpb::KeyValue;

use super::*;

fn range_response(pairs: usize, value_bytes: usize) -> RangeResponse {
    let pair = |number| KeyValue {
        key: format!("key {number}").into(),
        value: vec![b'v'; value_bytes].into(),
        create_revision: 2,
        mod_revision: number as i64 + 2,
        version: 1,
        lease: (number as i64 % 3) << 40,
    };
    RangeResponse {
        header: Some(ResponseHeader {
            revision: 7,
            ..ResponseHeader::default()
        }),
        kvs: (0..pairs).map(pair).collect(),
        more: pairs > 2,
        count: pairs as i64,
    }
}

#[tokio::test]
async fn incremental_encoding_matches_plain_encoding() {
    for (pairs, value_bytes) in [(0, 0), (1, 3 * PIECE_BYTES), (5_000, 200), (9, PIECE_BYTES)] {
        let range_response = range_response(pairs, value_bytes);
        let mut response = Response::new(Body::empty());
        response
            .extensions_mut()
            .insert(Long::new(range_response.clone()).unwrap());

        let mut body = unpacked(response).into_body();
        let (mut data, mut frames) = (Vec::new(), 0);
        let trailers = loop {
            match body.frame().await.unwrap().unwrap().into_data() {
                Ok(piece) => data.extend(piece),
                Err(last) => break last.into_trailers().unwrap(),
            }
            frames += 1;
        };

        let message = range_response.encode_to_vec();
        assert_eq!(
            data[..5],
            [&[0], &(message.len() as u32).to_be_bytes()[..]].concat()
        );
        assert!(data[5..] == message, "{pairs} of {value_bytes} bytes");
        assert_eq!(trailers["grpc-status"], "0");
        assert!(body.frame().await.is_none());
        // The header, and the full pieces after it.
        let full = pairs * value_bytes / PIECE_BYTES;
        assert!(frames > full.min(pairs), "{frames} pieces");
    }
}

#[tokio::test]
async fn a_compressed_response_decompresses_to_the_plain_encoding() {
    let range_response = range_response(5_000, 200);
    let mut response = Response::new(Body::empty());
    let gzip = HeaderValue::from_static("gzip");
    response.headers_mut().insert("grpc-encoding", gzip);
    let long = Long::new(range_response.clone()).unwrap();
    response.extensions_mut().insert(long);

    let collected = unpacked(response).into_body().collect().await.unwrap();
    assert_eq!(collected.trailers().unwrap()["grpc-status"], "0");
    let data = collected.to_bytes();
    let (prefix, compressed) = data.split_at(5);
    assert_eq!(prefix[0], 1);
    assert_eq!(prefix[1..], (compressed.len() as u32).to_be_bytes());
    let mut decoder = flate2::write::GzDecoder::new(Vec::new());
    decoder.write_all(compressed).unwrap();
    assert!(decoder.finish().unwrap() == range_response.encode_to_vec());
}

#[test]
fn the_parts_of_a_nested_transaction_match_its_plain_encoding() {
    let range = range_response(3_000, 200);
    let txn = |ops: Vec<Op>| TxnResponse {
        header: range.header,
        succeeded: true,
        responses: ops
            .into_iter()
            .map(|op| proto::etcdserverpb::ResponseOp { response: Some(op) })
            .collect(),
    };
    let delete = DeleteRangeResponse {
        header: range.header,
        deleted: 3_000,
        prev_kvs: range.kvs.clone(),
    };
    let inner = txn(vec![
        Op::ResponseRange(RangeResponse::default()),
        Op::ResponseDeleteRange(delete),
    ]);
    let outer = txn(vec![
        Op::ResponsePut(Default::default()),
        Op::ResponseTxn(inner),
        Op::ResponseRange(range.clone()),
    ]);
    let mut parts = Vec::new();
    outer.clone().split(&mut parts);
    assert!(
        parts
            .into_iter()
            .flatten()
            .flatten()
            .eq(outer.encode_to_vec())
    );
}
