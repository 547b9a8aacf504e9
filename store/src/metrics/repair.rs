//! Metrics of the scrub and of self-repair, which etcd does not have.

use prometheus::{IntCounter, IntGauge};

use super::Error;
use super::register::Register;

pub(crate) struct Repair {
    pub(crate) damaged: IntGauge,
    pub(crate) repairs: IntCounter,
    pub(crate) scrubs: IntCounter,
}

impl Repair {
    pub(super) fn new(r: &mut Register) -> Result<Self, Error> {
        Ok(Self {
            damaged: r.gauge(
                "pintle_store_damaged",
                "1 while this member has damaged data that is not repaired, otherwise 0.",
            )?,
            repairs: r.counter(
                "pintle_store_repairs_total",
                "Repairs of this member's checkpoint or WAL.",
            )?,
            scrubs: r.counter(
                "pintle_store_scrubs_total",
                "Scrubs that have verified the whole checkpoint.",
            )?,
        })
    }
}
