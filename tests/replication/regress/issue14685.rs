//! #14685: a member killed during defragmentation reapplied entries after the restart, because the applied index was
//! behind the data.

use std::time::Duration;

use proto::etcdserverpb::DefragmentRequest;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;

use super::writers::{Writers, check_log};
use super::{random_sleep, server};
use crate::{SERIAL, load};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn issue_14685_a_kill_during_defragmentation_repeats_nothing() {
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
        let mut maintenance = MaintenanceClient::new(channel.clone());
        let defragment = async move { maintenance.defragment(DefragmentRequest {}).await };
        let defragment = tokio::spawn(defragment);
        random_sleep(Duration::from_millis(15)).await;
        server.kill();
        // It either finished or was interrupted by the kill.
        drop(defragment.await.unwrap());
        let killed = writers.end().await;
        server.restart().unwrap();
        writes.extend(killed);
        check_log(&channel, &writes).await;
    }
}
