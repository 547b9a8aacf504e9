#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use super::*;

#[tokio::test(start_paused = true)]
async fn a_handover_waits_for_the_addresses_of_the_nodes() {
    let dns = Dns {
        listen: "127.0.0.1:0".parse().unwrap(),
        zone: "cluster.local".to_owned(),
        cluster_ip: "10.96.0.10".parse().unwrap(),
        node: "one".to_owned(),
        resolv_conf: "/dev/null".into(),
    };
    let client = feedsim::empty_cluster();
    let mut source = Source::new(&dns, Some(Vec::new())).unwrap();
    source.admit_nodes();
    let late_nodes = async {
        source.config_maps.synced().await;
        tokio::time::sleep(CONFIG_TIMEOUT / 2).await;
        source.follow_nodes(&client).await;
    };

    tokio::select! {
        () = source.follow_config(&client, &dns.node) => {}
        () = late_nodes => {}
        () = source.configured() => {}
    }

    assert!(source.take(true).nodes.is_some());
}
