//! The rules in the kernel. They are also the record of which pods were isolated before a restart, which needs no disk.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nftables::{Batch, Error};
use reconcile::FailureLog;

use super::ruleset::{Isolation, Ruleset};
use super::{bridge, table};
use crate::blocking;

/// The kernel may have no `bridge` family at all, so its tables are retried less often than the others.
const BRIDGE_RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Why the node cannot enforce policies completely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Gap {
    /// Bridged packets miss the IP tables.
    #[error(
        "NetworkPolicies do not see the traffic between the node's pods, so isolated pods do not start, and running \
         ones are cut off from the node's other pods: run `modprobe br_netfilter`, and leave \
         net.bridge.bridge-nf-call-iptables and -ip6tables at 1, or give up policies with --disable network-policy"
    )]
    BridgeNetfilter,
    /// The kernel has refused the bridge tables.
    #[error(
        "the node cannot check its pods' source addresses, so pods that a NetworkPolicy isolates do not start: use a \
         kernel with nftables' bridge family, or give up policies with --disable network-policy"
    )]
    BridgeFamily,
}

pub(super) struct Kernel {
    /// `None` if the rules are not known.
    applied: Option<Arc<Ruleset>>,
    /// What the last complete rules isolate.
    pub(super) isolation: Isolation,
    /// When the kernel has last refused a bridge table that `applied` needs.
    bridge_failed: Option<Instant>,
    failures: FailureLog,
}

impl Kernel {
    /// Reads what an earlier process has left. It blocks.
    pub(super) fn read() -> Result<Self, Error> {
        let mut isolation = Isolation::default();
        for table in [false, true].map(table::table) {
            isolation
                .ingress
                .extend(nftables::addresses_in(&table, "ingress")?);
            isolation
                .egress
                .extend(nftables::addresses_in(&table, "egress")?);
        }
        Ok(Self {
            applied: None,
            bridge_failed: None,
            isolation,
            failures: FailureLog::default(),
        })
    }

    pub(super) async fn sync(&mut self, desired: Ruleset) -> Result<(), Error> {
        let has_ipv6 = desired.isolates(true);
        let exists = move || -> Result<bool, Error> {
            Ok(nftables::exists(&table::table(false))?
                && (!has_ipv6 || nftables::exists(&table::table(true))?))
        };
        let desired = Arc::new(desired);
        if self.applied.as_ref() == Some(&desired)
            && (desired.is_empty() || blocking(exists).await?)
        {
            self.repair_bridge(desired).await;
            return Ok(());
        }
        self.applied = None;
        self.bridge_failed = None;
        for ipv6 in [false, true] {
            let result = self.apply(&desired, ipv6).await;
            // The kernel may have no IPv6.
            if !ipv6 || has_ipv6 {
                result?;
            }
        }
        self.isolation = desired.isolation();
        self.applied = Some(desired);
        Ok(())
    }

    /// What the applied rules lack. Pods that are on no bridge need neither.
    pub(super) fn gap(&self) -> Option<Gap> {
        let applied = self.applied.as_ref()?;
        let ports = applied.ports.as_ref()?;
        if applied.is_bridge_unfiltered && !ports.isolated.is_empty() {
            return Some(Gap::BridgeNetfilter);
        }
        (self.bridge_failed.is_some() && !ports.senders.is_empty()).then_some(Gap::BridgeFamily)
    }

    /// Established connections pass the policies, so a new pod must not inherit those of its address's former owner.
    pub(super) async fn forget_connections(&self, address: IpAddr) {
        if let Err(error) = blocking(move || nftables::conntrack::delete_of(address)).await {
            self.failures
                .warn("delete the former connections of", address, error);
        }
    }

    /// Restores the bridge tables that are gone or were refused. A failure leaves the IP tables and their counters alone.
    async fn repair_bridge(&mut self, ruleset: Arc<Ruleset>) {
        if self
            .bridge_failed
            .is_some_and(|it| it.elapsed() < BRIDGE_RETRY_INTERVAL)
        {
            return;
        }
        let has_failed = self.bridge_failed.take().is_some();
        for ipv6 in [false, true] {
            let ruleset = ruleset.clone();
            let repaired = blocking(move || {
                if (has_failed && bridge::is_needed(&ruleset, ipv6))
                    || bridge::is_missing(&ruleset, ipv6)
                {
                    return apply_with_bridge(&ruleset, ipv6);
                }
                Ok(())
            });
            if let Err(error) = repaired.await {
                self.on_bridge_failure(&error);
            }
        }
    }

    fn on_bridge_failure(&mut self, error: &Error) {
        self.bridge_failed = Some(Instant::now());
        self.failures.warn(
            "apply NetworkPolicies to the ports of",
            "the pod bridge",
            error,
        );
    }

    /// Without the `bridge` family, the IP table alone drops all broadcast and multicast between pods.
    async fn apply(&mut self, desired: &Arc<Ruleset>, ipv6: bool) -> Result<(), Error> {
        let ruleset = desired.clone();
        let with_bridge = blocking(move || apply_with_bridge(&ruleset, ipv6));
        let Err(error) = with_bridge.await else {
            return Ok(());
        };
        let ruleset = desired.clone();
        blocking(move || nftables::apply(&table::batch(&ruleset, ipv6))).await?;
        if bridge::is_needed(desired, ipv6) {
            self.on_bridge_failure(&error);
        }
        Ok(())
    }
}

fn apply_with_bridge(ruleset: &Ruleset, ipv6: bool) -> Result<(), Error> {
    let mut batch = table::batch(ruleset, ipv6);
    bridge::write(&mut batch, ruleset, ipv6);
    nftables::apply(&batch)
}

/// Removes the rules of an earlier run.
///
/// # Errors
/// If the kernel refuses.
pub fn cleanup() -> Result<(), Error> {
    for ipv6 in [false, true] {
        let table = table::table(ipv6);
        if nftables::exists(&table).unwrap_or(false) {
            let mut batch = Batch::default();
            batch.delete_table(&table);
            nftables::apply(&batch)?;
        }
        // An earlier release removes only the IP table, so this one may exist without it.
        let mut batch = Batch::default();
        bridge::remove(&mut batch, ipv6);
        // The kernel may have no `bridge` family.
        let _ = nftables::apply(&batch);
    }
    Ok(())
}
