//! One feed for each kind that several loops follow.

use k8s_openapi::api::apps::v1::{
    ControllerRevision, DaemonSet, Deployment, ReplicaSet, StatefulSet,
};
use k8s_openapi::api::autoscaling::v2::HorizontalPodAutoscaler;
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::certificates::v1::CertificateSigningRequest;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{
    Endpoints, Node, PersistentVolume, PersistentVolumeClaim, Pod, ReplicationController, Service,
};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::storage::v1::StorageClass;

use crate::feed::Feed;

/// See the module. Clones are the same feeds. One costs nothing until somebody listens to it.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "each field is named after its kind")]
pub struct Feeds {
    pub autoscalers: Feed<HorizontalPodAutoscaler>,
    pub claims: Feed<PersistentVolumeClaim>,
    pub classes: Feed<StorageClass>,
    pub cron_jobs: Feed<CronJob>,
    pub daemon_sets: Feed<DaemonSet>,
    pub deployments: Feed<Deployment>,
    pub disruption_budgets: Feed<PodDisruptionBudget>,
    pub endpoints: Feed<Endpoints>,
    pub jobs: Feed<Job>,
    pub leases: Feed<Lease>,
    pub nodes: Feed<Node>,
    pub pods: Feed<Pod>,
    pub replica_sets: Feed<ReplicaSet>,
    pub replication_controllers: Feed<ReplicationController>,
    pub requests: Feed<CertificateSigningRequest>,
    pub revisions: Feed<ControllerRevision>,
    pub services: Feed<Service>,
    pub slices: Feed<EndpointSlice>,
    pub stateful_sets: Feed<StatefulSet>,
    pub volumes: Feed<PersistentVolume>,
}
