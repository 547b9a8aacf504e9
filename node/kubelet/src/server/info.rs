//! The `/pods`, `/runningpods` and `/configz` endpoints.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Container, Pod, PodSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt as _;
use proto::cri::{ContainerFilter, ContainerState, ContainerStateValue, ListContainersRequest};
use serde_json::json;

use super::Server;
use super::reply::{Reply, Response, json as handle};
use crate::base::pod::CONFIG_SOURCE;

fn list(items: &impl serde::Serialize) -> Response {
    handle(&json!({"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": items}))
}

/// Serves `/pods`: the pods assigned to this node.
pub(super) fn pods(server: &Server) -> Response {
    let with_source = |pod: Arc<Pod>| {
        let mut pod = Arc::unwrap_or_clone(pod);
        // Agents tell static pods from the others by it.
        let source = pod.annotations_mut().entry(CONFIG_SOURCE.to_owned());
        source.or_insert_with(|| "api".to_owned());
        pod
    };
    list(&Vec::from_iter(
        server.pods.all().into_iter().map(with_source),
    ))
}

/// Handles `/runningpods`: the pods that are running according to the runtime.
pub(super) async fn running(server: &Server) -> Result<Response, Reply> {
    let state = ContainerState::ContainerRunning.into();
    let request = ListContainersRequest {
        filter: Some(ContainerFilter {
            state: Some(ContainerStateValue { state }),
            ..ContainerFilter::default()
        }),
    };
    let found = server.runtime.clone().list_containers(request).await;
    let found = found.map_err(|error| Reply::internal(super::reply::go_error_text(&error)))?;
    let mut pods = BTreeMap::<_, Pod>::new();
    for container in found.into_inner().containers {
        let label = |name: &str| container.labels.get(name).cloned();
        let namespace = label("io.kubernetes.pod.namespace");
        let name = label("io.kubernetes.pod.name");
        let uid = label("io.kubernetes.pod.uid");
        let pod = pods.entry(uid.clone()).or_insert_with(|| Pod {
            metadata: ObjectMeta {
                name,
                namespace,
                uid,
                ..ObjectMeta::default()
            },
            spec: Some(PodSpec::default()),
            status: None,
        });
        let spec = pod.spec.get_or_insert_default();
        spec.containers.push(Container {
            name: label("io.kubernetes.container.name").unwrap_or_default(),
            image: container.image.map(|image| image.image),
            ..Container::default()
        });
    }
    Ok(list(&pods.into_values().collect::<Vec<Pod>>()))
}

/// Handles `/configz`: returns the kubelet's settings.
pub(super) fn config(server: &Server) -> Response {
    handle(&json!({"kubeletconfig": server.config}))
}
