//! A pod's total resource requests and limits, as admission, quotas, the scheduler and the kubelet count them.
//!
//! Containers and sidecars run together, so they add up. Any other init container runs alone, beside the sidecars
//! that precede it; the peak counts. Pod-level resources replace that total, and the overhead is added last.
//!
//! Pods are read through [`PodView`]: [`JsonPod`] is the view of an unstructured pod, and the crate `reconcile` has
//! the one of k8s-openapi's type.
//!
//! Source of the rules: k8s.io/component-helpers, `resource`.

mod json;
mod qos;
#[cfg(test)]
mod tests;

pub use json::JsonPod;
pub use qos::QosClass;

use crate::quantity::Quantity;
use crate::resource_list::{ResourceList, add, max};

/// One half of a `resources` field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    /// `resources.requests`.
    Requests,
    /// `resources.limits`.
    Limits,
}

impl Field {
    /// The JSON field name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Requests => "requests",
            Self::Limits => "limits",
        }
    }
}

/// A container's spec, reduced to one [`Field`]. `L` is an unparsed resource list.
#[derive(Clone, Copy, Debug)]
pub struct ContainerSpec<'a, L> {
    /// The container's name.
    pub name: &'a str,
    /// Whether its `restartPolicy` is `Always`, which makes an init container a sidecar.
    pub restarts_always: bool,
    /// Its requests or limits.
    pub resources: Option<&'a L>,
}

/// The resources in the status of a container or pod, which differ from the spec during an in-place resize.
#[derive(Clone, Copy, Debug)]
pub struct StatusResources<'a, L> {
    /// `allocatedResources`: the requests that the kubelet has admitted.
    pub allocated: Option<&'a L>,
    /// `resources`: the requests or limits that the runtime has applied.
    pub actuated: Option<&'a L>,
}

/// Borrowed access to the fields of a pod that its totals depend on.
pub trait PodView {
    /// An unparsed resource list.
    type List;

    /// Parses a resource list.
    fn parse(list: &Self::List) -> ResourceList;
    /// Parses one quantity of a resource list.
    fn quantity(list: &Self::List, name: &str) -> Option<Quantity> {
        Self::parse(list).remove(name)
    }
    /// `spec.containers`.
    fn containers(&self, field: Field) -> impl Iterator<Item = ContainerSpec<'_, Self::List>>;
    /// `spec.initContainers`, in order.
    fn init_containers(&self, field: Field) -> impl Iterator<Item = ContainerSpec<'_, Self::List>>;
    /// The pod-level `spec.resources`.
    fn pod_level(&self, field: Field) -> Option<&Self::List>;
    /// `spec.overhead`.
    fn overhead(&self) -> Option<&Self::List>;
    /// `status.containerStatuses`, then `status.initContainerStatuses`, each with its container's name.
    fn container_statuses(
        &self,
        field: Field,
    ) -> impl Iterator<Item = (&str, StatusResources<'_, Self::List>)>;
    /// The pod-level resources in the status; `None` if `status.resources` is unset.
    fn pod_status(&self, field: Field) -> Option<StatusResources<'_, Self::List>>;
    /// Whether the condition `PodResizePending` has the reason `Infeasible`.
    fn is_resize_infeasible(&self) -> bool;
}

/// How an in-place resize is counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Resize {
    /// Only the spec counts.
    #[default]
    SpecOnly,
    /// The largest of the spec and the container statuses counts; an infeasible spec does not.
    ContainerStatus,
    /// Like `ContainerStatus`, but the pod-level status is preferred where the kubelet reports it.
    PodStatus,
}

/// What [`total`] includes. The default is the whole spec and no status.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options<'a> {
    /// Ignores the pod-level `spec.resources`.
    pub skip_pod_level: bool,
    /// Ignores `spec.overhead`.
    pub skip_overhead: bool,
    /// Which status fields count.
    pub resize: Resize,
    /// Quantities assumed for each container that does not set them.
    pub container_defaults: Option<&'a ResourceList>,
}

impl Options<'_> {
    /// Counts the containers' specs and nothing else.
    pub const CONTAINERS_ONLY: Self = Self {
        skip_pod_level: true,
        skip_overhead: true,
        resize: Resize::SpecOnly,
        container_defaults: None,
    };
}

/// Whether a resource may be set at pod level.
#[must_use]
pub(crate) fn is_pod_level_resource(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || name.starts_with("hugepages-")
}

/// Whether a pod sets pod-level requests, or pod-level limits.
#[must_use]
pub fn sets_pod_level<P: PodView>(pod: &P, field: Field) -> bool {
    let list = parse::<P>(pod.pod_level(field));
    list.keys().any(|name| is_pod_level_resource(name))
}

/// Whether a pod sets any pod-level resources.
#[must_use]
pub(crate) fn has_pod_level(pod: &impl PodView) -> bool {
    sets_pod_level(pod, Field::Requests) || sets_pod_level(pod, Field::Limits)
}

