//! Download progress of running pulls. CRI has no call for it, so a verbose `ImageStatus` reports it in `info`.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::reference::Reference;

const DONE: &str = "pullBytes";
const TOTAL: &str = "pullTotalBytes";

/// How far a pull is, in compressed bytes of its layers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Downloaded, or present before.
    pub done: u64,
    /// As the manifest declares.
    pub total: u64,
}

/// The pulls that are downloading layers.
#[derive(Debug, Default)]
pub(super) struct Pulls(Mutex<Vec<Weak<Pull>>>);

/// The counters of one pull, which is listed for as long as they exist.
#[derive(Debug)]
pub(super) struct Pull {
    reference: Reference,
    total: u64,
    /// Bytes so far, by layer.
    pub(super) layers: Vec<AtomicU64>,
}

impl Progress {
    /// Reads the `info` of a verbose `ImageStatus` response. `None` if the image is not being downloaded.
    #[must_use]
    pub fn from_info(info: &HashMap<String, String>) -> Option<Self> {
        let number = |key| info.get(key)?.parse().ok();
        Some(Self {
            done: number(DONE)?,
            total: number(TOTAL)?,
        })
    }

    pub(super) fn to_info(self) -> [(String, String); 2] {
        [(DONE, self.done), (TOTAL, self.total)].map(|(key, n)| (key.to_owned(), n.to_string()))
    }
}

impl Pulls {
    pub(super) fn start(&self, reference: &Reference, layers: usize, total: u64) -> Arc<Pull> {
        let pull = Arc::new(Pull {
            reference: reference.clone(),
            total,
            layers: (0..layers).map(|_| AtomicU64::new(0)).collect(),
        });
        let mut pulls = self.0.lock();
        pulls.retain(|pull| pull.strong_count() > 0);
        pulls.push(Arc::downgrade(&pull));
        pull
    }

    /// The progress of the oldest pull of a reference, which later ones wait for.
    pub(super) fn progress(&self, reference: &str) -> Option<Progress> {
        let reference = Reference::parse(reference).ok()?;
        let pulls = self.0.lock();
        let mut pulls = pulls.iter().filter_map(Weak::upgrade);
        let pull = pulls.find(|pull| pull.reference == reference)?;
        let layers = pull.layers.iter().map(|done| done.load(Ordering::Relaxed));
        Some(Progress {
            done: layers.fold(0, u64::saturating_add),
            total: pull.total,
        })
    }
}
