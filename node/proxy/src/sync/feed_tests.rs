use std::sync::Arc;

use super::rules_by_service;
use crate::rules::Settings;
use crate::source::Source;

#[test]
fn the_rules_from_the_feed_equal_those_from_watches() {
    let node = feedsim::NODES[0];
    feedsim::compare(|client| {
        let source = Arc::new(Source::default());
        let following = source.clone();
        tokio::spawn(async move { following.follow(&client, node, true).await });
        move || {
            let mut settings = Settings::default();
            node.clone_into(&mut settings.topology.node);
            settings.topology.zone = source.zone();
            let inputs = source.all();
            let rules = [false, true]
                .map(|ipv6| rules_by_service(&inputs, &settings, ipv6).collect::<Vec<_>>());
            // The guard of external addresses decides on the inputs and the machines.
            (rules, inputs, source.machines(node))
        }
    });
}