/// A pod's total requests or limits.
#[must_use]
pub fn total<P: PodView>(pod: &P, field: Field, options: Options<'_>) -> ResourceList {
    let mut total = containers_total(pod, field, options);
    if !options.skip_pod_level {
        let pod_level = pod_level(pod, field, options.resize).into_iter();
        total.extend(pod_level.filter(|(name, _)| is_pod_level_resource(name)));
    }
    if !options.skip_overhead {
        let mut overhead = parse::<P>(pod.overhead());
        if field == Field::Limits {
            // An unlimited resource stays unlimited.
            overhead.retain(|name, _| total.get(name).is_some_and(|limit| !limit.is_zero()));
        }
        add(&mut total, &overhead);
    }
    total
}

fn parse<P: PodView>(list: Option<&P::List>) -> ResourceList {
    list.map(P::parse).unwrap_or_default()
}

impl<'a, L> StatusResources<'a, L> {
    /// Only requests are allocated.
    fn allocated(&self, field: Field) -> Option<&'a L> {
        self.allocated.filter(|_| field == Field::Requests)
    }
}

fn pod_level<P: PodView>(pod: &P, field: Field, resize: Resize) -> ResourceList {
    let mut list = parse::<P>(pod.pod_level(field));
    let is_set = || match field {
        Field::Requests => sets_pod_level(pod, field),
        Field::Limits => has_pod_level(pod),
    };
    if resize == Resize::PodStatus
        && let Some(status) = pod.pod_status(field)
        && is_set()
    {
        if pod.is_resize_infeasible() {
            list.clear();
        }
        max(&mut list, &parse::<P>(status.actuated));
        max(&mut list, &parse::<P>(status.allocated(field)));
    }
    list
}

/// The total of the containers: the largest of the desired, the actuated and the allocated one.
fn containers_total<P: PodView>(pod: &P, field: Field, options: Options<'_>) -> ResourceList {
    let desired = || aggregate(pod, field, options, |container| container.resources);
    if options.resize == Resize::SpecOnly {
        return desired();
    }
    let is_infeasible = pod.is_resize_infeasible();
    let mut total = if is_infeasible {
        ResourceList::new()
    } else {
        desired()
    };
    if options.resize == Resize::PodStatus
        && let Some(status) = pod.pod_status(field)
        && status.actuated.is_some()
        && (field == Field::Limits || status.allocated.is_some())
    {
        max(&mut total, &parse::<P>(status.actuated));
        max(&mut total, &parse::<P>(status.allocated(field)));
        return total;
    }
    let is_reported = |status: &StatusResources<'_, P::List>| {
        status.actuated.is_some() || status.allocated(field).is_some()
    };
    if !is_infeasible
        && !pod
            .container_statuses(field)
            .any(|(_, it)| is_reported(&it))
    {
        // Every container would fall back to its spec. This is the case of all pending pods.
        return total;
    }
    for prefer_actuated in [true, false] {
        let from_status = aggregate(pod, field, options, |container| {
            let status = pod
                .container_statuses(field)
                .find(|(name, _)| *name == container.name);
            status
                .and_then(|(_, it)| {
                    it.actuated
                        .filter(|_| prefer_actuated)
                        .or(it.allocated(field))
                })
                .or(container.resources.filter(|_| !is_infeasible))
        });
        max(&mut total, &from_status);
    }
    total
}

/// The peak over the pod's life of the lists that `select` returns for its containers.
fn aggregate<'a, P: PodView>(
    pod: &'a P,
    field: Field,
    options: Options<'_>,
    select: impl Fn(&ContainerSpec<'a, P::List>) -> Option<&'a P::List>,
) -> ResourceList {
    let resources = |container: &ContainerSpec<'a, P::List>| {
        let mut list = parse::<P>(select(container));
        for (name, default) in options.container_defaults.into_iter().flatten() {
            if !list.contains_key(name) {
                list.insert(name.clone(), default.clone());
            }
        }
        list
    };
    // Each phase is a set of containers that run at the same time.
    let sidecars = |before: usize| {
        pod.init_containers(field)
            .take(before)
            .filter(|it| it.restarts_always)
    };
    let usage = |phase: &mut dyn Iterator<Item = ContainerSpec<'a, P::List>>| {
        let mut sum = ResourceList::new();
        phase.for_each(|container| add(&mut sum, &resources(&container)));
        sum
    };
    let mut peak = usage(&mut pod.containers(field).chain(sidecars(usize::MAX)));
    let steps = pod.init_containers(field).enumerate();
    for (index, step) in steps.filter(|(_, it)| !it.restarts_always) {
        max(
            &mut peak,
            &usage(&mut std::iter::once(step).chain(sidecars(index))),
        );
    }
    peak
}
