//! Time slicing of the runs of a sweep, so that their costs are comparable.
//!
//! The speed of a shared machine varies by half from one second to the next, for the same server and load. Consecutive
//! runs therefore differ by as much as the growth that a sweep measures. Runs that alternate several times a second see
//! the same conditions.

use std::time::Duration;

use tokio::sync::Semaphore;

use crate::drive::Budget;

/// The longest time slice of a time-bounded load.
const TURN: Duration = Duration::from_millis(250);

/// Time-slices the machine between runs, in FIFO order.
#[derive(Debug)]
pub struct Turns {
    machine: Semaphore,
    runs: usize,
}

impl Turns {
    /// For this many runs.
    pub fn of(runs: usize) -> Self {
        Self {
            machine: Semaphore::new(1),
            runs,
        }
    }

    /// Waits for a turn and keeps it until `run` ends, except while it calls [`Turns::pass`].
    pub async fn join<T>(&self, run: impl Future<Output = T>) -> T {
        self.take().await;
        let result = run.await;
        self.machine.add_permits(1);
        result
    }

    /// Lets each of the others have one turn.
    pub(crate) async fn pass(&self) {
        self.machine.add_permits(1);
        self.take().await;
    }

    /// Whether there are others.
    pub(crate) fn is_shared(&self) -> bool {
        self.runs > 1
    }

    /// Splits a time budget into turns. A request budget is not split.
    pub(crate) fn divide(&self, mut budget: Budget) -> impl Iterator<Item = Budget> {
        let mut turns = 1;
        if let (true, None, Some(time)) = (self.is_shared(), budget.total, &mut budget.time) {
            turns = (time.div_duration_f64(TURN).ceil() as u32).max(1);
            *time /= turns;
        }
        std::iter::repeat_n(budget, turns as usize)
    }

    async fn take(&self) {
        let permit = self.machine.acquire().await;
        permit.expect("it is never closed").forget();
    }
}

#[cfg(test)]
mod tests;
