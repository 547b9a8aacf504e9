//! The binding cycle: the API requests that follow a scheduling decision (binding, volumes, devices, pod status updates
//! and preemption).

mod claims;
mod volumes;

use std::sync::Arc;

use jiff::Timestamp;
use kube::Client;
use kube::api::{Patch, PatchParams};
use reconcile::discovery::Resource;
use reconcile::events::{Event, EventType, Recorder};
use reconcile::{Error, call, informer};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::cycle::Placement;
use crate::preempt::Plan;
use crate::shared::Shared;
use crate::state::{Verdict, Work};
use crate::view::Pod;
use crate::view::pod::SCHEDULED;
use crate::{events, metrics};
use claims::ClaimBinding;

/// Executes scheduling decisions against the API server.
#[derive(Clone)]
pub(crate) struct Actor {
    pub(crate) client: Client,
    pub(crate) shared: Arc<Shared>,
    pub(crate) recorder: Recorder,
}

/// The step of a binding cycle that has failed. The text becomes the message of the pod's condition.
#[derive(Debug, thiserror::Error)]
enum BindFailure {
    #[error("running PreBind plugin \"VolumeBinding\": {0}")]
    Volumes(#[from] volumes::BindError),
    #[error("running PreBind plugin \"DynamicResources\": {0}")]
    Claims(#[from] claims::BindError),
    #[error("running Bind plugin \"DefaultBinder\": {0}")]
    Binding(#[from] Error),
}

/// Whether a patch failed because the pod was deleted, or replaced by one with another UID.
fn is_pod_gone(error: &Error) -> bool {
    matches!(error.code(), Some(404 | 409 | 422))
}

impl Actor {
    /// Executes the work item of an attempt that began at `started`. A failure is reported to the state, which requeues
    /// the pod.
    pub(crate) async fn act(self, work: Work, started: Instant) {
        let (Work::Bind(pod, _) | Work::Report(pod, _)) = &work;
        let (pod, executing) = (pod.clone(), std::pin::pin!(self.execute(work, started)));
        let name = format!("{}/{}", pod.namespace(), pod.name);
        let executed = faults::catch_async(faults::Unit::Scheduling, name, executing);
        if executed.await.is_err() {
            let now = Instant::now();
            self.shared.change(|state| {
                state.forget_assumed(&pod, now);
                state.finish_preemption(&pod, false, now);
            });
        }
    }

    async fn execute(&self, work: Work, started: Instant) {
        match work {
            Work::Bind(pod, placement) => self.bind(&pod, &placement, started).await,
            Work::Report(pod, verdict) => {
                let result = if verdict.is_failure {
                    "error"
                } else {
                    "unschedulable"
                };
                metrics::attempted(&pod, result, started);
                self.remove_obstacle(&pod).await;
                self.handle_failure(&pod, verdict).await;
            }
        }
    }

    fn failed(&self, action: &'static str, pod: &Pod, cause: impl std::fmt::Display) {
        let object = format!("{}/{}", pod.namespace(), pod.name);
        self.shared.failures.warn(action, object, cause);
    }

    async fn bind(&self, pod: &Arc<Pod>, placement: &Placement, started: Instant) {
        let node = &placement.node;
        // The watch may remove a bound pod from the queue before the response arrives.
        let attempts = self.shared.access(|state| state.attempts(pod));
        let mut claims = self.claim_binding(pod);
        let bound = self.try_bind(pod, placement, claims.as_mut()).await;
        if let (Err(_), Some(claims)) = (&bound, &claims) {
            Box::pin(self.unbind_claims(claims)).await;
        }
        // Releases the assumed devices, which the cache now shows as allocated or free.
        drop(claims);
        metrics::attempted(
            pod,
            if bound.is_ok() { "scheduled" } else { "error" },
            started,
        );
        let Err(failure) = bound else {
            metrics::scheduled(attempts.unwrap_or((1, started)));
            let (namespace, name) = (pod.namespace(), &pod.name);
            tracing::debug!(namespace, name, node, "pod bound to node");
            let note = format!("Successfully assigned {namespace}/{name} to {node}");
            let event = events::about(pod, EventType::Normal, "Scheduled", "Binding", note);
            return self.recorder.publish(event);
        };
        // A single failure is normal: the pod may have been deleted meanwhile.
        let object = format!("{}/{} ({})", pod.namespace(), pod.name, pod.uid);
        self.shared
            .failures
            .transient("bind the pod", object, &failure);
        let is_pending = self
            .shared
            .change(|state| state.forget_assumed(pod, Instant::now()));
        if is_pending {
            let verdict = Verdict {
                is_failure: true,
                message: failure.to_string(),
                // An empty name clears the nomination.
                nominated: Some(String::new()),
                ..Verdict::default()
            };
            self.handle_failure(pod, verdict).await;
        }
    }

    /// PreBind and Bind. The pod comes last, since its kubelet needs the volumes and devices at once.
    async fn try_bind(
        &self,
        pod: &Pod,
        placement: &Placement,
        claims: Option<&mut ClaimBinding>,
    ) -> Result<(), BindFailure> {
        self.bind_volumes(&placement.volumes).await?;
        if let Some(claims) = claims {
            // Boxed, so that the tasks of other pods stay small.
            Box::pin(self.bind_claims(claims)).await?;
        }
        Ok(self.bind_pod(pod, &placement.node).await?)
    }

    async fn bind_pod(&self, pod: &Pod, node: &str) -> Result<(), Error> {
        let path = pods().object(pod.namespace(), &pod.name);
        let binding = json!({
            "apiVersion": "v1",
            "kind": "Binding",
            "metadata": {"namespace": pod.namespace(), "name": pod.name, "uid": &*pod.uid},
            "target": {"kind": "Node", "name": node},
        });
        call::submit(&self.client, &format!("{path}/binding"), &binding).await
    }

    /// Reports why a pod is unschedulable, and runs the preemption plan if there is one.
    async fn handle_failure(&self, pod: &Arc<Pod>, verdict: Verdict) {
        let reason = if verdict.is_failure {
            "SchedulerError"
        } else {
            "Unschedulable"
        };
        let note = verdict.message.clone();
        let event = events::about(
            pod,
            EventType::Warning,
            "FailedScheduling",
            "Scheduling",
            note,
        );
        self.recorder.publish(event);
        let condition = condition(pod, reason, &verdict.message);
        if let Err(error) = self
            .set_status(pod, condition, verdict.nominated.as_deref())
            .await
            && !is_pod_gone(&error)
        {
            self.failed("update the pod status", pod, error);
        }
        for loser in &verdict.losers {
            if let Err(error) = self.set_status(loser, None, Some("")).await
                && !is_pod_gone(&error)
            {
                self.failed("clear nominatedNodeName", loser, error);
            }
        }
        if let Some(plan) = verdict.plan {
            let preempted = self.preempt(pod, &plan).await;
            if let Err(error) = &preempted {
                self.failed("preempt pods", pod, error);
            }
            let now = Instant::now();
            self.shared
                .change(|state| state.finish_preemption(pod, preempted.is_ok(), now));
        }
    }

    async fn set_status(
        &self,
        pod: &Pod,
        condition: Option<Value>,
        nominated: Option<&str>,
    ) -> Result<(), Error> {
        let mut status = serde_json::Map::new();
        if let Some(condition) = condition {
            status.insert("conditions".to_owned(), json!([condition]));
        }
        if let Some(node) = nominated.filter(|node| *node != pod.nominated) {
            let node = (!node.is_empty()).then_some(node);
            status.insert("nominatedNodeName".to_owned(), json!(node));
        }
        if status.is_empty() {
            return Ok(());
        }
        // The UID keeps the patch from applying to a recreated pod.
        let change = json!({"metadata": {"uid": &*pod.uid}, "status": status});
        let api = informer::lenient_api(&self.client, &pods(), pod.namespace());
        let patch = Patch::Strategic(&change);
        api.patch_status(&pod.name, &PatchParams::default(), &patch)
            .await?;
        Ok(())
    }

    async fn preempt(&self, pod: &Arc<Pod>, plan: &Plan) -> Result<(), Error> {
        for victim in plan
            .victims
            .iter()
            .filter(|victim| !victim.family.is_leaving)
        {
            match self.delete_victim(pod, victim).await {
                Ok(()) => {}
                Err(error) if error.is_not_found() => continue,
                Err(error) => return Err(error),
            }
            let note = format!("Preempted by pod {} on node {}", pod.uid, plan.node);
            let event = Event {
                related: Some(events::reference(pod)),
                ..events::about(victim, EventType::Normal, "Preempted", "Preempting", note)
            };
            self.recorder.publish(event);
        }
        Ok(())
    }

    async fn delete_victim(&self, pod: &Pod, victim: &Pod) -> Result<(), Error> {
        let scheduler = &pod.scheduler;
        let condition = json!({
            "type": "DisruptionTarget",
            "status": "True",
            "reason": "PreemptionByScheduler",
            "message": format!("{scheduler}: preempting to accommodate a higher priority pod"),
            "lastProbeTime": null,
            "lastTransitionTime": now(),
            "observedGeneration": victim.generation,
        });
        self.set_status(victim, Some(condition), None).await?;
        let path = pods().object(victim.namespace(), &victim.name);
        let options = json!({
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "preconditions": {"uid": &*victim.uid},
        });
        call::delete(&self.client, &path, &options).await?;
        Ok(())
    }
}

fn pods() -> Resource {
    Resource::core("pods", "Pod", true)
}

/// The `PodScheduled=False` condition; `None` if the pod already has it.
fn condition(pod: &Pod, reason: &str, message: &str) -> Option<Value> {
    let known = pod
        .scheduled
        .as_ref()
        .filter(|known| known.status == "False");
    let is_known = known.is_some_and(|known| {
        known.reason.as_deref() == Some(reason) && known.message.as_deref() == Some(message)
    });
    let since = known.and_then(|known| known.last_transition_time.as_ref());
    (!is_known).then(|| {
        json!({
            "type": SCHEDULED,
            "status": "False",
            "reason": reason,
            "message": message,
            "lastProbeTime": null,
            "lastTransitionTime": since.map_or_else(|| json!(now()), |since| json!(since)),
            "observedGeneration": pod.generation,
        })
    })
}

/// The current time as a `metav1.Time`, in whole seconds.
fn now() -> String {
    Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}
