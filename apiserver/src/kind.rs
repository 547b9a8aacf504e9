//! The behaviour of each kind: one `Strategy` per kind, and the table that finds it. The verbs know no kind.
//!
//! Source of the rules: Kubernetes, `pkg/registry`.

mod admission_registration;
mod api_service;
pub(crate) mod condition;
mod core;
pub(crate) mod crd;
pub(crate) mod csr;
mod custom_resource;
pub(crate) mod deletion;
mod device;
mod disabled;
mod flow_control;
pub(crate) mod job;
mod namespace;
mod network;
mod node;
pub(crate) mod pod;
mod rbac;
pub(crate) mod service;
mod storage;
pub(crate) mod strategy;
mod validation_host;
mod workload;

use self::strategy::Strategy;
use crate::registry::ServedResource;

/// Returns the strategy of a served resource.
pub(crate) fn of(resource: &ServedResource) -> &'static Strategy {
    match &resource.custom {
        Some(custom) if custom.has_status() => &custom_resource::WITH_STATUS,
        Some(_) => &custom_resource::WITHOUT_STATUS,
        // Reviews and bindings are never stored, and have none of their own.
        None => builtin(&resource.group, &resource.kind).unwrap_or(&Strategy::DEFAULT),
    }
}

/// Returns the strategy of a built-in kind that is stored.
pub(crate) fn builtin(group: &str, kind: &str) -> Option<&'static Strategy> {
    Some(match (group, kind) {
        ("", "ConfigMap" | "Secret") => &Strategy::DEFAULT,
        ("", "Endpoints") => &network::ENDPOINTS,
        ("" | "events.k8s.io", "Event") => &core::EVENT,
        ("", "LimitRange") => &core::LIMIT_RANGE,
        ("", "Namespace") => &namespace::NAMESPACE,
        ("", "Node") => &node::NODE,
        ("", "PersistentVolume") => &storage::PERSISTENT_VOLUME,
        ("", "PersistentVolumeClaim") => &storage::PERSISTENT_VOLUME_CLAIM,
        ("", "Pod") => &pod::POD,
        ("", "PodTemplate") => &pod::POD_TEMPLATE,
        ("", "ReplicationController") => &workload::REPLICATION_CONTROLLER,
        ("", "ResourceQuota") => &core::RESOURCE_QUOTA,
        ("", "Service") => &service::SERVICE,
        ("", "ServiceAccount") => &core::SERVICE_ACCOUNT,
        ("admissionregistration.k8s.io", kind) => return admission_registration::of(kind),
        ("apiextensions.k8s.io", "CustomResourceDefinition") => &crd::CRD,
        ("apiregistration.k8s.io", "APIService") => &api_service::API_SERVICE,
        ("apps", "ControllerRevision") => &Strategy::DEFAULT,
        ("apps", "DaemonSet") => &workload::DAEMON_SET,
        ("apps", "Deployment") => &workload::DEPLOYMENT,
        ("apps", "ReplicaSet") => &workload::REPLICA_SET,
        ("apps", "StatefulSet") => &workload::STATEFUL_SET,
        ("autoscaling", "HorizontalPodAutoscaler") => &workload::AUTOSCALER,
        ("batch", "CronJob") => &job::CRON_JOB,
        ("batch", "Job") => &job::JOB,
        ("certificates.k8s.io", "CertificateSigningRequest") => &csr::CSR,
        ("certificates.k8s.io", "ClusterTrustBundle") => &csr::CLUSTER_TRUST_BUNDLE,
        ("certificates.k8s.io", "PodCertificateRequest") => &csr::POD_CERTIFICATE_REQUEST,
        ("coordination.k8s.io", "Lease") => &core::LEASE,
        ("discovery.k8s.io", "EndpointSlice") => &network::ENDPOINT_SLICE,
        ("flowcontrol.apiserver.k8s.io", "FlowSchema" | "PriorityLevelConfiguration") => {
            &flow_control::FLOW_CONTROL
        }
        ("networking.k8s.io", "IPAddress") => &network::IP_ADDRESS,
        ("networking.k8s.io", "Ingress") => &network::INGRESS,
        ("networking.k8s.io", "IngressClass" | "NetworkPolicy") => &network::SPEC_ONLY,
        ("networking.k8s.io", "ServiceCIDR") => &network::SERVICE_CIDR,
        ("node.k8s.io", "RuntimeClass") => &node::RUNTIME_CLASS,
        ("policy", "PodDisruptionBudget") => &workload::DISRUPTION_BUDGET,
        ("rbac.authorization.k8s.io", _) => &rbac::RBAC,
        ("resource.k8s.io", "DeviceClass") => &device::DEVICE_CLASS,
        ("resource.k8s.io", "DeviceTaintRule") => &device::DEVICE_TAINT_RULE,
        ("resource.k8s.io", "ResourceClaim") => &device::RESOURCE_CLAIM,
        ("resource.k8s.io", "ResourceClaimTemplate") => &device::RESOURCE_CLAIM_TEMPLATE,
        ("resource.k8s.io", "ResourceSlice") => &device::RESOURCE_SLICE,
        ("scheduling.k8s.io", "PriorityClass") => &workload::PRIORITY_CLASS,
        ("storage.k8s.io", "CSIDriver") => &storage::CSI_DRIVER,
        ("storage.k8s.io", "CSINode") => &storage::CSI_NODE,
        ("storage.k8s.io", "CSIStorageCapacity") => &storage::CSI_STORAGE_CAPACITY,
        ("storage.k8s.io", "StorageClass" | "VolumeAttributesClass") => &storage::CLASS,
        ("storage.k8s.io", "VolumeAttachment") => &storage::VOLUME_ATTACHMENT,
        ("storagemigration.k8s.io", "StorageVersionMigration") => &crd::STORAGE_VERSION_MIGRATION,
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
