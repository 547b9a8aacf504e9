//! HPA metric sources: reads one metric from its API, and computes the replica count that it recommends.
//!
//! | source | API |
//! |---|---|
//! | Resource, ContainerResource | `metrics.k8s.io` |
//! | Pods, Object | `custom.metrics.k8s.io`, in its preferred version |
//! | External | `external.metrics.k8s.io` |

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use api::quantity::{Format, Quantity};
use api::selector::{LabelSelector, SelectorError};
use jiff::Timestamp;
use k8s_openapi::api::autoscaling::v2::{
    ExternalMetricSource, ExternalMetricStatus, HPAScalingRules, HorizontalPodAutoscalerBehavior,
    MetricIdentifier, MetricSpec, MetricStatus, MetricTarget, MetricValueStatus,
    ObjectMetricSource, ObjectMetricStatus, PodsMetricSource, PodsMetricStatus,
};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as QuantityText;
use kube::Client;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reconcile::{call, discovery};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use super::status::{status, target};
use super::usage::{self, Proposal, Target, Usage};

/// The fraction by which a metric may differ from its target before the HPA scales, unless `behavior` sets another.
const DEFAULT_TOLERANCE: f64 = 0.1;
const CUSTOM: &str = "custom.metrics.k8s.io";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// Why a metric recommends nothing. The text goes into the HPA's status, as in Kubernetes.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("unknown metric source type {0:?}")]
    UnknownSource(String),
    #[error(
        "invalid resource metric source: neither an average utilization target nor an average value (usage) target \
         was set"
    )]
    NoResourceTarget,
    #[error("invalid pods metric source: no average value target was set")]
    NoPodsTarget,
    #[error("neither a value target nor an average value target was set")]
    NoValueTarget,
    #[error("unable to get metrics for resource: {0}")]
    Resource(Arc<reconcile::Error>),
    #[error("unable to get metric {name}: {cause}")]
    Pods { name: String, cause: ReadError },
    #[error("unable to get metric {name}: {object}/{cause}")]
    Object {
        name: String,
        object: String,
        cause: ReadError,
    },
    #[error("unable to get external metric {name}: {cause}")]
    External { name: String, cause: ReadError },
    #[error("unable to calculate ready pods: {0}")]
    ReadyPods(usage::Error),
    #[error(transparent)]
    Usage(#[from] usage::Error),
    #[error(transparent)]
    Selector(#[from] SelectorError),
}

/// Why the `custom` or the `external` metrics API has given no value.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error(
        "unable to fetch metrics from custom metrics API: no custom metrics API ({}) registered",
        CUSTOM
    )]
    NoCustomApi,
    #[error("unable to fetch metrics from {0} metrics API: {1}")]
    Fetch(&'static str, Box<reconcile::Error>),
    #[error("no metrics returned from {0} metrics API")]
    Empty(&'static str),
    #[error("the metric has no value")]
    NoValue,
    #[error("no matches for kind {kind:?} in version {api_version:?}")]
    UnknownKind { kind: String, api_version: String },
    #[error(transparent)]
    Discovery(Box<reconcile::Error>),
    #[error(transparent)]
    Selector(#[from] SelectorError),
}

/// What one metric recommends.
#[derive(Debug)]
pub(super) struct Recommendation {
    pub(super) replicas: i32,
    /// The metric, as events and conditions name it.
    pub(super) description: String,
    pub(super) status: MetricStatus,
}

/// The scale target of one reconcile.
pub(super) struct Workload<'a> {
    pub(super) client: &'a Client,
    pub(super) namespace: &'a str,
    /// The label selector of its pods.
    pub(super) selector: &'a str,
    pub(super) pods: Vec<Arc<Pod>>,
    pub(super) spec_replicas: i32,
    pub(super) status_replicas: i32,
    pub(super) behavior: Option<&'a HorizontalPodAutoscalerBehavior>,
    /// The PodMetrics, which all resource metrics share.
    pub(super) pod_metrics: OnceCell<Result<Vec<Value>, Arc<reconcile::Error>>>,
}

impl Workload<'_> {
    /// Reads a metric, and computes its recommendation.
    pub(super) async fn recommend(&self, metric: &MetricSpec) -> Result<Recommendation, Error> {
        let mut found = if let Some(source) = &metric.resource {
            self.resource(metric, (&source.name, ""), &source.target)
                .await
        } else if let Some(source) = &metric.container_resource {
            self.resource(metric, (&source.name, &source.container), &source.target)
                .await
        } else if let Some(source) = &metric.pods {
            self.per_pod(source).await
        } else if let Some(source) = &metric.object {
            self.object(source).await
        } else if let Some(source) = &metric.external {
            self.external(source).await
        } else {
            Err(Error::UnknownSource(metric.type_.clone()))
        }?;
        found.status.type_.clone_from(&metric.type_);
        Ok(found)
    }

    async fn resource(
        &self,
        metric: &MetricSpec,
        (resource, container): (&str, &str),
        wanted: &MetricTarget,
    ) -> Result<Recommendation, Error> {
        let target = target(wanted).ok_or(Error::NoResourceTarget)?;
        let (namespace, selector) = (self.namespace, escape(self.selector));
        let path = format!(
            "/apis/metrics.k8s.io/v1beta1/namespaces/{namespace}/pods?labelSelector={selector}"
        );
        let list = || async { self.list(&path).await.map_err(Arc::new) };
        let items = self.pod_metrics.get_or_init(list).await;
        let items = items
            .as_ref()
            .map_err(|error| Error::Resource(error.clone()))?;
        let usage = usage::read(items, resource, container);
        let proposal = self.propose(&usage, (resource, container), target)?;
        let description = match target {
            Target::Utilization(_) if container.is_empty() => {
                format!("{resource} resource utilization (percentage of request)")
            }
            Target::Utilization(_) => {
                format!("{resource} container resource utilization (percentage of request)")
            }
            Target::Value(_) => format!("{resource} resource"),
        };
        Ok(Recommendation {
            replicas: proposal.replicas,
            description,
            status: status(metric, proposal),
        })
    }

    async fn per_pod(&self, source: &PodsMetricSource) -> Result<Recommendation, Error> {
        let name = &source.metric.name;
        let target = milli(source.target.average_value.as_ref()).ok_or(Error::NoPodsTarget)?;
        let items = self.custom("pods/*", &source.metric, self.selector).await;
        let items = items.map_err(|cause| Error::Pods {
            name: name.clone(),
            cause,
        })?;
        let usage = items.iter().filter_map(|item| {
            let pod = call::text(item, "/describedObject/name");
            Some((pod.to_owned(), Usage::of_value(value_of(item)?)))
        });
        let proposal = self.propose(&usage.collect(), ("", ""), Target::Value(target))?;
        Ok(Recommendation {
            replicas: proposal.replicas,
            description: format!("pods metric {name}"),
            status: MetricStatus {
                pods: Some(PodsMetricStatus {
                    current: MetricValueStatus {
                        average_value: Some(quantity(proposal.average)),
                        ..MetricValueStatus::default()
                    },
                    metric: source.metric.clone(),
                }),
                ..MetricStatus::default()
            },
        })
    }

    async fn object(&self, source: &ObjectMetricSource) -> Result<Recommendation, Error> {
        let (object, name) = (&source.described_object, &source.metric.name);
        let read = async {
            let api_version = object.api_version.as_deref().unwrap_or("v1");
            let path = if (api_version, &*object.kind) == ("v1", "Namespace") {
                // An HPA sees only the metrics of its own namespace.
                "metrics".to_owned()
            } else {
                let resource = self.resource_of(api_version, &object.kind).await?;
                format!("{resource}/{}", escape(&object.name))
            };
            let items = self.custom(&path, &source.metric, "").await?;
            value_of(&items[0]).ok_or(ReadError::NoValue)
        };
        let total = read.await.map_err(|cause| Error::Object {
            name: name.clone(),
            object: format!("{} on {} {}", object.kind, self.namespace, object.name),
            cause,
        })?;
        let (replicas, current) = self.for_total(total, &source.target)?;
        Ok(Recommendation {
            replicas,
            description: format!("{} metric {name}", object.kind),
            status: MetricStatus {
                object: Some(ObjectMetricStatus {
                    current,
                    described_object: object.clone(),
                    metric: source.metric.clone(),
                }),
                ..MetricStatus::default()
            },
        })
    }

    async fn external(&self, source: &ExternalMetricSource) -> Result<Recommendation, Error> {
        let (namespace, name) = (self.namespace, &source.metric.name);
        let selector = selector_of(&source.metric)?;
        let path = format!(
            "/apis/external.metrics.k8s.io/v1beta1/namespaces/{namespace}/{}?labelSelector={}",
            escape(name),
            escape(&selector)
        );
        let failed = |cause| Error::External {
            name: format!("{namespace}/{name}/{selector}"),
            cause,
        };
        let items = self.list(&path).await;
        let items = items.map_err(|error| failed(ReadError::Fetch("external", error.into())))?;
        let total = items
            .iter()
            .filter_map(value_of)
            .reduce(i64::saturating_add);
        let total = total.ok_or_else(|| failed(ReadError::Empty("external")))?;
        let (replicas, current) = self.for_total(total, &source.target)?;
        Ok(Recommendation {
            replicas,
            description: match source.metric.selector {
                Some(_) => format!("external metric {name}({selector})"),
                None => format!("external metric {name}(nil)"),
            },
            status: MetricStatus {
                external: Some(ExternalMetricStatus {
                    current,
                    metric: source.metric.clone(),
                }),
                ..MetricStatus::default()
            },
        })
    }

    /// The replica count for a metric that each pod has.
    fn propose(
        &self,
        usage: &BTreeMap<String, Usage>,
        of: (&str, &str),
        target: Target,
    ) -> Result<Proposal, usage::Error> {
        let (current, now) = (self.spec_replicas, Timestamp::now());
        let within =
            |tolerance| usage::propose(&self.pods, usage, of, target, current, tolerance, now);
        within(self.tolerance(within(0.0)?.replicas > current))
    }

    /// The replica count and the status for a metric of the workload as a whole, in thousandths.
    #[allow(clippy::cast_possible_truncation, reason = "saturates")]
    fn for_total(
        &self,
        total: i64,
        target: &MetricTarget,
    ) -> Result<(i32, MetricValueStatus), Error> {
        let is_tolerated = |ratio: f64| (ratio - 1.0).abs() <= self.tolerance(ratio > 1.0);
        let mut current = MetricValueStatus::default();
        let replicas = match (
            &*target.type_,
            milli(target.value.as_ref()),
            milli(target.average_value.as_ref()),
        ) {
            ("AverageValue", _, Some(per_pod)) | (_, None, Some(per_pod)) => {
                let (needed, running) = (total as f64 / per_pod as f64, self.status_replicas);
                let average = total as f64 / f64::from(running.max(1));
                current.average_value = Some(quantity(average.ceil() as i64));
                match is_tolerated(needed / f64::from(running)) {
                    true => running,
                    false => needed.ceil() as i32,
                }
            }
            (_, Some(value), _) => {
                let ratio = total as f64 / value as f64;
                current.value = Some(quantity(total));
                if self.spec_replicas == 0 {
                    ratio.ceil() as i32
                } else if is_tolerated(ratio) {
                    self.spec_replicas
                } else {
                    (ratio * self.ready_pods()? as f64).ceil() as i32
                }
            }
            _ => return Err(Error::NoValueTarget),
        };
        Ok((replicas.max(0), current))
    }

    fn ready_pods(&self) -> Result<usize, Error> {
        if self.pods.is_empty() {
            return Err(Error::ReadyPods(usage::Error::NoPods));
        }
        let running = self
            .pods
            .iter()
            .filter(|pod| usage::phase(pod) == "Running");
        let conditions = running.filter_map(|pod| usage::ready_condition(pod));
        Ok(conditions.filter(|ready| ready.status == "True").count())
    }

    fn tolerance(&self, is_scale_up: bool) -> f64 {
        let rules: Option<&HPAScalingRules> =
            self.behavior.and_then(|behavior| match is_scale_up {
                true => behavior.scale_up.as_ref(),
                false => behavior.scale_down.as_ref(),
            });
        let given = rules.and_then(|rules| milli(rules.tolerance.as_ref()));
        given.map_or(DEFAULT_TOLERANCE, |thousandths| thousandths as f64 / 1000.0)
    }

    /// Reads at least one value of a custom metric. `objects` is the path of what it describes, within the namespace.
    async fn custom(
        &self,
        objects: &str,
        metric: &MetricIdentifier,
        selector: &str,
    ) -> Result<Vec<Value>, ReadError> {
        let group = call::get(self.client, &format!("/apis/{CUSTOM}")).await;
        let group = group.map_err(|_| ReadError::NoCustomApi)?;
        let path = format!(
            "/apis/{CUSTOM}/{}/namespaces/{}/{objects}/{}?labelSelector={}&metricLabelSelector={}",
            call::text(&group, "/preferredVersion/version"),
            self.namespace,
            escape(&metric.name),
            escape(selector),
            escape(&selector_of(metric)?)
        );
        let items = self.list(&path).await;
        let items = items.map_err(|error| ReadError::Fetch("custom", error.into()))?;
        if items.is_empty() {
            return Err(ReadError::Empty("custom"));
        }
        Ok(items)
    }

    /// The resource of a kind, as `ingresses.networking.k8s.io`.
    async fn resource_of(&self, api_version: &str, kind: &str) -> Result<String, ReadError> {
        let catalog = discovery::discover(self.client).await;
        let catalog = catalog.map_err(|error| ReadError::Discovery(error.into()))?;
        let found = catalog.by_group_kind(api_version, kind);
        let found = found.ok_or_else(|| ReadError::UnknownKind {
            kind: kind.to_owned(),
            api_version: api_version.to_owned(),
        })?;
        Ok(match &*found.group {
            "" => found.plural.clone(),
            group => format!("{}.{group}", found.plural),
        })
    }

    async fn list(&self, path: &str) -> Result<Vec<Value>, reconcile::Error> {
        let list = call::get(self.client, path).await?;
        Ok(call::array(&list, "/items").to_vec())
    }
}

