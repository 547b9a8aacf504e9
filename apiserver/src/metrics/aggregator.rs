//! The availability of APIServices, under kube-aggregator's names.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use prometheus::{IntCounterVec, IntGaugeVec};

use crate::metric_table::MetricTable;

#[derive(Debug)]
pub(crate) struct Aggregator {
    unavailable: IntGaugeVec,
    outages: IntCounterVec,
    /// Whether each APIService was available at the last update.
    known: Mutex<BTreeMap<String, bool>>,
}

impl Aggregator {
    #[rustfmt::skip]
    pub(super) fn new(table: &MetricTable) -> Self {
        Self {
            unavailable: table.gauges("aggregator_unavailable_apiservice", &["name"],
                "1 while an APIService is not available."),
            outages: table.counters("aggregator_unavailable_apiservice_total", &["name", "reason"],
                "Times that an APIService has stopped being available."),
            known: Mutex::default(),
        }
    }

    /// Takes the name of every APIService, and the reason if it is unavailable.
    pub(crate) fn update<'a>(&self, all: impl Iterator<Item = (&'a str, Option<&'a str>)>) {
        let mut known = self.known.lock();
        let mut before = std::mem::take(&mut *known);
        for (name, reason) in all {
            self.unavailable
                .with_label_values(&[name])
                .set(reason.is_some().into());
            if let (Some(true), Some(reason)) = (before.remove(name), reason) {
                self.outages.with_label_values(&[name, reason]).inc();
            }
            known.insert(name.to_owned(), reason.is_none());
        }
        for deleted in before.keys() {
            // It fails only if there is no such series.
            let _ = self.unavailable.remove_label_values(&[deleted]);
        }
    }
}
