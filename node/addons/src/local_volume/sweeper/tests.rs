use super::*;

#[tokio::test(start_paused = true)]
async fn a_slow_api_server_is_heard_except_just_after_an_outage() {
    let outage = Outage::default();
    let is_heard = async |delay| outage.limit(tokio::time::sleep(delay)).await.is_some();
    let slow = OUTAGE_TIMEOUT * 2;
    assert!(is_heard(slow).await);

    assert!(!is_heard(API_TIMEOUT * 2).await);
    let end = Instant::now() + OUTAGE_ASSUMED_FOR;
    while Instant::now() < end {
        assert!(!is_heard(slow).await);
    }
    assert!(is_heard(slow).await);

    // Any response ends an outage.
    assert!(!is_heard(API_TIMEOUT * 2).await);
    assert!(is_heard(Duration::ZERO).await);
    assert!(is_heard(slow).await);
}
