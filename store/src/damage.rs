//! What a member knows about damage in its own files, shared by those who find it and those who act on it
//! (docs/adr/0033).

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;

/// What to do about damage that no peer can repair.
pub(crate) const SALVAGE: &str = "restore a backup, or stop the member and save its intact keys with \
    `etcdutl snapshot salvage <data-dir> --data-dir <new-dir>`";

/// Reads of stored data that have failed in this process.
static FAILED_READS: AtomicU64 = AtomicU64::new(0);

/// Records a failed read of stored data. It is only a hint, on which the scrub verifies everything at once.
pub(crate) fn suspect() {
    FAILED_READS.fetch_add(1, Ordering::Relaxed);
}

/// How often [`suspect`] was called.
pub(crate) fn suspicions() -> u64 {
    FAILED_READS.load(Ordering::Relaxed)
}

/// The activity that met the damage, from the least to the most serious.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FoundBy {
    /// Some values cannot be read.
    Scrub,
    /// The WAL cannot be truncated either.
    Checkpoint,
    /// The state cannot be loaded, or the next entry cannot be applied: the state machine has halted.
    Apply,
}

/// The damage of a member's applied state, and the progress of its repair.
#[derive(Debug, Default)]
pub(crate) struct Damage {
    /// The next two flags change only under this lock.
    finding: Mutex<Option<(FoundBy, String)>>,
    is_halted: AtomicBool,
    wants_snapshot: AtomicBool,
    is_beyond_repair: AtomicBool,
}

impl Damage {
    /// Records and logs a finding, unless one that is as serious is known.
    pub(crate) fn report(&self, by: FoundBy, error: String) {
        let mut finding = self.finding.lock();
        if finding.as_ref().is_some_and(|(known, _)| *known >= by) {
            return;
        }
        tracing::error!(error, "found damaged data");
        *finding = Some((by, error));
        self.is_halted.store(by == FoundBy::Apply, Ordering::SeqCst);
    }

    /// Withdraws a finding because its activity succeeds again, as after the damaged key was deleted and compacted.
    pub(crate) fn withdraw(&self, by: FoundBy) {
        let mut finding = self.finding.lock();
        if finding.take_if(|(known, _)| *known == by).is_some() {
            self.wants_snapshot.store(false, Ordering::SeqCst);
            tracing::info!("the damaged data is no longer in use");
        }
    }

    /// Forgets the finding, because a Raft snapshot has replaced the state. Returns whether there was one.
    pub(crate) fn replaced(&self) -> bool {
        let mut finding = self.finding.lock();
        self.is_halted.store(false, Ordering::SeqCst);
        self.is_beyond_repair.store(false, Ordering::SeqCst);
        self.wants_snapshot.store(false, Ordering::SeqCst);
        finding.take().is_some()
    }

    /// The description of the damage, if there is any.
    pub(crate) fn cause(&self) -> Option<String> {
        self.finding.lock().as_ref().map(|(_, cause)| cause.clone())
    }

    /// Whether the state machine applies nothing until it is replaced.
    pub(crate) fn is_halted(&self) -> bool {
        self.is_halted.load(Ordering::SeqCst)
    }

    /// Whether Raft is to ask the leader for a snapshot.
    pub(crate) fn wants_snapshot(&self) -> bool {
        self.wants_snapshot.load(Ordering::SeqCst)
    }

    /// Starts or suspends the repair. Without a finding this has no effect.
    pub(crate) fn set_wants_snapshot(&self, is_wanted: bool) {
        let finding = self.finding.lock();
        self.wants_snapshot
            .store(is_wanted && finding.is_some(), Ordering::SeqCst);
    }

    /// Records that the state machine has halted and has no peer.
    pub(crate) fn give_up(&self) {
        self.is_beyond_repair.store(true, Ordering::SeqCst);
    }

    pub(crate) fn is_beyond_repair(&self) -> bool {
        self.is_halted() && self.is_beyond_repair.load(Ordering::SeqCst)
    }
}
