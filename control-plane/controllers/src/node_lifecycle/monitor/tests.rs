use parking_lot::Mutex;
use serde_json::{Value, json};

use super::*;
use crate::mock;

const HOUR: Duration = Duration::from_secs(3600);

fn lease(renewal: &str) -> Value {
    lease_of(renewal, 40)
}

fn lease_of(renewal: &str, seconds: u32) -> Value {
    let time = format!("2020-01-01T00:00:{renewal}.000000Z");
    mock::list(
        &json!({"metadata": {"namespace": LEASES, "name": "n"}, "spec": {"renewTime": time, "leaseDurationSeconds": seconds}}),
    )
}

/// The writes of a new monitor about an old node, whose cached Lease has stayed at renewal `01` for an hour. `live` are the
/// responses to its reads of the Lease, one for each check.
async fn writes(live: Vec<Option<Value>>, was_stalled: bool) -> Vec<String> {
    writes_after(HOUR, 40, live, was_stalled).await
}

async fn writes_after(
    silence: Duration,
    lease_seconds: u32,
    live: Vec<Option<Value>>,
    was_stalled: bool,
) -> Vec<String> {
    let node = json!({"metadata": {"name": "n", "creationTimestamp": "2020-01-01T00:00:00Z"},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    let checks = live.len();
    let live = Mutex::new(live.into_iter());
    let written = Arc::new(Mutex::new(Vec::new()));
    let log = written.clone();
    let client = mock::client(move |request| {
        std::future::ready(match request.as_str() {
            "GET /api/v1/nodes" => Some(mock::list(&node)),
            "GET /apis/coordination.k8s.io/v1/leases" => Some(lease_of("01", lease_seconds)),
            read if read.starts_with("GET") => live.lock().next().unwrap(),
            _ => {
                log.lock().push(request);
                None
            }
        })
    });
    let informers = SharedInformers::default();
    let _subscriptions = [
        informers.nodes.keep(&client),
        informers.leases.keep(&client),
    ];
    tokio::join!(informers.nodes.synced(), informers.leases.synced());
    let events = Recorder::new(&client, "test");
    let settings = Settings {
        period: HOUR / 4,
        grace: HOUR / 2,
        ..Settings::default()
    };
    let mut monitor = Monitor::new(client, events, &informers, settings);
    monitor.check_nodes().await;
    let long_ago = Timestamp::now() - silence;
    monitor.known.get_mut("n").unwrap().restart_grace(long_ago);
    if was_stalled {
        monitor.checked = Some(long_ago);
    }
    for _ in 0..checks {
        monitor.check_nodes().await;
    }
    // The paused clock advances once all Events are written.
    tokio::time::sleep(Duration::from_secs(1)).await;
    written.lock().clone()
}

#[tokio::test(start_paused = true)]
async fn a_silent_node_is_marked() {
    assert_eq!(
        writes(vec![Some(lease("01"))], false).await,
        ["PUT /api/v1/nodes/n/status"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_lagging_informer_causes_no_write() {
    assert_eq!(writes(vec![Some(lease("02")); 2], false).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_the_server_does_not_count() {
    assert_eq!(writes(vec![None, Some(lease("01"))], false).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_stall_of_the_monitor_does_not_count() {
    assert_eq!(writes(vec![Some(lease("01"))], true).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn only_the_lease_of_a_large_cluster_adds_ten_seconds() {
    for (overdue, lease_seconds, marked) in [(1, 40, 1), (1, 80, 0), (11, 80, 1), (1, 3600, 1)] {
        let silence = HOUR / 2 + Duration::from_secs(overdue);
        let live = vec![Some(lease("01"))];
        let written = writes_after(silence, lease_seconds, live, false).await;
        assert_eq!(written.len(), marked, "{overdue} {lease_seconds}");
    }
}
