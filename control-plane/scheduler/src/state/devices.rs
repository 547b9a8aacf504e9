//! The state machine's part in dynamic resource allocation: Reserve, PostFilter, and requeueing on DRA events.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use reconcile::informer::Key;
use tokio::time::Instant;

use super::{State, Verdict, Work};
use crate::cycle::{FitError, Placement};
use crate::dra::{Claim, Demand, Devices, PLUGIN};
use crate::view::Pod;

impl State {
    /// Records what a pod needs, before [`State::set_pod`]. Returns whether this scheduler has to allocate it.
    pub(crate) fn set_demand(&mut self, pod: &Pod, demand: Option<Arc<Demand>>) -> bool {
        let demand = demand.filter(|_| {
            let profile = self.profiles.iter().find(|it| it.name == pod.scheduler);
            profile.is_some_and(|it| {
                it.plugins
                    .iter()
                    .any(|entry| entry.filters && entry.plugin.name() == PLUGIN)
            })
        });
        let devices = &mut self.world.devices;
        let Some(demand) = demand else {
            devices.demands.remove(&pod.uid);
            devices.obstacles.remove(&pod.uid);
            self.pass_turn(&pod.uid);
            return false;
        };
        devices.demands.insert(pod.uid.clone(), demand);
        true
    }

    /// Handles a change that may concern every pod with devices: of a slice, a class, a taint rule or the status.
    pub(crate) fn update_devices(&mut self, change: impl FnOnce(&mut Devices), now: Instant) {
        change(&mut self.world.devices);
        self.requeue_demands(|_| true, now);
    }

    /// Handles an added, updated or deleted ResourceClaim.
    pub(crate) fn set_resource_claim(
        &mut self,
        key: &Key,
        claim: Option<Arc<Claim>>,
        now: Instant,
    ) {
        let has_freed = self.world.devices.set_claim(key, claim);
        self.requeue_demands(|demand| has_freed || demand.uses(key), now);
    }

    /// Forgets the assumed allocations of a pod whose binding cycle has ended.
    pub(crate) fn release_devices(&mut self, pod: &str, now: Instant) {
        let Some(reservation) = self.world.devices.reservation(pod) else {
            return;
        };
        let has_freed = self.world.devices.release(pod);
        self.requeue_demands(
            |demand| {
                has_freed
                    || reservation
                        .claims
                        .iter()
                        .any(|it| demand.uses(&it.claim.key))
            },
            now,
        );
    }

    /// Ends the cycle of a pod that has a demand.
    pub(super) fn conclude_with_devices(
        &mut self,
        pod: &Arc<Pod>,
        decision: Result<Placement, Box<FitError>>,
        now: Instant,
    ) -> Work {
        let attempt = self.world.devices.attempt.get_mut();
        let verdict = match (attempt.error.take(), decision, attempt.obstacle.take()) {
            (Some(error), ..) => {
                let message = format!("running \"{PLUGIN}\" filter plugin: {error}");
                Verdict {
                    is_failure: true,
                    ..self.retry(pod, message, now)
                }
            }
            (None, Ok(placement), _) => {
                if let Some(reservation) = std::mem::take(attempt).reservation(&placement.node) {
                    self.world.devices.reserve(&pod.uid, reservation);
                }
                self.assume(pod, &placement);
                return Work::Bind(pod.clone(), placement);
            }
            (None, Err(fit_error), Some(claim)) => {
                self.world.devices.obstacles.insert(pod.uid.clone(), claim);
                self.retry(
                    pod,
                    format!("{fit_error} deallocation of ResourceClaim completed"),
                    now,
                )
            }
            (None, Err(fit_error), None) => {
                let has_claims = attempt.has_claims();
                let mut verdict = self.handle_unschedulable(pod, fit_error, now);
                if has_claims && verdict.plan.is_none() {
                    verdict.message = verdict.message.replacen(
                        " preemption: ",
                        " still not schedulable, preemption: ",
                        1,
                    );
                }
                verdict
            }
        };
        let attempt = std::mem::take(self.world.devices.attempt.get_mut());
        if attempt.is_costly() && verdict.plan.is_none() {
            self.queue
                .defer(&pod.uid, self.throttle.enqueue(&pod.uid, now));
        }
        Work::Report(pod.clone(), verdict)
    }

    /// Gives up the turn of a costly pod.
    pub(super) fn pass_turn(&mut self, pod: &str) {
        if let Some((other, turn)) = self.throttle.remove(pod) {
            self.queue.defer(&other, turn);
        }
    }

    /// Requeues a pod with backoff, without waiting for an event.
    fn retry(&mut self, pod: &Pod, message: String, now: Instant) -> Verdict {
        self.queue.failed(&pod.uid, now);
        self.world.nominated.remove(&pod.uid);
        Verdict {
            message,
            nominated: Some(String::new()),
            ..Verdict::default()
        }
    }

    fn requeue_demands(&mut self, is_concerned: impl Fn(&Demand) -> bool, now: Instant) {
        let devices = &self.world.devices;
        let helps = |pod: &Pod| {
            devices
                .demands
                .get(&pod.uid)
                .is_some_and(|it| is_concerned(it))
        };
        self.queue
            .ungate(|pod| helps(pod) && !devices.is_gated(&pod.uid));
        // Whichever plugin rejected the pod: a class also satisfies NodeResourcesFit, and free devices allow preemption.
        self.queue.handle_event(now, |pod, _| {
            helps(pod) && (pod.wants_devices || devices.provides_any(&pod.uid))
        });
    }
}
