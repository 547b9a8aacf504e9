//! A client outside the cluster, which inserts rows through the Ingress and remembers the acknowledged ones.

use std::collections::BTreeSet;
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::Duration;

use harness::{wait_for, wait_for_ok};

use super::cluster::Cluster;
use super::say;

const INTERVAL: Duration = Duration::from_millis(250);
/// The outcomes of several hours. The client waits if the queue is full.
const QUEUE: usize = 100_000;
/// A check waits for this many new rows in a row.
const STREAK: u32 = 4;

/// The client stops when this is dropped.
pub(super) struct Orders {
    outcomes: Receiver<Outcome>,
    acknowledged: BTreeSet<u32>,
    failures: u32,
    streak: u32,
}

enum Outcome {
    Acknowledged(u32),
    /// The row may or may not exist. Its ID is not used again.
    Failed,
}

impl Orders {
    pub(super) fn start(cluster: &Cluster) -> Self {
        let (sender, outcomes) = mpsc::sync_channel(QUEUE);
        let gateway = cluster.gateway();
        thread::spawn(move || insert_rows(&gateway, &sender));
        Self {
            outcomes,
            acknowledged: BTreeSet::new(),
            failures: 0,
            streak: 0,
        }
    }

    /// Checks that the database takes new rows, and has all that it ever acknowledged.
    pub(super) fn check(&mut self, cluster: &Cluster) {
        self.receive();
        self.streak = 0;
        let streak = || {
            self.receive();
            self.streak
        };
        wait_for("new rows", streak, |streak| *streak >= STREAK);

        let intact = "select id from orders where body = md5(id::text)";
        let query = || cluster.database.query(cluster.server(), intact);
        let listed = wait_for_ok("the rows", query);
        let stored: BTreeSet<u32> = listed.lines().map(|id| id.parse().unwrap()).collect();
        let lost = &self.acknowledged - &stored;
        assert!(lost.is_empty(), "acknowledged rows are lost: {lost:?}");
        say(&format!(
            "all {} acknowledged rows are stored; {} inserts have failed",
            self.acknowledged.len(),
            self.failures
        ));
    }

    fn receive(&mut self) {
        for outcome in self.outcomes.try_iter() {
            match outcome {
                Outcome::Acknowledged(id) => {
                    self.acknowledged.insert(id);
                    self.streak += 1;
                }
                Outcome::Failed => {
                    self.failures += 1;
                    self.streak = 0;
                }
            }
        }
    }
}

fn insert_rows(gateway: &str, outcomes: &SyncSender<Outcome>) {
    for id in 1..u32::MAX {
        let outcome = match harness::get(gateway, &format!("/cgi-bin/order?{id}")) {
            Ok((200, body)) if body.trim() == "committed" => Outcome::Acknowledged(id),
            other => {
                say(&format!("failed to insert row {id}: {other:?}"));
                Outcome::Failed
            }
        };
        if outcomes.send(outcome).is_err() {
            return;
        }
        thread::sleep(INTERVAL);
    }
}
