//! HPA replica calculator: the replica count at which average pod usage meets the target.
//!
//! Unready pods count as using nothing, and pods without metrics count as using whatever argues against a change, so
//! that neither a pod's startup nor a gap in the metrics makes the replica count flap.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use api::pod_resources::{self, Field, Options};
use api::quantity::Quantity;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::PodCondition;
use k8s_openapi::api::core::v1::{Container, Pod};
use kube::ResourceExt;
use reconcile::pod_resources::TypedPod;
use serde_json::Value;

/// The CPU initialization period: how long after its start a pod's CPU usage may be due to startup.
const CPU_INITIALIZATION_PERIOD: SignedDuration = SignedDuration::from_mins(5);
/// How long after its start a pod may become ready for the first time.
const INITIAL_READINESS_DELAY: SignedDuration = SignedDuration::from_secs(30);

/// Why no replica count can be computed, with the same message as Kubernetes.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Error {
    #[error("no pods returned by selector while calculating replica count")]
    NoPods,
    #[error("did not receive metrics for targeted pods (pods might be unready)")]
    NoMetrics,
    #[error("container {container} not found in Pod {pod}")]
    UnknownContainer { container: String, pod: String },
    #[error("missing pod-level request for {resource} in Pod {pod}")]
    PodRequest { resource: String, pod: String },
    #[error("missing request for {resource} in container {container} of Pod {pod}")]
    ContainerRequest {
        resource: String,
        container: String,
        pod: String,
    },
}

/// A pod's usage in milli-units, and when it was measured.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Usage {
    value: i64,
    at: Timestamp,
    window: SignedDuration,
}

impl Usage {
    /// The value of a custom metric, whose time does not matter.
    pub(super) fn of_value(value: i64) -> Self {
        Self {
            value,
            at: Timestamp::UNIX_EPOCH,
            window: SignedDuration::ZERO,
        }
    }
}

/// The target usage per pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// A percentage of the pod's request.
    Utilization(i32),
    /// An absolute value, in milli-units.
    Value(i64),
}

/// A proposed replica count, with the usage that it is based on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Proposal {
    /// The number of pods.
    pub(crate) replicas: i32,
    /// The current usage as a percentage of the requests, for a utilization target.
    pub(crate) utilization: Option<i32>,
    /// The current average usage per pod, in milli-units.
    pub(crate) average: i64,
}

/// Reads a list of `PodMetrics`, for one resource, of one container or of all together.
#[must_use]
pub(crate) fn read(items: &[Value], resource: &str, container: &str) -> BTreeMap<String, Usage> {
    let read = |item: &Value| {
        let text = |pointer| reconcile::call::text(item, pointer);
        let window = api::wire::parse_duration(text("/window")).unwrap_or(60_000_000_000);
        let containers = reconcile::call::array(item, "/containers").iter();
        let containers = containers.filter(|it| container.is_empty() || it["name"] == container);
        let values: Option<Vec<i64>> = containers
            .map(|it| {
                Some(
                    Quantity::parse(it["usage"][resource].as_str()?)
                        .ok()?
                        .milli_value(),
                )
            })
            .collect();
        let usage = Usage {
            value: values.filter(|values| !values.is_empty())?.iter().sum(),
            at: text("/timestamp").parse().ok()?,
            window: SignedDuration::from_nanos(window),
        };
        Some((text("/metadata/name").to_owned(), usage))
    };
    items.iter().filter_map(read).collect()
}

/// How a pod enters the replica calculation.
#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Ready(i64),
    NotReady,
    Unknown,
    Gone,
}

pub(super) fn phase(pod: &Pod) -> &str {
    let phase = pod.status.as_ref().and_then(|it| it.phase.as_deref());
    phase.unwrap_or_default()
}

pub(super) fn ready_condition(pod: &Pod) -> Option<&PodCondition> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    conditions.iter().find(|it| it.type_ == "Ready")
}

fn state(pod: &Pod, usage: Option<&Usage>, resource: &str, now: Timestamp) -> State {
    if pod.metadata.deletion_timestamp.is_some() || phase(pod) == "Failed" {
        return State::Gone;
    }
    if phase(pod) == "Pending" {
        return State::NotReady;
    }
    let Some(usage) = usage else {
        return State::Unknown;
    };
    if resource != "cpu" {
        return State::Ready(usage.value);
    }
    let start = pod
        .status
        .as_ref()
        .and_then(|status| status.start_time.as_ref());
    let ready = ready_condition(pod);
    let (Some(start), Some(ready)) = (start, ready) else {
        return State::NotReady;
    };
    let since = ready
        .last_transition_time
        .as_ref()
        .map_or(start.0, |time| time.0);
    let is_ready = ready.status == "True";
    let is_starting = reconcile::time::add(start.0, CPU_INITIALIZATION_PERIOD) > now;
    let is_measured = usage.at >= reconcile::time::add(since, usage.window);
    let was_never_ready = reconcile::time::add(start.0, INITIAL_READINESS_DELAY) > since;
    if (is_starting && !(is_ready && is_measured)) || (!is_starting && !is_ready && was_never_ready)
    {
        return State::NotReady;
    }
    State::Ready(usage.value)
}

