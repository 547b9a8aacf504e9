//! The Events and metrics by which an operator finds the moves of floating addresses afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::LazyLock;

use floating::keeper::Report;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use prometheus::{GaugeVec, IntCounterVec};
use reconcile::events::{EventType, Recorder};
use reconcile::metrics;

static HELD: LazyLock<GaugeVec> = LazyLock::new(|| {
    let help = "1 while this machine holds a floating address.";
    metrics::gauge("pintle_floating_address_held", help, &["address"])
});
static TAKEOVERS: LazyLock<IntCounterVec> = LazyLock::new(|| {
    let help = "Times that this machine has taken a floating address.";
    metrics::counter(
        "pintle_floating_address_takeovers_total",
        help,
        &["address"],
    )
});

/// What has been published of one machine's reports.
pub(super) struct Trace {
    events: Recorder,
    machine: String,
    /// The count of each address that has series.
    takeovers: BTreeMap<IpAddr, u64>,
}

impl Trace {
    pub(super) fn new(client: &Client, machine: String) -> Self {
        Self {
            events: Recorder::on_node(client, "floating-addresses", &machine),
            machine,
            takeovers: BTreeMap::new(),
        }
    }

    /// `planned` are the addresses that the machine may hold. `users` are the Services behind one.
    pub(super) fn update(
        &mut self,
        report: &Report,
        planned: BTreeSet<IpAddr>,
        users: impl Fn(IpAddr) -> Vec<ObjectReference>,
    ) {
        self.takeovers
            .keys()
            .copied()
            .filter(|it| !planned.contains(it))
            .for_each(remove_series);
        self.takeovers.retain(|it, _| planned.contains(it));
        for address in planned {
            let label = [address.to_string()];
            HELD.with_label_values(&label)
                .set(report.held.contains(&address).into());
            let count = report.takeovers.get(&address).copied().unwrap_or(0);
            let new = count.saturating_sub(self.takeovers.insert(address, count).unwrap_or(0));
            TAKEOVERS.with_label_values(&label).inc_by(new);
            if new == 0 {
                continue;
            }
            for service in users(address) {
                let message = format!("{} has taken the floating address {address}", self.machine);
                self.events
                    .record_ref(service, EventType::Normal, "AddressTaken", message);
            }
        }
    }
}

impl Drop for Trace {
    fn drop(&mut self) {
        self.takeovers.keys().copied().for_each(remove_series);
    }
}

fn remove_series(address: IpAddr) {
    let label = [address.to_string()];
    // They fail only if there is no such series.
    let _ = HELD.remove_label_values(&label);
    let _ = TAKEOVERS.remove_label_values(&label);
}
