//! Actuates in-place resizes, and reports their progress.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{Pod, PodStatus};
use proto::cri;
use reconcile::events::EventType;

use super::{RETRY_INTERVAL, RetryAt, Worker};
use crate::base::observed::RuntimePodStatus;
use crate::base::pod::{Member, PodExt, is_terminal_phase};
use crate::base::resources;
use crate::base::worker_state::Failure;
use crate::host::cgroup;
use crate::rules::plan::{RESOURCES, amounts_in};
use crate::rules::resize;

/// Why a container keeps its old resources.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(
        "cannot decrease memory limits: attempting to set {subject} memory limit ({limit}) below current usage ({usage})"
    )]
    BelowUsage {
        subject: String,
        limit: u64,
        usage: u64,
    },
    #[error("{}", .0.message())]
    Runtime(#[from] tonic::Status),
}

impl Worker {
    /// Gives a running container the resources that its pod has now.
    pub(super) async fn resize(
        &mut self,
        pod: &Arc<Pod>,
        observed: &RuntimePodStatus,
        id: &str,
        name: &str,
    ) -> Result<(), RetryAt> {
        let Some(member) = pod.member(name) else {
            return Ok(());
        };
        if let Err(error) = self.try_resize(pod, observed, &member, id).await {
            let text = format!("Error: {error}");
            self.container_event(pod, &member, EventType::Warning, "ResizeError", &text);
            self.resize_error = Some(Failure::new("Error", error.to_string()));
            return Err(RetryAt::after(RETRY_INTERVAL));
        }
        self.resize_error = None;
        self.state
            .resized
            .insert(id.to_owned(), amounts_in(pod, &member));
        // Setup has raised the pod's limits. On cgroup v1, its CPU quota can be lowered only after its containers'.
        if let Err(error) = cgroup::prepare(&self.shared.config, &self.shared.limits, pod) {
            tracing::warn!(pod = pod.full_name(), %error, "failed to resize the pod cgroup");
        }
        Ok(())
    }

    /// The CRI resources of a container. Each limit that the host cannot enforce gets an Event.
    pub(super) fn resources(&self, pod: &Pod, member: &Member<'_>) -> cri::LinuxContainerResources {
        let (machine, container) = (&self.shared.machine, &member.container);
        let mut resources = resources::of_container(pod, container, machine.memory);
        cgroup::Host::detect().confine(&mut resources, pod, container, &machine.capacity);
        resources.cpu_quota = cgroup::quota_within_node(resources.cpu_quota);
        for (controller, limit) in [
            ("cpu", resources.cpu_quota),
            ("memory", resources.memory_limit_in_bytes),
        ] {
            if limit > 0 && !cgroup::has_controller(controller) {
                let message = format!(
                    "The {controller} limit of container {} is not enforced: the node lacks that cgroup controller",
                    container.name
                );
                self.warn(pod, "LimitNotEnforced", &message);
            }
        }
        resources
    }

    /// Sets the resize conditions. A container that still has its old resources keeps them in its status.
    pub(super) fn report_resize(
        &self,
        pod: &Pod,
        observed: &RuntimePodStatus,
        previous: &PodStatus,
        status: &mut PodStatus,
    ) {
        let is_active = !is_terminal_phase(status.phase.as_deref());
        let mut is_in_progress = false;
        let statuses = [
            (
                &mut status.init_container_statuses,
                &previous.init_container_statuses,
            ),
            (&mut status.container_statuses, &previous.container_statuses),
        ];
        for (current, earlier) in statuses {
            for container in current.iter_mut().flatten() {
                if self.awaits_resize(pod, observed, &container.name) {
                    is_in_progress = true;
                    let earlier = earlier
                        .iter()
                        .flatten()
                        .find(|it| it.name == container.name);
                    if let Some(resources) = earlier.and_then(|it| it.resources.clone()) {
                        container.resources = Some(resources);
                    }
                }
            }
        }
        if let Some(allocated) = &pod.spec().resources {
            let actuated = previous.resources.as_ref().filter(|_| is_in_progress);
            status.resources = Some(actuated.unwrap_or(allocated).clone());
        }
        status.allocated_resources = resources::allocated(pod);
        let mut conditions = previous.conditions.iter().flatten();
        if is_active && !is_in_progress && conditions.any(|it| it.type_ == resize::IN_PROGRESS) {
            let events = &self.shared.events;
            events.pod(
                pod,
                None,
                EventType::Normal,
                "ResizeCompleted",
                "Pod resize completed",
            );
        }
        let pending = self.desired.borrow().pending_resize.clone();
        let progress = (self.resize_error.clone()).unwrap_or_else(|| Failure::new("", ""));
        for (kind, value) in [
            (resize::PENDING, pending),
            (resize::IN_PROGRESS, is_in_progress.then_some(progress)),
        ] {
            resize::set_condition(status, previous, kind, value.filter(|_| is_active).as_ref());
        }
    }

    fn awaits_resize(&self, pod: &Pod, observed: &RuntimePodStatus, name: &str) -> bool {
        let member = pod.member(name);
        let running = observed.latest(name).filter(|it| it.is_running());
        member.zip(running).is_some_and(|(member, running)| {
            let actuated = self.state.resized.get(&running.status.id);
            let actuated = actuated.or(running.status.annotations.get(RESOURCES));
            actuated.is_some_and(|actuated| *actuated != amounts_in(pod, &member))
        })
    }

    async fn try_resize(
        &self,
        pod: &Pod,
        observed: &RuntimePodStatus,
        member: &Member<'_>,
        id: &str,
    ) -> Result<(), Error> {
        let resources = self.resources(pod, member);
        let limit = resources.memory_limit_in_bytes.unsigned_abs();
        // On cgroup v2 the kernel would meet the new limit by killing the container.
        if limit > 0
            && let Some(usage) = self.working_set(id).await.filter(|usage| *usage > limit)
        {
            let subject = format!("container {:?}", member.container.name);
            return Err(Error::BelowUsage {
                subject,
                limit,
                usage,
            });
        }
        let of_pod = pod
            .spec()
            .resources
            .as_ref()
            .and_then(|it| it.limits.as_ref());
        if let Some(limit) = resources::whole(of_pod, "memory").map(i64::unsigned_abs) {
            let mut usage = 0;
            for container in observed.containers.iter().filter(|it| it.is_running()) {
                usage += self.working_set(&container.status.id).await.unwrap_or(0);
            }
            if usage > limit {
                let subject = "pod".to_owned();
                return Err(Error::BelowUsage {
                    subject,
                    limit,
                    usage,
                });
            }
        }
        Ok(self.shared.cri.update_container(id, resources).await?)
    }

    async fn working_set(&self, id: &str) -> Option<u64> {
        let request = cri::ContainerStatsRequest {
            container_id: id.to_owned(),
        };
        let response = self.shared.cri.runtime().container_stats(request).await;
        let memory = response.ok()?.into_inner().stats?.memory?;
        Some(memory.working_set_bytes?.value)
    }
}
