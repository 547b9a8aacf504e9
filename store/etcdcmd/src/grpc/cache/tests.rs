use super::*;

fn read(key: &'static str, end: &'static [u8], revision: i64) -> pb::RangeRequest {
    pb::RangeRequest {
        key: key.into(),
        range_end: Bytes::from_static(end),
        revision,
        ..Default::default()
    }
}

fn kept(cache: &mut Cache, request: &pb::RangeRequest) -> bool {
    cache.get(request).expect("not compacted").is_some()
}

#[test]
fn a_write_invalidates_overlapping_ranges() {
    let mut cache = Cache::default();
    let requests = [
        read("a", b"", 0),
        read("a", b"c", 0),
        read("b", b"\0", 0),
        read("a", b"", 3),
    ];
    for request in &requests {
        cache.add(request, &pb::RangeResponse::default());
    }
    cache.invalidate(b"a", b"");
    let left: Vec<bool> = requests.iter().map(|r| kept(&mut cache, r)).collect();
    assert_eq!(left, [false, false, true, true]);
    cache.invalidate(b"x", b"z");
    assert!(!kept(&mut cache, &requests[2]));
}

#[test]
fn a_linearizable_response_serves_a_serializable_read() {
    let mut cache = Cache::default();
    cache.add(&read("a", b"", 0), &pb::RangeResponse::default());
    let mut request = read("a", b"", 0);
    request.serializable = true;
    assert!(kept(&mut cache, &request));
    request.limit = 1;
    assert!(!kept(&mut cache, &request));
}

#[test]
fn compacted_revisions_are_not_served() {
    let mut cache = Cache::default();
    cache.add(&read("a", b"", 5), &pb::RangeResponse::default());
    cache.compact(9);
    let rejected = cache.get(&read("a", b"", 5)).expect_err("compacted");
    assert_eq!(
        rejected.message(),
        "etcdserver: mvcc: required revision has been compacted"
    );
}

#[test]
fn large_responses_displace_older_ones() {
    let pair = proto::mvccpb::KeyValue {
        value: vec![0; MAX_BYTES / 4].into(),
        ..Default::default()
    };
    let reply = pb::RangeResponse {
        kvs: vec![pair],
        ..Default::default()
    };
    let mut cache = Cache::default();
    for key in ["a", "b", "c", "d", "d"] {
        cache.add(&read(key, b"", 0), &reply);
    }
    assert_eq!(cache.len(), 3);
    assert!(!kept(&mut cache, &read("a", b"", 0)));
    cache.invalidate(b"a", &[0]);
    assert_eq!(cache.bytes, 0);
}
