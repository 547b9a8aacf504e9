use serde_json::json;

use super::record::{Decision, Observed, Terms, decide, give_up};
use super::*;

fn terms(identity: &str) -> Terms<'_> {
    Terms {
        name: "l",
        namespace: "n",
        identity,
        lease_duration: Duration::from_secs(15),
    }
}

fn held() -> Value {
    let Decision::Create(lease) = decide(
        &terms("a"),
        None,
        &Observed::default(),
        Instant::now(),
        "t0",
    ) else {
        panic!("a missing Lease must be created");
    };
    lease
}

#[test]
fn a_missing_lease_is_created() {
    let lease = held();
    assert_eq!(
        lease["spec"],
        json!({"holderIdentity": "a", "leaseDurationSeconds": 15, "acquireTime": "t0",
               "renewTime": "t0", "leaseTransitions": 0})
    );
}

#[test]
fn the_holder_renews() {
    let Decision::Update(lease) = decide(
        &terms("a"),
        Some(held()),
        &Observed::default(),
        Instant::now(),
        "t1",
    ) else {
        panic!("the holder renews");
    };
    assert_eq!(lease["spec"]["renewTime"], "t1");
    assert_eq!(lease["spec"]["acquireTime"], "t0");
    assert_eq!(lease["spec"]["leaseTransitions"], 0);
}

#[test]
fn others_wait_until_no_renewal_was_seen_for_the_duration() {
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let mut observed = Observed::default();
    observed.observe(&held(), start);
    assert_eq!(
        decide(&terms("b"), Some(held()), &observed, at(14), "t"),
        Decision::Wait
    );
    // An unchanged Lease is no renewal.
    observed.observe(&held(), at(14));
    let taken = decide(&terms("b"), Some(held()), &observed, at(15), "t2");
    let Decision::Update(lease) = taken else {
        panic!("an expired lease is taken");
    };
    assert_eq!(lease["spec"]["holderIdentity"], "b");
    assert_eq!(lease["spec"]["leaseTransitions"], 1);
    assert_eq!(lease["spec"]["acquireTime"], "t2");
    let mut renewed = held();
    renewed["spec"]["renewTime"] = json!("t1");
    observed.observe(&renewed, at(14));
    assert_eq!(
        decide(&terms("b"), Some(renewed), &observed, at(20), "t"),
        Decision::Wait
    );
}

#[test]
fn a_released_lease_is_acquired_at_once() {
    let mut lease = held();
    give_up(&mut lease, "t1");
    let mut observed = Observed::default();
    observed.observe(&lease, Instant::now());
    let taken = decide(&terms("b"), Some(lease), &observed, Instant::now(), "t2");
    assert!(matches!(taken, Decision::Update(_)));
}

#[test]
fn times_have_microseconds() {
    let time = micro_now();
    assert_eq!(time.len(), "2026-01-01T00:00:00.000000Z".len(), "{time}");
}

#[tokio::test(start_paused = true)]
async fn a_leader_outlasts_a_silent_request() {
    use crate::mock::{self, Reply};

    mock::warnings();
    let mut requests = 0;
    let client = mock::client(move |_| {
        requests += 1;
        let lease = r#"{"metadata":{},"spec":{"holderIdentity":"me","leaseDurationSeconds":15}}"#;
        match requests {
            // One while acquiring, one while renewing.
            1 | 6 => Reply::Silence,
            _ => Reply::Body(200, lease.to_owned()),
        }
    });
    let (election, stop) = (Election::new("n", "lease", "me"), CancellationToken::new());
    let lead = |_| tokio::time::sleep(Duration::from_secs(60));
    let is_lost =
        tokio::time::timeout(Duration::from_secs(600), election.run(&client, &stop, lead));
    assert_eq!(is_lost.await, Ok(false));
}
