//! The watch of all Nodes, for loops whose every pass takes time in proportion to their number.
//!
//! Nodes report their status regularly, so a pass for each event would cost the square of that number.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client};
use reconcile::informer::{self, Change, Store};

const PAUSE_PER_NODE: Duration = Duration::from_millis(1);

/// The pause after a pass over this many nodes, in which changes gather. It keeps the loop's share of the CPU constant
/// while thousands of nodes join.
#[must_use]
pub fn pause_for_nodes(count: usize) -> Duration {
    PAUSE_PER_NODE * u32::try_from(count).unwrap_or(u32::MAX)
}

/// Fills `store` for as long as it is polled, and calls `notify` when what `extract` takes from a Node has changed.
pub(crate) async fn follow<T: PartialEq>(
    client: Client,
    store: Store<T>,
    extract: fn(Node) -> T,
    notify: impl Fn(),
) {
    let mut known = HashMap::new();
    let on_change = |change| {
        if is_news(&mut known, change) {
            notify();
        }
    };
    informer::follow_without_managed_fields(
        Api::all(client),
        informer::config(),
        store,
        extract,
        on_change,
    )
    .await;
}

fn is_news<T: PartialEq>(known: &mut HashMap<String, Arc<T>>, change: Change<T>) -> bool {
    match change {
        Change::Applied(key, node) => known.insert(key.name, node.clone()) != Some(node),
        Change::Deleted(key, _) => known.remove(&key.name).is_some(),
        Change::Synced => true,
    }
}

#[cfg(test)]
mod tests;