/// A pod's request of a resource, in milli-units.
fn request(pod: &Pod, resource: &str, container: &str) -> Result<i64, Error> {
    if container.is_empty() && pod_resources::sets_pod_level(&TypedPod(pod), Field::Requests) {
        let options = Options {
            skip_overhead: true,
            ..Options::default()
        };
        let total = pod_resources::total(&TypedPod(pod), Field::Requests, options);
        return total
            .get(resource)
            .map(Quantity::milli_value)
            .ok_or_else(|| Error::PodRequest {
                resource: resource.to_owned(),
                pod: pod.name_any(),
            });
    }
    let spec = pod.spec.clone().unwrap_or_default();
    let sidecars = spec.init_containers.unwrap_or_default().into_iter();
    let sidecars = sidecars.filter(|it| it.restart_policy.as_deref() == Some("Always"));
    let all = spec.containers.into_iter().chain(sidecars);
    let mut all = all
        .filter(|it| container.is_empty() || it.name == container)
        .peekable();
    if all.peek().is_none() {
        return Err(Error::UnknownContainer {
            container: container.to_owned(),
            pod: pod.name_any(),
        });
    }
    let of = |container: Container| -> Result<i64, Error> {
        let requests = container.resources.and_then(|resources| resources.requests);
        let found = requests.and_then(|requests| requests.get(resource).cloned());
        let found = found.and_then(|quantity| Quantity::parse(&quantity.0).ok());
        let found = found.ok_or_else(|| Error::ContainerRequest {
            resource: resource.to_owned(),
            container: container.name,
            pod: pod.name_any(),
        });
        Ok(found?.milli_value())
    };
    all.map(of).sum()
}

/// The total of the values in pairs of value and request. An adapter can report any value.
fn sum(pairs: &[(i64, i64)]) -> i64 {
    pairs
        .iter()
        .map(|(value, _)| *value)
        .fold(0, i64::saturating_add)
}

/// Computes the replica count at which each pod's usage meets the target.
pub(super) fn propose(
    pods: &[Arc<Pod>],
    usage: &BTreeMap<String, Usage>,
    (resource, container): (&str, &str),
    target: Target,
    current: i32,
    tolerance: f64,
    now: Timestamp,
) -> Result<Proposal, Error> {
    if pods.is_empty() {
        return Err(Error::NoPods);
    }
    let mut all = Vec::new();
    for pod in pods {
        let state = state(pod, usage.get(&pod.name_any()), resource, now);
        if state != State::Gone {
            let request = match target {
                Target::Utilization(_) => request(pod, resource, container)?,
                Target::Value(_) => 0,
            };
            all.push((state, request));
        }
    }
    let ratio = |values: &[(i64, i64)]| {
        let used = sum(values);
        #[allow(clippy::cast_precision_loss, reason = "a ratio")]
        match target {
            Target::Utilization(percent) => {
                let requested: i64 = values.iter().map(|(_, request)| request).sum();
                100.0 * used as f64 / requested.max(1) as f64 / f64::from(percent)
            }
            Target::Value(value) => used as f64 / values.len().max(1) as f64 / value.max(1) as f64,
        }
    };
    let known = all.iter().filter_map(|(state, request)| match state {
        State::Ready(value) => Some((*value, *request)),
        _ => None,
    });
    let known: Vec<(i64, i64)> = known.collect();
    if known.is_empty() {
        return Err(Error::NoMetrics);
    }
    let first = ratio(&known);
    let used = sum(&known);
    let requested: i64 = known.iter().map(|(_, request)| request).sum();
    let count = i64::try_from(known.len()).unwrap_or(i64::MAX);
    let percent = i32::try_from(used.saturating_mul(100) / requested.max(1)).unwrap_or(i32::MAX);
    let proposal = |replicas| Proposal {
        replicas,
        utilization: matches!(target, Target::Utilization(_)).then_some(percent),
        average: used / count,
    };
    let guessed = all.iter().filter_map(|(state, request)| match state {
        State::Ready(value) => Some((*value, *request)),
        State::NotReady if first > 1.0 => Some((0, *request)),
        State::Unknown if first > 1.0 => Some((0, *request)),
        State::Unknown => Some(match target {
            Target::Utilization(percent) => (request * i64::from(percent.max(100)) / 100, *request),
            Target::Value(value) => (value, *request),
        }),
        State::NotReady | State::Gone => None,
    });
    let guessed: Vec<(i64, i64)> = guessed.collect();
    let second = ratio(&guessed);
    let is_near = (second - 1.0).abs() <= tolerance;
    // Assumed values may dampen a change, but not reverse it.
    if is_near || (first < 1.0) != (second < 1.0) {
        return Ok(proposal(current));
    }
    #[allow(
        clippy::cast_possible_truncation,
        clippy::cast_precision_loss,
        reason = "a number of pods"
    )]
    let replicas = (second * guessed.len() as f64).ceil() as i32;
    let is_reversed = (second < 1.0 && replicas > current) || (second > 1.0 && replicas < current);
    Ok(proposal(if is_reversed { current } else { replicas }))
}
