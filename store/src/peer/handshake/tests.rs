//! Tests of handshake validation.

use std::time::Duration;

use super::*;

fn settings() -> Settings {
    Settings {
        cluster_id: 0xc1,
        member_id: 2,
        dial_timeout: Duration::from_secs(1),
        read_timeout: Duration::from_secs(5),
        write_timeout: Duration::from_secs(5),
        dialer: crate::peer::Dialer::default(),
    }
}

/// The handshake of member 1 to member 2.
fn handshake() -> Handshake {
    let caller = Settings {
        member_id: 1,
        ..settings()
    };
    let urls = vec!["http://a:1".to_owned(), "http://b:2".to_owned()];
    Handshake::new(&caller, urls, 2, Kind::Append)
}

#[test]
fn the_handshake_round_trips() {
    let mut headers = HeaderMap::new();
    handshake().write(&mut headers);
    assert_eq!(headers["x-etcd-cluster-id"], "c1");
    assert_eq!(headers["x-peerurls"], "http://a:1,http://b:2");
    assert_eq!(Handshake::read(&headers), Ok(handshake()));
    headers.insert(FROM, HeaderValue::from_static("xyz"));
    assert_eq!(Handshake::read(&headers), Err(Rejection::InvalidFrom));
    headers.remove(FROM);
    assert_eq!(Handshake::read(&headers), Err(Rejection::InvalidFrom));
}

#[test]
fn invalid_callers_are_rejected_in_etcds_order() {
    let own = settings();
    assert_eq!(handshake().check(&own, false), Ok(()));
    assert_eq!(handshake().check(&own, true), Err(Rejection::Removed));
    let mut other = handshake();
    other.to = 3;
    assert_eq!(other.check(&own, false), Err(Rejection::ToMismatch));
    other.cluster_id = 0xc2;
    assert_eq!(other.check(&own, true), Err(Rejection::ClusterIdMismatch));
    other.version = "2.3.8".into();
    assert_eq!(other.check(&own, true), Err(Rejection::IncompatibleVersion));
    let mut newer = handshake();
    newer.min_cluster = "3.8.0".into();
    assert_eq!(
        newer.check(&own, false),
        Err(Rejection::IncompatibleVersion)
    );
    for from in [0, 2] {
        let mut odd = handshake();
        odd.from = from;
        assert_eq!(odd.check(&own, false), Err(Rejection::InvalidFrom));
    }
}

#[test]
fn a_rejection_is_parsed_from_its_status() {
    for rejection in Rejection::ALL {
        let status = rejection.status(&settings());
        assert_eq!(Rejection::of(&status), Some((rejection, "c1".to_owned())));
    }
    let other = Status::failed_precondition("something else");
    assert_eq!(Rejection::of(&other), None);
}
