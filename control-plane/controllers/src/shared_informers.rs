//! The shared informers of a controller manager, one for each kind: what client-go calls the informer factory.

use std::sync::Arc;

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

use crate::packed::Packed;
use crate::pod_summary::PodSummary;
use crate::shared_informer::SharedInformer;
use crate::workload::Workload;

/// One informer for each kind. Clones share them. An informer costs nothing until it has a listener.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "each field is named after its kind")]
pub struct SharedInformers {
    pub autoscalers: SharedInformer<HorizontalPodAutoscaler>,
    pub claims: SharedInformer<PersistentVolumeClaim>,
    pub classes: SharedInformer<StorageClass>,
    pub cron_jobs: SharedInformer<CronJob>,
    pub daemon_sets: SharedInformer<DaemonSet>,
    pub deployments: SharedInformer<Deployment>,
    pub disruption_budgets: SharedInformer<PodDisruptionBudget>,
    pub endpoints: SharedInformer<Endpoints>,
    pub jobs: SharedInformer<Job>,
    pub leases: SharedInformer<Lease>,
    pub nodes: SharedInformer<Node>,
    /// Whole pods. No built-in controller listens to it: they share compact summaries.
    pub pods: SharedInformer<Pod>,
    pub replica_sets: SharedInformer<ReplicaSet>,
    pub replication_controllers: SharedInformer<ReplicationController>,
    pub requests: SharedInformer<CertificateSigningRequest>,
    pub revisions: SharedInformer<ControllerRevision>,
    pub services: SharedInformer<Service>,
    pub slices: SharedInformer<EndpointSlice>,
    pub stateful_sets: SharedInformer<StatefulSet>,
    pub volumes: SharedInformer<PersistentVolume>,
}

impl SharedInformers {
    /// Informers that only the built-in controllers read, so that no kind is cached both whole and in its compact form.
    pub(crate) fn compact_only() -> Self {
        let interner = Arc::default();
        Self {
            deployments: SharedInformer::compact_only::<Workload<Deployment>>(&interner),
            endpoints: SharedInformer::compact_only::<Packed<Endpoints>>(&interner),
            replica_sets: SharedInformer::compact_only::<Workload<ReplicaSet>>(&interner),
            replication_controllers: SharedInformer::compact_only::<Workload<ReplicationController>>(
                &interner,
            ),
            slices: SharedInformer::compact_only::<Packed<EndpointSlice>>(&interner),
            ..Self::default()
        }
    }

    pub(crate) fn pod_summaries(&self) -> &SharedInformer<PodSummary> {
        self.pods.summaries()
    }
}
