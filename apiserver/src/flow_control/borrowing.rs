//! Borrowing of seats between priority levels: measures each level's demand, and divides the server's seats by it.

use std::time::Instant;

/// The share of the smoothed demand that is kept per period, as in Kubernetes: a half-life of five minutes.
const SMOOTHING: f64 = 0.977;

/// A priority level's seat limits, and its demand in the last period.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Claim {
    pub(super) is_exempt: bool,
    /// The seats that it never lends.
    pub(super) lower: usize,
    pub(super) nominal: usize,
    /// The nominal seats and those that it may borrow.
    pub(super) upper: usize,
    /// The highest demand.
    pub(super) peak: usize,
    /// Mean plus standard deviation of the demand; rises at once and falls slowly.
    pub(super) smoothed: f64,
}

impl Claim {
    /// The seats that it gets back from borrowers. An exempt level takes what it needs.
    fn guaranteed(&self) -> f64 {
        let wanted = match self.is_exempt {
            true => self.peak,
            false => self.peak.min(self.nominal),
        };
        wanted.max(self.lower) as f64
    }
}

/// The seats that a level's executing and waiting requests want, integrated over the current period.
pub(super) struct Demand {
    seats: usize,
    peak: usize,
    changed: Instant,
    /// The integrals of 1, of the seats and of their square.
    moments: [f64; 3],
}

impl Demand {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            seats: 0,
            peak: 0,
            changed: now,
            moments: [0.0; 3],
        }
    }

    pub(super) fn set(&mut self, seats: usize, now: Instant) {
        let seconds = now.saturating_duration_since(self.changed).as_secs_f64();
        let held = self.seats as f64;
        self.moments[0] += seconds;
        self.moments[1] += seconds * held;
        self.moments[2] += seconds * held * held;
        (self.seats, self.changed) = (seats, now.max(self.changed));
        self.peak = self.peak.max(seats);
    }

    /// Records the period in `claim`, and begins the next.
    pub(super) fn end_period(&mut self, now: Instant, claim: &mut Claim) {
        self.set(self.seats, now);
        let [seconds, sum, squares] = std::mem::take(&mut self.moments);
        let seconds = seconds.max(f64::MIN_POSITIVE);
        let mean = sum / seconds;
        let envelope = mean + (squares / seconds - mean * mean).max(0.0).sqrt();
        claim.peak = std::mem::replace(&mut self.peak, self.seats);
        claim.smoothed = envelope.max(SMOOTHING * claim.smoothed + (1.0 - SMOOTHING) * envelope);
    }
}

/// Returns the concurrency limit of each level.
///
/// Every limited level gets its guaranteed seats, and the rest go out in proportion to demand. If exempt requests leave
/// too few for that, each gives up the same fraction of its lendable seats.
pub(super) fn allocate(claims: &[Claim]) -> Vec<usize> {
    let sum = |is_exempt: bool, of: &dyn Fn(&Claim) -> f64| -> f64 {
        let claims = claims.iter().filter(|it| it.is_exempt == is_exempt);
        claims.map(of).sum()
    };
    let total: usize = claims.iter().map(|claim| claim.nominal).sum();
    let available = total as f64 - sum(true, &Claim::guaranteed);
    // A limit rises with `scale`: to the guaranteed seats at 0, and from there with the demand.
    let limit = |claim: &Claim, scale: f64| {
        let (lower, guaranteed) = (claim.lower as f64, claim.guaranteed());
        if claim.is_exempt {
            guaranteed
        } else if scale < 0.0 {
            guaranteed + scale * (guaranteed - lower)
        } else {
            let wanted = scale * claim.smoothed.max(guaranteed);
            wanted.min(claim.upper as f64).max(guaranteed)
        }
    };
    let (mut low, mut high) = (-1.0, total as f64);
    for _ in 0..64 {
        let middle = f64::midpoint(low, high);
        if sum(false, &|claim| limit(claim, middle)) > available {
            high = middle;
        } else {
            low = middle;
        }
    }
    let limits = claims.iter().map(|claim| limit(claim, low));
    limits.map(|seats| seats.round() as usize).collect()
}
