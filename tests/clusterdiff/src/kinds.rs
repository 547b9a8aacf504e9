//! The kinds that scenarios can write, all of which are watched and compared.

use anyhow::Context;

pub(crate) struct Kind {
    pub(crate) name: &'static str,
    pub(crate) api_version: &'static str,
    plural: &'static str,
    pub(crate) namespaced: bool,
}

pub(crate) const KINDS: &[Kind] = &[
    namespaced("ConfigMap", "v1", "configmaps"),
    namespaced("Event", "v1", "events"),
    namespaced("LimitRange", "v1", "limitranges"),
    namespaced("PersistentVolumeClaim", "v1", "persistentvolumeclaims"),
    namespaced("Pod", "v1", "pods"),
    namespaced("ReplicationController", "v1", "replicationcontrollers"),
    namespaced("ResourceQuota", "v1", "resourcequotas"),
    namespaced("Secret", "v1", "secrets"),
    namespaced("Service", "v1", "services"),
    namespaced("ServiceAccount", "v1", "serviceaccounts"),
    namespaced("ControllerRevision", "apps/v1", "controllerrevisions"),
    namespaced("DaemonSet", "apps/v1", "daemonsets"),
    namespaced("Deployment", "apps/v1", "deployments"),
    namespaced("ReplicaSet", "apps/v1", "replicasets"),
    namespaced("StatefulSet", "apps/v1", "statefulsets"),
    namespaced(
        "HorizontalPodAutoscaler",
        "autoscaling/v2",
        "horizontalpodautoscalers",
    ),
    namespaced("CronJob", "batch/v1", "cronjobs"),
    namespaced("Job", "batch/v1", "jobs"),
    namespaced("EndpointSlice", "discovery.k8s.io/v1", "endpointslices"),
    namespaced(
        "ExternalMetricValue",
        "external.metrics.k8s.io/v1beta1",
        "load",
    ),
    namespaced("PodDisruptionBudget", "policy/v1", "poddisruptionbudgets"),
    cluster_scoped("Node", "v1", "nodes"),
    cluster_scoped("PersistentVolume", "v1", "persistentvolumes"),
    cluster_scoped("RuntimeClass", "node.k8s.io/v1", "runtimeclasses"),
    cluster_scoped("PriorityClass", "scheduling.k8s.io/v1", "priorityclasses"),
    cluster_scoped("StorageClass", "storage.k8s.io/v1", "storageclasses"),
];

/// Splits `Kind/name`.
pub(crate) fn parse(reference: &str) -> anyhow::Result<(&'static Kind, &str)> {
    let parts = reference.split_once('/');
    parts
        .and_then(|(kind, name)| Some((KINDS.iter().find(|it| it.name == kind)?, name)))
        .with_context(|| format!("{reference} is not Kind/name with a known kind"))
}

impl Kind {
    /// The path of its objects in a namespace, or in all if that is empty.
    pub(crate) fn collection(&self, namespace: &str) -> String {
        let (version, plural) = (self.api_version, self.plural);
        let root = if version == "v1" { "api" } else { "apis" };
        match self.namespaced && !namespace.is_empty() {
            true => format!("/{root}/{version}/namespaces/{namespace}/{plural}"),
            false => format!("/{root}/{version}/{plural}"),
        }
    }
}

const fn namespaced(name: &'static str, api_version: &'static str, plural: &'static str) -> Kind {
    Kind {
        name,
        api_version,
        plural,
        namespaced: true,
    }
}

const fn cluster_scoped(
    name: &'static str,
    api_version: &'static str,
    plural: &'static str,
) -> Kind {
    Kind {
        name,
        api_version,
        plural,
        namespaced: false,
    }
}
