//! The endpoints whose machine seems dead. The API takes most of a minute to withdraw them, and without a quorum it
//! never does.
//!
//! A suspect is probed at once, so a wrong suspicion lasts one round trip.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until, timeout_at};

const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// A suspect is forgotten after so many probes during which no request has considered it.
const MAX_UNNEEDED_PROBES: u32 = 60;

#[derive(Default)]
pub(in crate::proxy) struct Suspects(Mutex<BTreeMap<SocketAddr, Suspect>>);

/// Why an endpoint is suspected, the weaker reason first.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Symptom {
    /// It may only be far away or have a full backlog, and then its open connections work.
    #[default]
    SlowConnect,
    LostData,
}

#[derive(Default)]
struct Suspect {
    symptom: Symptom,
    /// The probes since a request has last considered it.
    unneeded_probes: u32,
}

impl Suspects {
    pub(in crate::proxy) fn contains(&self, address: SocketAddr) -> bool {
        let mut suspects = self.0.lock();
        let Some(suspect) = suspects.get_mut(&address) else {
            return false;
        };
        suspect.unneeded_probes = 0;
        true
    }

    /// Whether the open connections to an endpoint seem dead too.
    pub(in crate::proxy) fn has_lost_data(&self, address: SocketAddr) -> bool {
        let suspects = self.0.lock();
        suspects
            .get(&address)
            .is_some_and(|it| it.symptom == Symptom::LostData)
    }

    /// Suspects an endpoint until it answers a probe.
    pub(super) fn add(self: &Arc<Self>, address: SocketAddr, symptom: Symptom) {
        let mut suspects = self.0.lock();
        let is_new = !suspects.contains_key(&address);
        let suspect = suspects.entry(address).or_default();
        suspect.symptom = suspect.symptom.max(symptom);
        suspect.unneeded_probes = 0;
        if is_new {
            tracing::debug!(%address, "avoiding an endpoint that does not answer");
            tokio::spawn(self.clone().probe(address));
        }
    }

    async fn probe(self: Arc<Self>, address: SocketAddr) {
        while self.count_probe(address) <= MAX_UNNEEDED_PROBES {
            let next = Instant::now() + PROBE_INTERVAL;
            match timeout_at(next, super::socket::connect(address)).await {
                Ok(Ok(_)) => break,
                // The machine is alive, and a refusal delays no request.
                Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => break,
                _ => sleep_until(next).await,
            }
        }
        self.0.lock().remove(&address);
    }

    fn count_probe(&self, address: SocketAddr) -> u32 {
        let mut suspects = self.0.lock();
        let suspect = suspects.entry(address).or_default();
        suspect.unneeded_probes += 1;
        suspect.unneeded_probes
    }
}
