//! HorizontalPodAutoscaler (HPA) controller: scales a workload by resource, custom and external metrics.
//!
//! Each HPA is reconciled every 15 s. A workload at zero replicas stays there, unless the HPA itself scaled it to zero.
//!
//! Source of the rules: Kubernetes, `pkg/controller/podautoscaler`.

pub(crate) mod behavior;
mod metrics;
mod selectors;
mod status;
pub(crate) mod usage;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use api::selector::LabelSelector;
use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::autoscaling::v2::{HorizontalPodAutoscaler, MetricStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::Client;
use parking_lot::Mutex;
use reconcile::events::{EventType, Recorder};
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error, FailureLog, call, discovery};
use serde_json::Value;
use tokio::sync::OnceCell;
use tokio_util::sync::CancellationToken;

use crate::shared_informers::SharedInformers;
use crate::work::{WORKERS, work};
use behavior::ScalingHistory;
use metrics::Workload;
use selectors::Selectors;
use status::{is_true, reason, set};

const NAME: &str = "horizontal-pod-autoscaler-controller";
/// The interval between reconciles of each HPA.
const PERIOD: Duration = Duration::from_secs(15);
/// The condition that distinguishes a workload that the HPA scaled to zero from one that its owner paused.
const SCALED_TO_ZERO: &str = "ScaledToZero";

/// The HorizontalPodAutoscaler controller.
#[derive(Debug)]
pub(crate) struct Autoscalers {
    informers: SharedInformers,
}

impl Autoscalers {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

#[async_trait]
impl Controller for Autoscalers {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let autoscalers = &self.informers.autoscalers;
        let queue = Arc::new(Queue::new(PERIOD).named("horizontalpodautoscaler"));
        let add = queue.clone();
        let _autoscalers = autoscalers.listen(&client, move |change| {
            let generation = |it: &Arc<HorizontalPodAutoscaler>| it.metadata.generation;
            // A status update triggers no reconcile.
            if change.old.as_ref().map(generation) != change.new.as_ref().map(generation) {
                add.add(change.key.clone());
            }
        });
        autoscalers.synced().await;
        let sync = Sync {
            events: Recorder::new(&client, "horizontal-pod-autoscaler"),
            informers: &self.informers,
            client,
            history: Mutex::default(),
            selectors: Mutex::default(),
            failures: FailureLog::default(),
        };
        let keys = || autoscalers.keys();
        work(&stop, &queue, WORKERS, NAME, keys, |key: Key| {
            sync.sync(key)
        })
        .await
    }
}

struct Sync<'a> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
    history: Mutex<HashMap<Key, ScalingHistory>>,
    selectors: Mutex<Selectors>,
    failures: FailureLog,
}

