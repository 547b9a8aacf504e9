//! Watchers that are so many that they share frames and are paced.

use serde_json::json;

use crate::support::{ApiServer, Watch};

const MAPS: &str = "/api/v1/namespaces/kube-public/configmaps";

mod long {
    use super::*;

    #[tokio::test]
    async fn each_of_many_watchers_gets_every_event_with_the_type_for_its_selector() {
        let server = ApiServer::start(&[]).await;
        let client = &server.client;
        let mut watches = Vec::new();
        for _ in 0..60 {
            for (query, types) in [
                ("labelSelector=on", "ADDED MODIFIED MODIFIED MODIFIED"),
                ("labelSelector=on=yes", "ADDED MODIFIED DELETED"),
            ] {
                watches.push((Watch::after_list(client, MAPS, query).await, types));
            }
        }
        let map = |on: &str, bytes: usize| json!({"metadata": {"name": "a", "labels": {"on": on}}, "data": {"a": "b".repeat(bytes)}});
        client.post(MAPS, &map("no", 1)).await.ok();
        for update in [map("yes", 70_000), map("yes", 2), map("no", 2)] {
            client.put(&format!("{MAPS}/a"), &update).await.ok();
        }
        for (mut watch, types) in watches {
            for expected in types.split(' ') {
                assert_eq!(
                    watch.next().await.unwrap(),
                    format!("{expected} ConfigMap a")
                );
            }
        }
    }
}
