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
    Endpoints, Node, PersistentVolume, PersistentVolumeClaim, ReplicationController, Service,
};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::storage::v1::StorageClass;

use crate::intern::Interner;
use crate::packed::Packed;
use crate::pod_summary::PodSummary;
use crate::shared_informer::SharedInformer;
use crate::workload::Workload;

/// One informer for each kind. Clones share them. An informer costs nothing until it has a listener.
///
/// The kinds of which a cluster has many objects are cached in a compact form.
#[derive(Clone, Debug, Default)]
pub struct SharedInformers {
    pub(crate) autoscalers: SharedInformer<HorizontalPodAutoscaler>,
    pub(crate) claims: SharedInformer<PersistentVolumeClaim>,
    pub(crate) classes: SharedInformer<StorageClass>,
    pub(crate) cron_jobs: SharedInformer<CronJob>,
    pub(crate) daemon_sets: SharedInformer<DaemonSet>,
    pub(crate) deployments: SharedInformer<Workload<Deployment>>,
    pub(crate) disruption_budgets: SharedInformer<PodDisruptionBudget>,
    pub(crate) endpoints: SharedInformer<Packed<Endpoints>>,
    pub(crate) jobs: SharedInformer<Job>,
    pub(crate) leases: SharedInformer<Lease>,
    pub(crate) nodes: SharedInformer<Node>,
    pub(crate) pods: SharedInformer<PodSummary>,
    pub(crate) replica_sets: SharedInformer<Workload<ReplicaSet>>,
    pub(crate) replication_controllers: SharedInformer<Workload<ReplicationController>>,
    pub(crate) requests: SharedInformer<CertificateSigningRequest>,
    pub(crate) revisions: SharedInformer<ControllerRevision>,
    pub(crate) services: SharedInformer<Service>,
    pub(crate) slices: SharedInformer<Packed<EndpointSlice>>,
    pub(crate) stateful_sets: SharedInformer<StatefulSet>,
    pub(crate) volumes: SharedInformer<PersistentVolume>,
}

impl SharedInformers {
    /// Informers that store equal values once across kinds, such as the pod spec of a Deployment and its ReplicaSet.
    pub(crate) fn with_one_interner() -> Self {
        let interner: Arc<Interner> = Arc::default();
        Self {
            deployments: SharedInformer::with_interner(interner.clone()),
            endpoints: SharedInformer::with_interner(interner.clone()),
            replica_sets: SharedInformer::with_interner(interner.clone()),
            replication_controllers: SharedInformer::with_interner(interner.clone()),
            slices: SharedInformer::with_interner(interner),
            ..Self::default()
        }
    }
}
