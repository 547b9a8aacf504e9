//! The annotation with the time of the change that an EndpointSlice's write results from. kube-proxy measures its network
//! programming latency from it.

use std::collections::HashSet;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::ResourceExt as _;

use super::pack::{Plan, endpoints};
use crate::pod_summary::PodSummary;
use crate::pods;

const ANNOTATION: &str = "endpoints.kubernetes.io/last-change-trigger-time";

/// Annotates the planned writes. The annotation is removed if the change has no known time, as a deletion has not.
pub(super) fn annotate(
    plan: &mut Plan,
    service: &Service,
    pods: &[Arc<PodSummary>],
    existing: &[Arc<EndpointSlice>],
) {
    let time = std::cell::LazyCell::new(|| time(service, pods, existing));
    for slice in plan.create.iter_mut().chain(&mut plan.update) {
        match *time {
            Some(time) => slice
                .annotations_mut()
                .insert(ANNOTATION.to_owned(), time.to_string()),
            None => slice.annotations_mut().remove(ANNOTATION),
        };
        slice.metadata.annotations.take_if(|all| all.is_empty());
    }
}

/// The creation of a new Service, or else the oldest change of readiness that the slices do not show yet.
fn time(
    service: &Service,
    selected: &[Arc<PodSummary>],
    existing: &[Arc<EndpointSlice>],
) -> Option<Timestamp> {
    let created = service.creation_timestamp()?.0;
    if existing.is_empty() {
        return Some(created);
    }
    let published = existing.iter().flat_map(|slice| endpoints(slice));
    let serving: HashSet<_> = published
        .filter(|it| {
            it.conditions
                .as_ref()
                .is_some_and(|it| it.serving == Some(true))
        })
        .filter_map(|it| it.target_ref.as_ref()?.uid.as_deref())
        .collect();
    let changed = selected
        .iter()
        .filter(|pod| pods::is_ready(pod) != serving.contains(pod.uid.as_str()));
    let times = changed.filter_map(|pod| pod.readiness_changed);
    times.map(|time| time.max(created)).min()
}
