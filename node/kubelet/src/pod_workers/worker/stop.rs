//! Stops containers gracefully: the `preStop` hook, the stop signal, and SIGKILL when the grace period is over.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use proto::cri::ContainerState;
use reconcile::events::EventType;
use tokio::sync::watch;
use tonic::Status;

use super::{RETRY_INTERVAL, RetryAt, Worker};
use crate::base::observed::{RuntimeContainer, RuntimePodStatus};
use crate::base::pod::{Kind, PodExt};
use crate::rules::plan::Cause;
use crate::rules::restart;
use crate::steps::hook;

/// The minimum grace period, in seconds.
const MIN_GRACE_SECONDS: i64 = 2;
/// The default termination grace period, in seconds.
const GRACE: i64 = 30;

impl Worker {
    /// Stops the pod with its own grace period, or `limit` if that is shorter.
    pub(crate) async fn stop_within(
        mut self,
        pod: &Arc<Pod>,
        limit: Duration,
    ) -> Result<(), Status> {
        let observed = self.observe(pod).await?;
        let limit = i64::try_from(limit.as_secs()).unwrap_or(i64::MAX);
        self.stop_all(pod, &observed, Some(grace(pod).min(limit)))
            .await
    }

    /// Stops all containers of a pod, then its sandboxes. All `preStop` hooks start at once, but sidecars get their
    /// signal last, in the reverse of their order.
    pub(super) async fn stop_all(
        &self,
        pod: &Pod,
        observed: &RuntimePodStatus,
        grace: Option<i64>,
    ) -> Result<(), Status> {
        let grace = grace.unwrap_or_else(|| self::grace(pod));
        let sidecars: Vec<_> = pod
            .inits()
            .rev()
            .filter(|it| it.kind == Kind::Sidecar)
            .collect();
        let rank = |found: &RuntimeContainer| {
            sidecars
                .iter()
                .position(|it| it.container.name == found.name())
        };
        let mut running: Vec<_> = observed
            .containers
            .iter()
            .filter(|it| it.is_running())
            .collect();
        running.sort_by_cached_key(|found| rank(found));
        let stopped = &watch::Sender::new(0);
        let mut stops = Vec::new();
        for (index, found) in running.into_iter().enumerate() {
            let predecessors = rank(found).map_or(0, |_| index);
            stops.push(async move {
                let turn = async {
                    _ = stopped
                        .subscribe()
                        .wait_for(|count| *count >= predecessors)
                        .await
                };
                let (id, name) = (&found.status.id, found.name());
                let message = format!("Stopping container {name}");
                let result = self.stop_one(pod, id, name, &message, grace, turn).await;
                stopped.send_modify(|count| *count += 1);
                result
            });
        }
        join_all(stops)
            .await
            .into_iter()
            .collect::<Result<(), _>>()?;
        for sandbox in &observed.sandboxes {
            self.shared.cri.stop_sandbox(&sandbox.id).await?;
        }
        Ok(())
    }

    /// As [`Self::kill`], for a step of the plan. Records whether the container restarts whatever its exit code.
    pub(super) async fn kill_planned(
        &mut self,
        pod: &Pod,
        observed: &RuntimePodStatus,
        id: &str,
        name: &str,
        message: &str,
        cause: Cause,
    ) -> Result<(), RetryAt> {
        let Some(member) = pod.member(name) else {
            return Ok(());
        };
        // `RestartAllContainers` has neither hooks nor a grace period.
        if observed
            .latest(name)
            .is_some_and(RuntimeContainer::is_superseded)
        {
            self.container_event(pod, &member, EventType::Normal, "Killing", message);
            let stopped = self.shared.cri.stop_container(id, 0).await;
            return stopped.map_err(|error| retry_time(pod, name, &error));
        }
        if cause == Cause::Other || restart::after_failure(&member.container, restart::policy(pod))
        {
            self.killed.insert(id.to_owned());
        }
        self.kill(pod, id, name, message, cause).await
    }

