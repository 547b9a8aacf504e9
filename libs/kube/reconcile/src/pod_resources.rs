//! A pod's total requests and limits for k8s-openapi's types; the rules are in [`api::pod_resources`].

use std::collections::BTreeMap;

use api::pod_resources::{ContainerSpec, Field, PodView, StatusResources};
use api::resource_list::ResourceList;
use k8s_openapi::api::core::v1::{Container, Pod, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

/// A resource list as k8s-openapi holds it, with unparsed quantities.
pub type RawList = BTreeMap<String, Quantity>;

/// The [`PodView`] of a typed pod.
#[derive(Clone, Copy, Debug)]
pub struct TypedPod<'a>(pub &'a Pod);

/// Parses a resource list. Invalid quantities, which the API server rejects, are skipped.
#[must_use]
pub fn parse(list: Option<&RawList>) -> ResourceList {
    list.into_iter()
        .flatten()
        .filter_map(|(name, text)| {
            Some((name.clone(), api::quantity::Quantity::parse(&text.0).ok()?))
        })
        .collect()
}

fn select(resources: Option<&ResourceRequirements>, field: Field) -> Option<&RawList> {
    match field {
        Field::Requests => resources?.requests.as_ref(),
        Field::Limits => resources?.limits.as_ref(),
    }
}

fn container_spec(container: &Container, field: Field) -> ContainerSpec<'_, RawList> {
    ContainerSpec {
        name: &container.name,
        restarts_always: container.restart_policy.as_deref() == Some("Always"),
        resources: select(container.resources.as_ref(), field),
    }
}

impl PodView for TypedPod<'_> {
    type List = RawList;

    fn parse(list: &RawList) -> ResourceList {
        parse(Some(list))
    }

    fn containers(&self, field: Field) -> impl Iterator<Item = ContainerSpec<'_, RawList>> {
        (self.0.spec.iter())
            .flat_map(|spec| &spec.containers)
            .map(move |container| container_spec(container, field))
    }

    fn init_containers(&self, field: Field) -> impl Iterator<Item = ContainerSpec<'_, RawList>> {
        (self.0.spec.iter())
            .flat_map(|spec| spec.init_containers.iter().flatten())
            .map(move |container| container_spec(container, field))
    }

    fn pod_level(&self, field: Field) -> Option<&RawList> {
        select(self.0.spec.as_ref()?.resources.as_ref(), field)
    }

    fn overhead(&self) -> Option<&RawList> {
        self.0.spec.as_ref()?.overhead.as_ref()
    }

    fn container_statuses(
        &self,
        field: Field,
    ) -> impl Iterator<Item = (&str, StatusResources<'_, RawList>)> {
        (self.0.status.iter())
            .flat_map(|status| [&status.container_statuses, &status.init_container_statuses])
            .flatten()
            .flatten()
            .map(move |status| {
                let resources = StatusResources {
                    allocated: status.allocated_resources.as_ref(),
                    actuated: select(status.resources.as_ref(), field),
                };
                (status.name.as_str(), resources)
            })
    }

    fn pod_status(&self, field: Field) -> Option<StatusResources<'_, RawList>> {
        let status = self.0.status.as_ref()?;
        status.resources.as_ref().map(|resources| StatusResources {
            allocated: status.allocated_resources.as_ref(),
            actuated: select(Some(resources), field),
        })
    }

    fn is_resize_infeasible(&self) -> bool {
        (self.0.status.iter())
            .flat_map(|status| status.conditions.iter().flatten())
            .find(|condition| condition.type_ == "PodResizePending")
            .is_some_and(|condition| condition.reason.as_deref() == Some("Infeasible"))
    }
}
