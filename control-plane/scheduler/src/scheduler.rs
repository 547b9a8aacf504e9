//! The scheduler's main loop: runs the informers and scheduling cycles, and executes each decision concurrently.

mod in_order;

use std::sync::Arc;

use async_trait::async_trait;
use kube::Client;
use reconcile::run::until;
use reconcile::{Controller, Error};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::act::Actor;
use crate::config::Config;
use crate::metrics::{self, PendingPods};
use crate::shared::Shared;
use crate::state::{State, Work};
use crate::{events, source};
use in_order::InOrder;

/// Maximum concurrent binding cycles without volumes or devices to bind; at the limit the next scheduling cycle waits.
const MAX_BINDINGS: usize = 64;
/// Scheduling cycles between two yields. On a busy runtime a yield takes ten times as long as a cycle.
const BATCH: usize = 16;

/// The scheduler's control loop.
#[derive(Clone, Debug, Default)]
pub struct Scheduler {
    /// The profiles and queue settings.
    pub config: Config,
}

#[async_trait]
impl Controller for Scheduler {
    fn name(&self) -> &'static str {
        "kube-scheduler"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let state = State::new(self.config.profiles.clone(), self.config.pauses);
        let shared = Arc::new(Shared::new(state));
        let (recorder, writer) = events::new(client.clone());
        // Dropping the set aborts the tasks.
        let mut tasks = JoinSet::new();
        tasks.spawn(writer);
        let actor = Actor {
            client: client.clone(),
            shared: shared.clone(),
            recorder,
        };
        until(&stop, async {
            source::follow(&client, &shared, &mut tasks).await;
            tokio::select! {
                () = work(actor) => Ok(()),
                // These tasks exit only by a panic.
                Some(Err(error)) = tasks.join_next() => {
                    Err(Error::Several(format!("scheduler task exited: {error}")))
                }
            }
        })
        .await
    }
}

/// Runs one scheduling cycle after another, for as long as it is polled.
async fn work(actor: Actor) {
    let permits = Arc::new(Semaphore::new(MAX_BINDINGS));
    let mut acting = InOrder::default();
    let pending = PendingPods::new();
    let mut cycles = 0;
    loop {
        let Ok(permit) = permits.clone().acquire_owned().await else {
            return;
        };
        let started = Instant::now();
        let (work, has_devices, next) = actor.shared.access(|state| {
            let work = state.step(started);
            pending.set(state.queue_lengths());
            let devices = &state.world.devices;
            let has_devices = match &work {
                Some(Work::Bind(pod, _)) => devices.reservation(&pod.uid).is_some(),
                Some(Work::Report(pod, _)) => devices.demands.contains_key(&pod.uid),
                None => false,
            };
            (work, has_devices, state.next())
        });
        if let Some(work) = work {
            metrics::decided(started);
            // Volumes and devices may take minutes, and must not keep other pods from being scheduled.
            let may_wait =
                matches!(&work, Work::Bind(_, it) if has_devices || !it.volumes.is_empty());
            let permit = (!may_wait).then_some(permit);
            let actor = actor.clone();
            let (Work::Bind(pod, _) | Work::Report(pod, _)) = &work;
            acting.spawn(pod.uid.clone(), async move {
                actor.act(work, started).await;
                drop(permit);
            });
            cycles = (cycles + 1) % BATCH;
            // An allocation can take as long as thousands of other cycles.
            if cycles == 0 || has_devices {
                tokio::task::yield_now().await;
            }
            continue;
        }
        drop(permit);
        // No pod is ready. `next` is when the queue releases one by itself, as after a backoff.
        let wait = async {
            match next {
                Some(next) => tokio::time::sleep_until(next).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = actor.shared.changed.notified() => {}
            () = wait => {}
        }
    }
}
