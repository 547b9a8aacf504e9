use std::future::{pending, ready};

use tokio::time::{sleep, timeout};

use super::*;

#[tokio::test(start_paused = true)]
async fn a_request_is_answered_before_its_node_gives_up() {
    let room = WaitingRoom::default();
    for (verb, seconds) in [("update", 10), ("watch", 30)] {
        let answer = timeout(Duration::from_secs(seconds), room.wait(verb, pending())).await;
        assert!(answer.unwrap().is_none(), "{verb}");
    }
    assert!(room.wait("watch", sleep(2 * MAX_WAIT)).await.is_some());
}

#[tokio::test(start_paused = true)]
async fn requests_go_on_a_few_at_a_time() {
    let room = WaitingRoom::default();
    let mut turns = Vec::new();
    for _ in 0..TURNS {
        turns.push(room.wait("watch", ready(())).await.unwrap());
    }
    assert!(room.wait("watch", ready(())).await.is_none());
    drop(turns.pop());
    assert!(room.wait("watch", ready(())).await.is_some());
}