impl Sync<'_> {
    async fn sync(&self, key: Key) -> Result<Next, Error> {
        let Some(known) = self.informers.autoscalers.get(&key) else {
            self.history.lock().remove(&key);
            self.selectors.lock().remove(&key);
            return Ok(Next::Done);
        };
        let mut autoscaler = HorizontalPodAutoscaler::clone(&known);
        let done = self.scale(&key, &mut autoscaler).await;
        if autoscaler.status != known.status {
            match self
                .informers
                .autoscalers
                .replace_status(&self.client, &autoscaler)
                .await
            {
                Err(error) if !error.is_not_found() => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        self.failures.track("autoscale", &key, &done);
        Ok(Next::After(PERIOD))
    }

    async fn scale(
        &self,
        key: &Key,
        autoscaler: &mut HorizontalPodAutoscaler,
    ) -> Result<(), Error> {
        let (path, scale) = match self.target(key, autoscaler).await {
            Ok(found) => found,
            Err(error) => {
                if error.is_not_found() {
                    self.selectors.lock().remove(key);
                }
                self.events.record(
                    autoscaler,
                    EventType::Warning,
                    "FailedGetScale",
                    error.to_string(),
                );
                let message = format!(
                    "the HPA controller was unable to get the target's current scale: {error}"
                );
                set(autoscaler, "AbleToScale", false, "FailedGetScale", &message);
                return Err(error);
            }
        };
        let message = "the HPA controller was able to get the target's current scale";
        set(
            autoscaler,
            "AbleToScale",
            true,
            "SucceededGetScale",
            message,
        );
        let current = scale["spec"]["replicas"].as_i64().unwrap_or_default();
        let current = i32::try_from(current).unwrap_or(i32::MAX);
        let (least, most) = (
            autoscaler.spec.min_replicas.unwrap_or(1),
            autoscaler.spec.max_replicas,
        );
        let status = autoscaler.status.get_or_insert_default();
        status.current_replicas = Some(current).filter(|current| *current > 0);
        status.current_metrics = None;
        status.observed_generation = autoscaler.metadata.generation;
        let (wanted, why) = if current == 0 && !is_true(autoscaler, SCALED_TO_ZERO) {
            let message = "scaling is disabled since the replica count of the target is zero";
            set(
                autoscaler,
                "ScalingActive",
                false,
                "ScalingDisabled",
                message,
            );
            (0, String::new())
        } else if current > most {
            (
                most,
                "Current number of replicas above Spec.MaxReplicas".to_owned(),
            )
        } else if current < least {
            (
                least,
                "Current number of replicas below Spec.MinReplicas".to_owned(),
            )
        } else {
            let measured = self.measure(key, autoscaler, &scale, current).await;
            measured.inspect_err(|error| {
                let reason = "FailedComputeMetricsReplicas";
                self.events
                    .record(autoscaler, EventType::Warning, reason, error.to_string());
            })?
        };
        if wanted != current {
            self.rescale(autoscaler, &path, wanted, &why).await?;
            let now = Timestamp::now();
            self.history
                .lock()
                .entry(key.clone())
                .or_default()
                .change(wanted - current, now);
            autoscaler.status.get_or_insert_default().last_scale_time = Some(Time(now));
        }
        if wanted > 0 && is_true(autoscaler, SCALED_TO_ZERO) {
            let message = "the HPA controller did not scale the workload to zero";
            set(
                autoscaler,
                SCALED_TO_ZERO,
                false,
                "NotScaledToZero",
                message,
            );
        }
        autoscaler.status.get_or_insert_default().desired_replicas = wanted;
        Ok(())
    }

    /// Writes the `scale` subresource at `path`, and reports the outcome.
    async fn rescale(
        &self,
        autoscaler: &mut HorizontalPodAutoscaler,
        path: &str,
        wanted: i32,
        why: &str,
    ) -> Result<(), Error> {
        let written = call::edit(&self.client, path, |scale| {
            scale["spec"]["replicas"] = wanted.into();
            Ok(true)
        });
        if let Err(error) = written.await {
            let message = format!("New size: {wanted}; reason: {why}; error: {error}");
            self.events
                .record(autoscaler, EventType::Warning, "FailedRescale", message);
            let message =
                format!("the HPA controller was unable to update the target scale: {error}");
            set(
                autoscaler,
                "AbleToScale",
                false,
                "FailedUpdateScale",
                &message,
            );
            return Err(error);
        }
        let message = format!("the HPA controller was able to update the target scale to {wanted}");
        set(
            autoscaler,
            "AbleToScale",
            true,
            "SucceededRescale",
            &message,
        );
        let message = format!("New size: {wanted}; reason: {why}");
        self.events
            .record(autoscaler, EventType::Normal, "SuccessfulRescale", message);
        if wanted == 0 {
            let message = "the HPA controller scaled the workload to zero";
            set(autoscaler, SCALED_TO_ZERO, true, SCALED_TO_ZERO, message);
        }
        Ok(())
    }

    /// The `scale` subresource of the target, and its path.
    async fn target(
        &self,
        key: &Key,
        autoscaler: &HorizontalPodAutoscaler,
    ) -> Result<(String, Value), Error> {
        let target = &autoscaler.spec.scale_target_ref;
        let version = target
            .api_version
            .clone()
            .unwrap_or_else(|| "v1".to_owned());
        let resource = match (version.as_str(), target.kind.as_str()) {
            ("apps/v1", "Deployment") => apps("deployments", "Deployment"),
            ("apps/v1", "StatefulSet") => apps("statefulsets", "StatefulSet"),
            ("apps/v1", "ReplicaSet") => apps("replicasets", "ReplicaSet"),
            (version, kind) => {
                let catalog = discovery::discover(&self.client).await?;
                let found = catalog.by_group_kind(version, kind).cloned();
                found.ok_or_else(|| Error::NoMapping {
                    api_version: version.to_owned(),
                    kind: kind.to_owned(),
                })?
            }
        };
        let path = format!("{}/scale", resource.object(&key.namespace, &target.name));
        let scale = call::get(&self.client, &path).await?;
        Ok((path, scale))
    }

    /// The replica count that the metrics recommend.
    async fn measure(
        &self,
        key: &Key,
        autoscaler: &mut HorizontalPodAutoscaler,
        scale: &Value,
        current: i32,
    ) -> Result<(i32, String), Error> {
        let selector = call::text(scale, "/status/selector").to_owned();
        if selector.is_empty() {
            let message = "the HPA target's scale is missing a selector";
            set(
                autoscaler,
                "ScalingActive",
                false,
                "InvalidSelector",
                message,
            );
            return Err(Error::Malformed("selector is required".to_owned()));
        }
        let parsed =
            LabelSelector::parse(&selector).map_err(|error| Error::Malformed(error.to_string()))?;
        self.selectors.lock().insert(key.clone(), parsed);
        let pods = metrics::list_pods(&self.client, &key.namespace, &selector).await?;
        let owners = self.selectors.lock().selecting(&key.namespace, &pods);
        if owners.len() > 1 {
            let owners = owners.join(" ");
            let message =
                format!("pods by selector {selector} are controlled by multiple HPAs: [{owners}]");
            let reason = "AmbiguousSelector";
            self.events
                .record(autoscaler, EventType::Warning, reason, message.clone());
            set(autoscaler, "ScalingActive", false, reason, &message);
            return Err(Error::Malformed(message));
        }
        let behavior = autoscaler.spec.behavior.clone();
        let status_replicas = scale["status"]["replicas"].as_i64().unwrap_or_default();
        let workload = Workload {
            client: &self.client,
            namespace: &key.namespace,
            selector: &selector,
            pods,
            spec_replicas: current,
            status_replicas: i32::try_from(status_replicas).unwrap_or(i32::MAX),
            behavior: behavior.as_ref(),
            pod_metrics: OnceCell::new(),
        };
        let (recommended, name) = self.recommend(autoscaler, &workload).await?;
        let message =
            format!("the HPA was able to successfully calculate a replica count from {name}");
        set(
            autoscaler,
            "ScalingActive",
            true,
            "ValidMetricFound",
            &message,
        );
        let range = (
            autoscaler.spec.min_replicas.unwrap_or(1),
            autoscaler.spec.max_replicas,
        );
        let decision = {
            let mut history = self.history.lock();
            let history = history.entry(key.clone()).or_default();
            history.decide(
                behavior.as_ref(),
                current,
                recommended,
                range,
                Timestamp::now(),
            )
        };
        set(
            autoscaler,
            "AbleToScale",
            true,
            decision.able.0,
            decision.able.1,
        );
        let (is_limited, reason, message) = decision.limited;
        set(autoscaler, "ScalingLimited", is_limited, reason, message);
        let why = if decision.replicas > current {
            format!("{name} above target")
        } else {
            "All metrics below target".to_owned()
        };
        Ok((decision.replicas, why))
    }

    /// The highest replica count that any metric recommends, and the description of that metric.
    async fn recommend(
        &self,
        autoscaler: &mut HorizontalPodAutoscaler,
        workload: &Workload<'_>,
    ) -> Result<(i32, String), Error> {
        let current = workload.spec_replicas;
        let metrics = autoscaler.spec.metrics.clone().unwrap_or_default();
        let mut best: Option<(i32, String)> = None;
        let (mut statuses, mut failed) = (Vec::new(), None);
        for metric in &metrics {
            match workload.recommend(metric).await {
                Ok(found) => {
                    statuses.push(found.status);
                    if best
                        .as_ref()
                        .is_none_or(|(replicas, _)| found.replicas > *replicas)
                    {
                        best = Some((found.replicas, found.description));
                    }
                }
                Err(error) => {
                    let error = error.to_string();
                    // Clients pair `currentMetrics` with `spec.metrics` by position.
                    statuses.push(MetricStatus::default());
                    self.events.record(
                        autoscaler,
                        EventType::Warning,
                        reason(metric),
                        error.clone(),
                    );
                    failed = failed.or(Some((reason(metric), error)));
                }
            }
        }
        autoscaler.status.get_or_insert_default().current_metrics =
            Some(statuses).filter(|it| !it.is_empty());
        let shrinks = best
            .as_ref()
            .is_none_or(|(replicas, _)| *replicas < current);
        // Never scale down while a metric is missing: it might require more replicas.
        if let Some((reason, error)) = failed.filter(|_| shrinks) {
            let message = format!("the HPA was unable to compute the replica count: {error}");
            set(autoscaler, "ScalingActive", false, reason, &message);
            return Err(Error::Malformed(error));
        }
        Ok(best.unwrap_or((current, String::new())))
    }
}

fn apps(plural: &str, kind: &str) -> discovery::Resource {
    discovery::Resource {
        group: "apps".to_owned(),
        ..discovery::Resource::core(plural, kind, true)
    }
}
