use super::{Refused, is_named_by, look_up};

#[test]
fn every_spelling_of_loopback_is_recognized() {
    let is_loopback = |host: &str| is_named_by(&format!("http://{host}:5000").parse().unwrap());
    for host in [
        "127.8.0.1",
        "2130706433",
        "0.0.0.0",
        "[::]",
        "[::1]",
        "[::ffff:127.0.0.1]",
        "LOCALHOST.",
        "images.localhost",
    ] {
        assert!(is_loopback(host), "{host}");
    }
    for host in ["192.0.2.1", "[2001:db8::1]", "localhost.example"] {
        assert!(!is_loopback(host), "{host}");
    }
}

/// Addresses stand in for names, so that no DNS server is asked.
#[tokio::test]
async fn an_answer_on_loopback_is_refused() {
    let refused = look_up("127.0.0.1".to_owned()).await;
    assert!(refused.is_err_and(|error| error.is::<Refused>()));
    assert_eq!(look_up("192.0.2.1".to_owned()).await.unwrap().count(), 1);
}
