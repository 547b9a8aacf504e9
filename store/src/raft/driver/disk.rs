//! Stalled disk detection on the leader. A disk that stalls for two election timeouts blocks the cluster although the
//! other members could continue, so the leader transfers leadership. A cooldown keeps leadership from circling when all
//! disks are slow.

/// Election time-outs for which leadership is not given away again.
const TRANSFER_COOLDOWN_TIMEOUTS: usize = 60;

/// Detects a stalled WAL disk on the leader.
pub(super) struct Disk {
    patience_ticks: usize,
    rest_ticks: usize,
    /// Ticks until leadership may be given away again.
    rest: usize,
    /// The oldest job under way, and for how many ticks it has been the same.
    oldest: Option<(u64, usize)>,
}

impl Disk {
    pub(super) fn new(election_ticks: usize) -> Self {
        Self {
            patience_ticks: 2 * election_ticks,
            rest_ticks: TRANSFER_COOLDOWN_TIMEOUTS * election_ticks,
            rest: 0,
            oldest: None,
        }
    }

    /// Leadership is given away because of the disk.
    pub(super) fn given_away(&mut self) {
        self.rest = self.rest_ticks;
    }

    /// A tick passed, and `oldest` is the first job that the disk has not confirmed. Whether it has
    /// been so for too long.
    pub(super) fn stalls(&mut self, oldest: Option<u64>) -> bool {
        self.oldest = match (self.oldest, oldest) {
            (Some((number, ticks)), Some(same)) if number == same => Some((number, ticks + 1)),
            (_, oldest) => oldest.map(|number| (number, 0)),
        };
        self.rest = self.rest.saturating_sub(1);
        self.rest == 0
            && self
                .oldest
                .is_some_and(|(_, ticks)| ticks >= self.patience_ticks)
    }
}
