//! Decodes only the fields of a pod that [its view](super::Pod) is made from. Most of a real pod is environment, mounts,
//! probes, annotations and `managedFields`, which are skipped without allocating.

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{self as meta, OwnerReference, Time};
use reconcile::pod_resources::RawList;
use serde::Deserialize;

use super::Labels;

/// A pod that lacks all other fields, and can therefore only be turned into a view.
#[derive(Deserialize)]
#[serde(from = "Pod")]
pub(crate) struct PartialPod(v1::Pod);

impl PartialPod {
    /// The fields that were decoded.
    pub(crate) fn fields(&self) -> &v1::Pod {
        &self.0
    }
}

impl From<PartialPod> for super::Pod {
    fn from(pod: PartialPod) -> Self {
        pod.0.into()
    }
}

impl From<Pod> for PartialPod {
    fn from(pod: Pod) -> Self {
        Self(v1::Pod {
            metadata: pod.metadata.into(),
            spec: pod.spec.map(Into::into),
            status: pod.status.map(Into::into),
        })
    }
}

impl k8s_openapi::Resource for PartialPod {
    const API_VERSION: &'static str = v1::Pod::API_VERSION;
    const GROUP: &'static str = v1::Pod::GROUP;
    const KIND: &'static str = v1::Pod::KIND;
    const VERSION: &'static str = v1::Pod::VERSION;
    const URL_PATH_SEGMENT: &'static str = v1::Pod::URL_PATH_SEGMENT;
    type Scope = NamespaceResourceScope;
}

impl k8s_openapi::Metadata for PartialPod {
    type Ty = meta::ObjectMeta;

    fn metadata(&self) -> &Self::Ty {
        &self.0.metadata
    }

    fn metadata_mut(&mut self) -> &mut Self::Ty {
        &mut self.0.metadata
    }
}

#[derive(Deserialize)]
struct Pod {
    metadata: ObjectMeta,
    spec: Option<PodSpec>,
    status: Option<PodStatus>,
}

/// Defines a struct with some fields of an API type, all optional, and its conversion to that type. A field that differs
/// from the original names a function that converts it.
macro_rules! partial {
    ($module:ident::$name:ident { $($field:ident: $type:ty $(=> $convert:expr)?,)* }) => {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct $name {
            $($field: Option<$type>,)*
        }

        impl From<$name> for $module::$name {
            fn from(partial: $name) -> Self {
                $(
                    let $field = partial.$field;
                    $(let $field = $convert($field);)?
                )*
                Self { $($field,)* ..Self::default() }
            }
        }
    };
}

partial! {
    meta::ObjectMeta {
        namespace: String,
        name: String,
        uid: String,
        resource_version: String,
        generation: i64,
        deletion_timestamp: Time,
        labels: Labels,
        owner_references: Vec<OwnerReference>,
    }
}

partial! {
    v1::PodSpec {
        affinity: v1::Affinity,
        containers: Vec<Container> => required_list,
        init_containers: Vec<Container> => list,
        node_name: String,
        node_selector: Labels,
        overhead: RawList,
        preemption_policy: String,
        priority: i32,
        resource_claims: Vec<v1::PodResourceClaim>,
        resources: v1::ResourceRequirements,
        scheduler_name: String,
        scheduling_gates: Vec<v1::PodSchedulingGate>,
        tolerations: Vec<v1::Toleration>,
        topology_spread_constraints: Vec<v1::TopologySpreadConstraint>,
        volumes: Vec<Volume> => list,
    }
}

partial! {
    v1::Container {
        name: String => Option::unwrap_or_default,
        image: String,
        ports: Vec<v1::ContainerPort>,
        resources: v1::ResourceRequirements,
        restart_policy: String,
    }
}

partial! {
    v1::Volume {
        name: String => Option::unwrap_or_default,
        aws_elastic_block_store: v1::AWSElasticBlockStoreVolumeSource,
        ephemeral: v1::EphemeralVolumeSource,
        gce_persistent_disk: v1::GCEPersistentDiskVolumeSource,
        image: v1::ImageVolumeSource,
        iscsi: v1::ISCSIVolumeSource,
        persistent_volume_claim: v1::PersistentVolumeClaimVolumeSource,
        rbd: v1::RBDVolumeSource,
    }
}

partial! {
    v1::PodStatus {
        allocated_resources: RawList,
        conditions: Vec<v1::PodCondition>,
        container_statuses: Vec<ContainerStatus> => list,
        init_container_statuses: Vec<ContainerStatus> => list,
        nominated_node_name: String,
        phase: String,
        resource_claim_statuses: Vec<v1::PodResourceClaimStatus>,
        resources: v1::ResourceRequirements,
        start_time: Time,
    }
}

partial! {
    v1::ContainerStatus {
        name: String => Option::unwrap_or_default,
        allocated_resources: RawList,
        resources: v1::ResourceRequirements,
    }
}

fn list<P: Into<T>, T>(items: Option<Vec<P>>) -> Option<Vec<T>> {
    Some(items?.into_iter().map(Into::into).collect())
}

fn required_list<P: Into<T>, T>(items: Option<Vec<P>>) -> Vec<T> {
    list(items).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::fixture::read;
    use crate::view;

    /// The fixtures of all other tests are decoded in this way too, which covers the spec.
    #[test]
    fn the_view_equals_that_of_the_whole_pod() {
        let time = "2026-01-01T00:00:00Z";
        let requests = |cpu| json!({"requests": {"cpu": cpu}});
        let mut pod = json!({
            "metadata": {"name": "a", "resourceVersion": "1", "generation": 2, "deletionTimestamp": time,
                         "ownerReferences": [{"uid": "o", "controller": true}]},
            "spec": {"overhead": {"cpu": "1"}, "initContainers": [{"name": "s", "restartPolicy": "Always"}],
                     "containers": [{"name": "c", "args": ["x"], "resources": requests("1")}]},
            "status": {"phase": "Failed", "nominatedNodeName": "n", "startTime": time,
                       "conditions": [{"type": "PodScheduled", "status": "False", "message": "m"}],
                       "initContainerStatuses": [{"name": "s", "resources": requests("2")}],
                       "containerStatuses": [{"name": "c", "resources": {}, "allocatedResources": {"cpu": "4"}}]},
        });
        for pod_level in [json!(null), requests("8")] {
            pod["spec"]["resources"] = pod_level.clone();
            pod["status"]["resources"] = pod_level;
            pod["status"]["allocatedResources"] = json!({"cpu": "16"});
            let partial = view::Pod::from(read::<PartialPod>(pod.clone()));
            let whole = view::Pod::from(read::<v1::Pod>(pod.clone()));
            assert_eq!(format!("{partial:?}"), format!("{whole:?}"));
        }
    }
}
