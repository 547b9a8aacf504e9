//! HPA status: metric targets, `currentMetrics` and conditions.

use jiff::Timestamp;
use k8s_openapi::api::autoscaling::v2::{
    ContainerResourceMetricStatus, HorizontalPodAutoscaler, HorizontalPodAutoscalerCondition,
    HorizontalPodAutoscalerStatus, MetricSpec, MetricStatus, MetricTarget, MetricValueStatus,
    ResourceMetricStatus,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::usage::{Proposal, Target};

/// The target of a resource metric.
pub(super) fn target(wanted: &MetricTarget) -> Option<Target> {
    let value = wanted.average_value.as_ref();
    let value = value.and_then(|value| api::quantity::Quantity::parse(&value.0).ok());
    let value = value.map(|value| Target::Value(value.milli_value()));
    value.or(wanted.average_utilization.map(Target::Utilization))
}

/// The condition's reason for a failure to get a metric of this type.
pub(super) fn reason(metric: &MetricSpec) -> &'static str {
    match metric.type_.as_str() {
        "Resource" => "FailedGetResourceMetric",
        "ContainerResource" => "FailedGetContainerResourceMetric",
        "Pods" => "FailedGetPodsMetric",
        "Object" => "FailedGetObjectMetric",
        _ => "FailedGetExternalMetric",
    }
}

/// The entry of a metric in `status.currentMetrics`.
pub(super) fn status(metric: &MetricSpec, found: Proposal) -> MetricStatus {
    let value = |resource: &str| {
        // CPU is formatted in millicores, other resources in whole units.
        let text = if resource == "cpu" {
            format!("{}m", found.average)
        } else {
            (found.average / 1000).to_string()
        };
        MetricValueStatus {
            average_utilization: found.utilization,
            average_value: Some(Quantity(text)),
            value: None,
        }
    };
    MetricStatus {
        resource: metric.resource.as_ref().map(|it| ResourceMetricStatus {
            current: value(&it.name),
            name: it.name.clone(),
        }),
        container_resource: metric.container_resource.as_ref().map(|it| {
            ContainerResourceMetricStatus {
                container: it.container.clone(),
                current: value(&it.name),
                name: it.name.clone(),
            }
        }),
        type_: metric.type_.clone(),
        ..MetricStatus::default()
    }
}

/// Whether the HPA has this condition, with the status `True`.
pub(super) fn is_true(autoscaler: &HorizontalPodAutoscaler, kind: &str) -> bool {
    let status = autoscaler.status.iter();
    let mut conditions = status.flat_map(|status| status.conditions.iter().flatten());
    conditions.any(|condition| condition.type_ == kind && condition.status == "True")
}

/// Sets a condition, and keeps its `lastTransitionTime` if the status is unchanged.
pub(super) fn set(
    autoscaler: &mut HorizontalPodAutoscaler,
    kind: &str,
    is_true: bool,
    reason: &str,
    message: &str,
) {
    let status: &mut HorizontalPodAutoscalerStatus = autoscaler.status.get_or_insert_default();
    let all = status.conditions.get_or_insert_default();
    let value = if is_true { "True" } else { "False" };
    let known = all.iter_mut().find(|condition| condition.type_ == kind);
    let since = known
        .as_ref()
        .filter(|it| it.status == value)
        .and_then(|it| it.last_transition_time.clone());
    let condition = HorizontalPodAutoscalerCondition {
        last_transition_time: since.or_else(|| Some(Time(Timestamp::now()))),
        message: Some(message.to_owned()),
        observed_generation: None,
        reason: Some(reason.to_owned()),
        status: value.to_owned(),
        type_: kind.to_owned(),
    };
    match known {
        Some(known) => *known = condition,
        None => all.push(condition),
    }
}
