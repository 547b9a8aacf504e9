//! The [`PodView`] of an unstructured pod.

use serde_json::Value;

use super::{ContainerSpec, Field, PodView, StatusResources};
use crate::quantity::Quantity;
use crate::resource_list::{self, ResourceList};
use crate::unstructured::{items, text};

/// An unstructured pod, or only its spec.
#[derive(Clone, Copy, Debug)]
pub struct JsonPod<'a> {
    spec: &'a Value,
    status: &'a Value,
}

impl<'a> JsonPod<'a> {
    /// Borrows a pod.
    #[must_use]
    pub fn new(pod: &'a Value) -> Self {
        Self {
            spec: &pod["spec"],
            status: &pod["status"],
        }
    }

    /// Borrows a pod spec, as a pod without a status.
    #[must_use]
    pub(crate) fn from_spec(spec: &'a Value) -> Self {
        Self {
            spec,
            status: &Value::Null,
        }
    }
}

fn object(value: &Value) -> Option<&Value> {
    value.is_object().then_some(value)
}

fn specs(containers: &Value, field: Field) -> impl Iterator<Item = ContainerSpec<'_, Value>> {
    items(containers)
        .iter()
        .map(move |container| ContainerSpec {
            name: text(&container["name"]),
            restarts_always: container["restartPolicy"] == "Always",
            resources: object(&container["resources"][field.name()]),
        })
}

fn status_resources(status: &Value, field: Field) -> StatusResources<'_, Value> {
    StatusResources {
        allocated: object(&status["allocatedResources"]),
        actuated: object(&status["resources"][field.name()]),
    }
}

impl PodView for JsonPod<'_> {
    type List = Value;

    fn parse(list: &Value) -> ResourceList {
        resource_list::from_json(list)
    }

    fn quantity(list: &Value, name: &str) -> Option<Quantity> {
        resource_list::quantity(&list[name])
    }

    fn containers(&self, field: Field) -> impl Iterator<Item = ContainerSpec<'_, Value>> {
        specs(&self.spec["containers"], field)
    }

    fn init_containers(&self, field: Field) -> impl Iterator<Item = ContainerSpec<'_, Value>> {
        specs(&self.spec["initContainers"], field)
    }

    fn pod_level(&self, field: Field) -> Option<&Value> {
        object(&self.spec["resources"][field.name()])
    }

    fn overhead(&self) -> Option<&Value> {
        object(&self.spec["overhead"])
    }

    fn container_statuses(
        &self,
        field: Field,
    ) -> impl Iterator<Item = (&str, StatusResources<'_, Value>)> {
        ["containerStatuses", "initContainerStatuses"]
            .into_iter()
            .flat_map(|list| items(&self.status[list]))
            .map(move |status| (text(&status["name"]), status_resources(status, field)))
    }

    fn pod_status(&self, field: Field) -> Option<StatusResources<'_, Value>> {
        object(&self.status["resources"]).map(|_| status_resources(self.status, field))
    }

    fn is_resize_infeasible(&self) -> bool {
        items(&self.status["conditions"])
            .iter()
            .find(|condition| condition["type"] == "PodResizePending")
            .is_some_and(|condition| condition["reason"] == "Infeasible")
    }
}
