//! The distributor's watch of all policies, which can tell when it has caught up with the store.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use futures::future::BoxFuture;
use k8s_openapi::api::networking::v1::{NetworkPolicy, NetworkPolicySpec};
use kube::core::ObjectMeta;
use kube::{Api, Client};
use reconcile::FailureLog;
use reconcile::informer::{self, Key};
use reconcile::list_watch::{self, Event, ManagedFields};
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use crate::network_policy::model::Policy;

/// After this time the newest version is read again, since a restore may have lowered it.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Reads the highest resource version of the stored policies, or 0.
pub(super) type NewestVersion = dyn Fn() -> BoxFuture<'static, anyhow::Result<i64>> + Send + Sync;
/// `None` for a deleted policy.
pub(super) type PolicyChanges = HashMap<Key, Option<Arc<Policy>>>;

#[derive(Default)]
pub(super) struct PolicyWatch(watch::Sender<Watched>);

#[derive(Default)]
struct Watched {
    /// The resource version that the watch has reached; `None` during a list.
    version: Option<i64>,
    keys: HashSet<Key>,
    /// The known policies that a list in progress has not reported yet.
    unlisted: HashSet<Key>,
    changes: PolicyChanges,
}

impl PolicyWatch {
    /// Runs for as long as it is polled.
    pub(super) async fn run(&self, client: &Client, changed: &Notify) {
        let handle = |event| {
            self.apply(event);
            changed.notify_one();
        };
        list_watch::run_with(
            Api::all(client.clone()),
            informer::config(),
            ManagedFields::Drop,
            handle,
        )
        .await;
    }

    pub(super) fn apply(&self, event: Event<NetworkPolicy>) {
        self.0.send_modify(|watched| match event {
            Event::ListStarted => {
                watched.version = None;
                watched.unlisted = watched.keys.clone();
            }
            Event::ListDone(version) => {
                for key in std::mem::take(&mut watched.unlisted) {
                    watched.remove(key);
                }
                watched.version = Some(version.parse().unwrap_or_default());
            }
            Event::Applied(policy) => watched.insert(policy),
            Event::Undecodable(metadata) => watched.insert(isolating_all(metadata)),
            Event::Deleted(metadata) => {
                watched.advance(&metadata);
                watched.remove(Key::of(&metadata));
            }
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.borrow().keys.is_empty()
    }

    pub(super) fn take_changes(&self) -> PolicyChanges {
        let mut changes = PolicyChanges::new();
        self.0
            .send_modify(|it| changes = std::mem::take(&mut it.changes));
        changes
    }

    /// Waits until the watch has every policy that was written before this call.
    pub(super) async fn catch_up(&self, newest: &NewestVersion) {
        let mut failures = None;
        while let Err(error) = self.try_catch_up(newest).await {
            failures.get_or_insert_with(FailureLog::default).transient(
                "catch up with",
                "NetworkPolicies",
                error,
            );
            sleep(RETRY_INTERVAL).await;
        }
    }

    async fn try_catch_up(&self, newest: &NewestVersion) -> anyhow::Result<()> {
        let target = newest().await?;
        let mut watched = self.0.subscribe();
        timeout(
            CATCH_UP_TIMEOUT,
            watched.wait_for(|it| it.version >= Some(target)),
        )
        .await
        .with_context(|| format!("the watch has not reached resource version {target}"))??;
        Ok(())
    }
}

impl Watched {
    fn insert(&mut self, policy: NetworkPolicy) {
        self.advance(&policy.metadata);
        let key = Key::of(&policy.metadata);
        self.unlisted.remove(&key);
        self.keys.insert(key.clone());
        self.changes.insert(key, Some(Arc::new(Policy::of(policy))));
    }

    fn remove(&mut self, key: Key) {
        self.keys.remove(&key);
        self.changes.insert(key, None);
    }

    fn advance(&mut self, metadata: &ObjectMeta) {
        if self.version.is_some() {
            let reached = metadata
                .resource_version
                .as_ref()
                .and_then(|it| it.parse().ok());
            self.version = self.version.max(reached);
        }
    }
}

/// Stands in for a policy that cannot be decoded, and so may select any pod of its namespace.
fn isolating_all(metadata: ObjectMeta) -> NetworkPolicy {
    let spec = NetworkPolicySpec {
        policy_types: Some(vec!["Ingress".to_owned(), "Egress".to_owned()]),
        ..NetworkPolicySpec::default()
    };
    NetworkPolicy {
        metadata,
        spec: Some(spec),
    }
}