/// Lists the pods of a scale target. The shared informer has them without their resource requests.
pub(super) async fn list_pods(
    client: &Client,
    namespace: &str,
    selector: &str,
) -> Result<Vec<Arc<Pod>>, reconcile::Error> {
    let selector = escape(selector);
    let path = format!("/api/v1/namespaces/{namespace}/pods?labelSelector={selector}");
    let decode = |pod| {
        let failed =
            |error| reconcile::Error::Malformed(format!("failed to decode a pod: {error}"));
        reconcile::decode::from_value(pod)
            .map(Arc::new)
            .map_err(failed)
    };
    call::list(client, &path)
        .await?
        .into_iter()
        .map(decode)
        .collect()
}

fn escape(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

fn selector_of(metric: &MetricIdentifier) -> Result<String, SelectorError> {
    let Some(selector) = &metric.selector else {
        return Ok(String::new());
    };
    Ok(LabelSelector::from_object(&json!(selector))?.to_string())
}

/// The value of a custom or external metric, in thousandths.
fn value_of(item: &Value) -> Option<i64> {
    Some(Quantity::parse(item["value"].as_str()?).ok()?.milli_value())
}

fn milli(quantity: Option<&QuantityText>) -> Option<i64> {
    Some(Quantity::parse(&quantity?.0).ok()?.milli_value())
}

fn quantity(thousandths: i64) -> QuantityText {
    QuantityText(Quantity::milli(thousandths, Format::DecimalSi).to_string())
}
