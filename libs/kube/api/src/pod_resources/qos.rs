//! The QoS class of a pod (Kubernetes' `ComputePodQOS`).

#[cfg(test)]
mod tests;

use super::{Field, PodView, has_pod_level};

/// A QoS class.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QosClass {
    /// All containers have requests for CPU and memory that equal their limits.
    Guaranteed,
    /// Neither of the others.
    Burstable,
    /// No container has a request or limit for CPU or memory.
    BestEffort,
}

impl QosClass {
    /// The class of a pod that has its defaults. Pod-level resources count instead of the containers'.
    #[must_use]
    pub fn of<P: PodView>(pod: &P) -> Self {
        if has_pod_level(pod) {
            return class::<P>(pod.pod_level(Field::Requests), pod.pod_level(Field::Limits));
        }
        let lists = |field| {
            let containers = pod.init_containers(field).chain(pod.containers(field));
            containers.map(|container| container.resources)
        };
        let pairs = lists(Field::Requests).zip(lists(Field::Limits));
        common(pairs.map(|(requests, limits)| class::<P>(requests, limits)))
    }

    /// Its name in the API.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Guaranteed => "Guaranteed",
            Self::Burstable => "Burstable",
            Self::BestEffort => "BestEffort",
        }
    }
}

/// The class that all have.
fn common(mut classes: impl Iterator<Item = QosClass>) -> QosClass {
    let first = classes.next().unwrap_or(QosClass::BestEffort);
    if classes.all(|class| class == first) {
        first
    } else {
        QosClass::Burstable
    }
}

fn class<P: PodView>(requests: Option<&P::List>, limits: Option<&P::List>) -> QosClass {
    common(["cpu", "memory"].into_iter().map(|name| {
        let [request, limit] = [requests, limits].map(|list| {
            list.and_then(|it| P::quantity(it, name))
                .unwrap_or_default()
        });
        match request == limit {
            false => QosClass::Burstable,
            true if request.is_zero() => QosClass::BestEffort,
            true => QosClass::Guaranteed,
        }
    }))
}
