//! The message of a pod that is evicted under node pressure, as Kubernetes words it.

use api::quantity::{Format, Quantity};
use k8s_openapi::api::core::v1::Pod;

use super::monitor::Breach;
use super::usage::Usage;
use crate::base::pod::PodExt;
use crate::rules::evicted::NODE_LOW;

pub(super) fn message(breach: &Breach, pod: &Pod, usage: &Usage) -> String {
    let (resource, is_bytes) = (breach.signal.resource(), breach.signal.is_bytes());
    let format = if is_bytes {
        Format::BinarySi
    } else {
        Format::DecimalSi
    };
    let mut text = format!(
        "{NODE_LOW}: {resource}. Threshold quantity: {}, available: {}. ",
        breach.threshold.of(breach.level.capacity),
        Quantity::new(breach.level.available, format),
    );
    for member in pod.members().filter(|_| is_bytes) {
        let (name, resources) = (&member.container.name, member.container.resources.as_ref());
        let request =
            resources.and_then(|it| Quantity::parse(&it.requests.as_ref()?.get(resource)?.0).ok());
        let request = request.unwrap_or_else(|| Quantity::new(0, format));
        if let Some(&used) = usage
            .containers
            .get(name)
            .filter(|used| **used > request.value())
        {
            let used = Quantity::new(used, format);
            text += &format!(
                "Container {name} was using {used}, request is {request}, has larger consumption of {resource}. "
            );
        }
    }
    text
}
