//! Hostile clients: others are still served, and the server neither exits nor grows without bound.

use std::io;
use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::{Cluster, Options};
use crate::wire::{Client, Wire};

mod bombs;
mod frames;
mod lists;
mod slow;
mod watches;

/// The allowed RSS growth per test.
const GROWTH_MAX: u64 = 192 * 1024 * 1024;

/// A cluster with a namespace.
struct Fixture {
    cluster: Cluster,
    admin: Client,
    before: u64,
}

const MAPS: &str = "/api/v1/namespaces/work/configmaps";

impl Fixture {
    fn new() -> Self {
        Self::within("90s")
    }

    /// Starts a cluster with another request timeout.
    fn within(longest: &str) -> Self {
        let cluster = Cluster::start_with(&Options {
            flags: vec![format!("--request-timeout={longest}")],
            ..Options::default()
        });
        let admin = cluster.admin();
        admin.make("/api/v1/namespaces", &json!({"metadata": {"name": "work"}}));
        let fixture = Self {
            before: cluster.memory(),
            cluster,
            admin,
        };
        fixture.serves("before");
        fixture
    }

    /// Checks that another client is served.
    fn serves(&self, name: &str) {
        let object = json!({"metadata": {"name": name}, "data": {"a": "b"}});
        self.admin.make(MAPS, &object);
        let found = self.admin.get(&format!("{MAPS}/{name}"));
        assert_eq!(found.value()["data"]["a"], "b", "{}", found.text());
    }

    /// Checks that the server still works and its memory growth is within the limit.
    fn finish(mut self, what: &str) {
        self.serves("after");
        let now = self.cluster.memory();
        let mib = |bytes: u64| bytes / (1024 * 1024);
        println!(
            "{what}: resident {} MiB before, {} MiB after",
            mib(self.before),
            mib(now)
        );
        assert!(now < self.before + GROWTH_MAX, "{what}: {} MiB", mib(now));
        let log = self.cluster.log();
        assert!(!log.contains("panicked"), "{log}");
        assert!(self.cluster.api.is_running());
    }
}

/// Whether the server closes the connection within `limit`.
fn is_closed(wire: &mut Wire, limit: Duration) -> bool {
    wire.wait_for(limit);
    match wire.head() {
        Ok(_) => is_closed(wire, limit),
        Err(error) => !matches!(
            error.kind(),
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut
        ),
    }
}