    /// Kills the newest instance of a container if it has not been seen to start. After a timeout or a restart, the
    /// runtime may still be starting it, and it would then run beside its successor.
    pub(super) async fn kill_unstarted(
        &mut self,
        pod: &Arc<Pod>,
        observed: &RuntimePodStatus,
        name: &str,
    ) -> Result<(), RetryAt> {
        let is_created =
            |it: &RuntimeContainer| it.status.state() == ContainerState::ContainerCreated;
        let Some(instance) = observed.latest(name).filter(|it| is_created(it)) else {
            return Ok(());
        };
        let retry = |_| RetryAt::after(RETRY_INTERVAL);
        // It may have started during the earlier steps of the plan.
        let before = self.observe(pod).await.map_err(retry)?;
        if !before.latest(name).is_some_and(is_created) {
            return Err(RetryAt::now());
        }
        // With a grace period it could exit with 0, and pass for completed.
        let stopped = self.shared.cri.stop_container(&instance.status.id, 0).await;
        stopped.map_err(|error| retry_time(pod, name, &error))?;
        let stopped = self.observe(pod).await.map_err(retry)?;
        let has_started =
            |it: &RuntimeContainer| it.is_running() || it.has_exited() && it.status.started_at != 0;
        if stopped.latest(name).is_some_and(has_started) {
            // The next plan applies the restart policy.
            return Err(RetryAt::now());
        }
        Ok(())
    }

    /// Stops one container while its pod keeps running.
    pub(super) async fn kill(
        &self,
        pod: &Pod,
        id: &str,
        name: &str,
        message: &str,
        cause: Cause,
    ) -> Result<(), RetryAt> {
        let member = pod.member(name);
        let container = member.as_ref().map(|member| &member.container);
        let probe = container.and_then(|container| match cause {
            Cause::Startup => container.startup_probe.as_ref(),
            Cause::Liveness => container.liveness_probe.as_ref(),
            Cause::Other => None,
        });
        let own = probe.and_then(|probe| probe.termination_grace_period_seconds);
        let grace = own.unwrap_or_else(|| grace(pod));
        let stopped = self.stop_one(pod, id, name, message, grace, async {}).await;
        stopped.map_err(|error| retry_time(pod, name, &error))
    }

    /// The signal waits for the hook and for `turn`, until the grace period is over.
    async fn stop_one(
        &self,
        pod: &Pod,
        id: &str,
        name: &str,
        message: &str,
        grace: i64,
        turn: impl Future<Output = ()>,
    ) -> Result<(), Status> {
        let started_at = Instant::now();
        let limit = Duration::from_secs(u64::try_from(grace).unwrap_or(0));
        if let Some(member) = pod.member(name) {
            self.container_event(pod, &member, EventType::Normal, "Killing", message);
            let lifecycle = member.container.lifecycle.as_ref();
            let handler = lifecycle.and_then(|lifecycle| lifecycle.pre_stop.as_ref());
            if let Some(handler) = handler.filter(|_| grace > 0) {
                let known = self.shared.table.newest(pod.uid());
                let ip = known.and_then(|(pod, _)| pod.status().pod_ip.clone());
                let ip = ip.unwrap_or_default();
                let run = hook::run(&self.shared.cri, id, &ip, &member, handler, limit);
                let outcome = tokio::time::timeout(limit, run).await;
                if outcome.is_ok_and(|outcome| !outcome.good) {
                    let text = "PreStopHook failed";
                    self.container_event(
                        pod,
                        &member,
                        EventType::Warning,
                        "FailedPreStopHook",
                        text,
                    );
                }
            }
        }
        _ = tokio::time::timeout(limit.saturating_sub(started_at.elapsed()), turn).await;
        let spent = i64::try_from(started_at.elapsed().as_secs()).unwrap_or(0);
        self.shared
            .cri
            .stop_container(id, grace.saturating_sub(spent).max(MIN_GRACE_SECONDS))
            .await
    }
}

/// A pod's grace period, in seconds.
pub(super) fn grace(pod: &Pod) -> i64 {
    let own = pod.spec().termination_grace_period_seconds.unwrap_or(GRACE);
    let requested = pod.metadata.deletion_grace_period_seconds;
    requested.unwrap_or(own)
}

fn retry_time(pod: &Pod, name: &str, error: &Status) -> RetryAt {
    tracing::warn!(pod = pod.full_name(), name, %error, "failed to stop container");
    RetryAt::after(RETRY_INTERVAL)
}
