//! Batched delivery of responses to waiting proposals and reads.
//!
//! One batch of log entries, or one ReadIndex confirmation, completes many requests. A thread outside the tokio runtime
//! pays a lock, and often a system call, for each task that it wakes. So it hands over the whole batch, and a task on
//! the runtime wakes the waiters, which is cheap there.

use tokio::runtime::Handle;
use tokio::sync::mpsc::{Receiver, Sender, channel};

use crate::outcome::{Outcome, ProposalWaiter, ReadWaiter};
use crate::threads::Threads;

/// The queue's capacity; when it is full, the producer delivers its batch inline.
const BATCHES_MAX: usize = 1024;

/// Batches up to this size are delivered inline, because handing them over would take longer.
const INLINE_BATCH_MAX: usize = 4;

/// Delivers results to waiting requests. Cheap to clone.
#[derive(Clone)]
pub struct Responder {
    batches: Sender<Batch>,
    writers: Threads,
}

enum Batch {
    Outcomes(Vec<(ProposalWaiter, Outcome)>),
    Reads(Vec<ReadWaiter>),
}

impl Responder {
    /// Starts the delivery task, which ends when the last clone is dropped.
    pub fn start(runtime: &Handle, writers: Threads) -> Self {
        let (batches, inbox) = channel(BATCHES_MAX);
        runtime.spawn(deliver(inbox));
        Self { batches, writers }
    }

    /// Delivers the results of commands to their proposers.
    pub fn outcomes(&self, outcomes: Vec<(ProposalWaiter, Outcome)>) {
        match self.writers.started() {
            // Large batches of writers are woken on the writers' runtime.
            Some(threads) if outcomes.len() > INLINE_BATCH_MAX => {
                threads.spawn(async move { Batch::Outcomes(outcomes).deliver() });
            }
            _ => self.dispatch(outcomes.len(), Batch::Outcomes(outcomes)),
        }
    }

    /// Notifies waiting reads that the state is up to date.
    pub fn reads(&self, waiters: Vec<ReadWaiter>) {
        self.dispatch(waiters.len(), Batch::Reads(waiters));
    }

    fn dispatch(&self, length: usize, batch: Batch) {
        if length <= INLINE_BATCH_MAX {
            batch.deliver();
        } else if let Err(error) = self.batches.try_send(batch) {
            // The queue is full or the runtime is stopping, so deliver inline.
            error.into_inner().deliver();
        }
    }
}

impl Batch {
    fn deliver(self) {
        // A waiter may have timed out.
        match self {
            Self::Outcomes(outcomes) => {
                for (waiter, outcome) in outcomes {
                    let _ = waiter.send(Ok(outcome));
                }
            }
            Self::Reads(waiters) => {
                for waiter in waiters {
                    let _ = waiter.send(Ok(()));
                }
            }
        }
    }
}

async fn deliver(mut inbox: Receiver<Batch>) {
    while let Some(batch) = inbox.recv().await {
        batch.deliver();
    }
}

#[cfg(test)]
mod tests;
