//! The nftables sync loop: turns changed Services into rules with [`rules`](crate::rules), and applies one transaction
//! per IP family and change.
//!
//! The kernel's state is inferred from the transactions that it has acknowledged. If it rejects one, or another program
//! has deleted a table, a full resync rewrites the table in place, also in one transaction.

#[cfg(test)]
mod feed_tests;

use std::collections::BTreeMap;
use std::time::Duration;

use nftables::Batch;
use reconcile::informer::Key;
use tokio::time::Instant;

use crate::guard::Guard;
use crate::health::Health;
use crate::netlink::blocking;
use crate::rules::{ServiceRules, Settings, service_rules};
use crate::source::{ServiceInputs, Source};
use crate::table::State;
use crate::{flows, metrics, node_ports};

/// The delay before empty chains are deleted; see [`State::sweep`].
const SWEEP_DELAY: Duration = Duration::from_secs(5);
/// The delay before a rejected transaction is retried.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// How often the tables' existence is checked, since `nft flush ruleset` removes them.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Keeps the tables in sync for as long as it is polled.
pub(crate) async fn keep(
    source: &Source,
    configured: &Settings,
    health: &Health,
    mut guard: Option<Guard>,
) {
    source.synced().await;
    let mut settings = configured.clone();
    let mut states = vec![
        State::new(false, settings.clone()),
        State::new(true, settings.clone()),
    ];
    let failures = reconcile::FailureLog::default();
    let mut first = true;
    let mut is_full_sync = true;
    let mut is_due = false;
    let mut next = Instant::now() + CHECK_INTERVAL;
    loop {
        let current = for_own_node(configured, source);
        is_full_sync |= current != settings;
        settings = current;
        let triggers = source.take_triggers();
        let mut inputs = if is_full_sync {
            source.all()
        } else {
            source.take()
        };
        if let Some(guard) = &mut guard {
            guard
                .restrict(
                    source,
                    &mut inputs,
                    is_full_sync,
                    std::mem::take(&mut is_due),
                )
                .await;
        }
        health.update(&inputs, &settings.topology, is_full_sync);
        let mut has_failed = false;
        let mut taken = Vec::new();
        for mut state in states {
            let started = Instant::now();
            let done = write(&mut state, &inputs, &settings, is_full_sync).await;
            if let Err(error) = &done {
                if first && state.is_ipv6() {
                    tracing::info!(%error, "failed to program IPv6 rules, continuing with IPv4 only");
                    continue;
                }
                let family = if state.is_ipv6() { "IPv6" } else { "IPv4" };
                failures.warn("sync the nftables rules of Services", family, error);
                has_failed = true;
            }
            if is_full_sync || !inputs.is_empty() {
                metrics::synced(state.is_ipv6(), is_full_sync, started, done.is_ok());
            }
            taken.push(state);
        }
        states = taken;
        if !has_failed {
            metrics::programmed(&triggers);
        }
        if std::mem::take(&mut first) {
            crate::host::extend_close_wait();
        }
        is_full_sync = has_failed;
        health.written(!has_failed);
        let delay = if has_failed {
            RETRY_INTERVAL
        } else if states.iter().any(State::has_retired) {
            SWEEP_DELAY
        } else {
            CHECK_INTERVAL
        };
        next = next.min(Instant::now() + delay);
        tokio::select! {
            () = source.changed.notified() => {}
            () = tokio::time::sleep_until(next) => {
                next = Instant::now() + CHECK_INTERVAL;
                is_due = true;
                for state in &mut states {
                    is_full_sync |= !sweep_and_check(state).await;
                }
            }
        }
    }
}

/// Completes the settings with the zone and the addresses of this Node.
fn for_own_node(configured: &Settings, source: &Source) -> Settings {
    let mut settings = configured.clone();
    settings.topology.zone = source.zone();
    settings.node_ports_at = node_ports::resolve(&configured.node_ports_at, &source.node_ips());
    settings
}

/// Writes changed Services to one table, or rewrites the table in a full sync.
async fn write(
    state: &mut State,
    inputs: &BTreeMap<Key, ServiceInputs>,
    settings: &Settings,
    is_full_sync: bool,
) -> Result<(), nftables::Error> {
    let ipv6 = state.is_ipv6();
    let rules_by_service = rules_by_service(inputs, settings, ipv6);
    let before;
    let batch = if is_full_sync {
        before = Some(state.datagrams());
        state.reset(settings.clone(), rules_by_service)
    } else {
        let changed = rules_by_service.collect();
        before = state.changes_datagrams(&changed).then(|| state.datagrams());
        state.change(changed)
    };
    apply(batch).await?;
    if let Some(before) = before {
        let datagrams = flows::with_removed(state.datagrams(), before);
        blocking(move || flows::forget(&datagrams, ipv6)).await;
    }
    Ok(())
}

/// It is lazy, so that a full sync holds the rules of one Service at a time.
fn rules_by_service(
    inputs: &BTreeMap<Key, ServiceInputs>,
    settings: &Settings,
    ipv6: bool,
) -> impl Iterator<Item = (String, ServiceRules)> {
    let one = move |(key, (service, slices)): (&Key, &ServiceInputs)| {
        let name = format!("{}/{}", key.namespace, key.name);
        let slices = slices.iter().map(std::convert::AsRef::as_ref);
        let service_rules = service
            .as_ref()
            .map_or_else(ServiceRules::default, |service| {
                service_rules(&name, service, slices, settings, ipv6)
            });
        (name, service_rules)
    };
    inputs.iter().map(one)
}

/// Deletes empty chains, and returns whether the table still exists.
async fn sweep_and_check(state: &mut State) -> bool {
    let table = state.table().clone();
    let there = blocking(move || nftables::exists(&table)).await;
    if !there.is_ok_and(|there| there) {
        return false;
    }
    match apply(state.sweep()).await {
        Ok(()) => true,
        Err(error) => {
            // An old kernel may need longer; the full sync removes them.
            tracing::debug!(%error, "failed to delete empty chains");
            false
        }
    }
}

async fn apply(batch: Batch) -> Result<(), nftables::Error> {
    blocking(move || nftables::apply(&batch)).await
}
