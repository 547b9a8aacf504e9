//! #14370: a single-member cluster acknowledged writes that a kill could lose, because it did not wait for its own WAL.

use std::time::Duration;

use super::writers::{Writers, check_log};
use super::{random_sleep, server};
use crate::{SERIAL, load};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn issue_14370_one_member_loses_no_acknowledged_write() {
    let _serial = SERIAL.lock().await;
    let mut server = server(&[]);
    let channel = load::connection(&server.client_url());
    let mut writes = Vec::new();
    for round in 0..4 {
        let writers = Writers::start(
            &format!("round{round}"),
            std::slice::from_ref(&channel),
            8,
            0,
        );
        writers.more(100).await;
        random_sleep(Duration::from_millis(50)).await;
        server.kill();
        // Stop the writers before the restart.
        let killed = writers.end().await;
        server.restart().unwrap();
        writes.extend(killed);
        check_log(&channel, &writes).await;
    }
}
