//! The controller registry: every built-in controller, with the ServiceAccount that it runs as in Kubernetes.

use std::sync::Arc;
use std::time::Duration;

use reconcile::Controller;

use crate::attach_detach::AttachDetach;
use crate::autoscaler::Autoscalers;
use crate::certificates::{Certificates, Signer};
use crate::cluster_role_aggregation::ClusterRoleAggregation;
use crate::cron_job::CronJobs;
use crate::daemon_set::DaemonSets;
use crate::deployment::Deployments;
use crate::device_taint_eviction::{self, DeviceTaintEviction};
use crate::disruption::Disruption;
use crate::endpoint_slice::EndpointSlices;
use crate::endpoint_slice_mirroring::EndpointSliceMirroring;
use crate::endpoints::EndpointsController;
use crate::ephemeral_volume::EphemeralVolumes;
use crate::garbage::GarbageCollector;
use crate::job::Jobs;
use crate::namespace::Namespaces;
use crate::node_ipam::{NodeIpam, Range};
use crate::node_lifecycle::{self, NodeLifecycle};
use crate::pod_certificate_cleaner::PodCertificateCleaner;
use crate::pod_gc::PodGc;
use crate::replica_set::Replicas;
use crate::resource_claim::ResourceClaims;
use crate::resource_quota::ResourceQuotas;
use crate::root_ca::RootCa;
use crate::service_account::ServiceAccounts;
use crate::service_cidr::ServiceCidrs;
use crate::shared_informer::SharedInformer;
use crate::shared_informers::SharedInformers;
use crate::stateful_set::StatefulSets;
use crate::taint_eviction::TaintEviction;
use crate::ttl_after_finished::TtlAfterFinished;
use crate::volume_binder::VolumeBinder;
use crate::volume_protection::attributes_class::{self, AttributesClassProtection};
use crate::volume_protection::{ClaimProtection, VolumeProtection};

/// The cluster-specific settings of the controllers.
#[derive(Clone, Debug)]
pub struct Settings {
    /// How long after its deletion a namespace is emptied; see [`Namespaces::grace`].
    pub namespace_grace: Duration,
    /// The PEM CA bundle with which pods verify the API server; nothing is published if it is empty.
    pub root_ca: String,
    /// The settings of the node lifecycle controller.
    pub nodes: node_lifecycle::Settings,
    /// The cluster CIDRs, one per IP family; if empty, nodes get no pod CIDR.
    pub cluster_cidrs: Vec<Range>,
    /// How many finished pods are kept; all if 0.
    pub terminated_pods: usize,
    /// The CSR signer; without one, approved CSRs wait for an external signer.
    pub signer: Option<Signer>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            namespace_grace: Namespaces::default().grace,
            root_ca: String::new(),
            nodes: node_lifecycle::Settings::default(),
            cluster_cidrs: Vec::new(),
            terminated_pods: 12_500,
            signer: None,
        }
    }
}

/// All controllers, each with the name of its ServiceAccount in `kube-system`.
#[must_use]
pub fn all(settings: Settings) -> Vec<(&'static str, Arc<dyn Controller>)> {
    all_with(settings, true)
}

/// As [`all()`]; `approves` sets whether the CertificateSigningRequests of kubelets are approved automatically.
pub(crate) fn all_with(
    settings: Settings,
    approves: bool,
) -> Vec<(&'static str, Arc<dyn Controller>)> {
    let informers = &SharedInformers::with_one_interner();
    let resource_claims = &SharedInformer::default();
    let grace = settings.namespace_grace;
    let mut all: Vec<(&'static str, Arc<dyn Controller>)> = vec![
        ("namespace-controller", Arc::new(Namespaces { grace })),
        (
            "generic-garbage-collector",
            Arc::new(GarbageCollector::new(informers)),
        ),
        ("service-account-controller", Arc::new(ServiceAccounts)),
        (
            "clusterrole-aggregation-controller",
            Arc::new(ClusterRoleAggregation),
        ),
        ("service-cidrs-controller", Arc::new(ServiceCidrs)),
        ("resourcequota-controller", Arc::new(ResourceQuotas)),
        ("ttl-after-finished-controller", Arc::new(TtlAfterFinished)),
        (
            "replicaset-controller",
            Arc::new(Replicas::new(informers, &informers.replica_sets)),
        ),
        (
            "replication-controller",
            Arc::new(Replicas::new(informers, &informers.replication_controllers)),
        ),
        (
            "deployment-controller",
            Arc::new(Deployments::new(informers)),
        ),
        (
            "daemon-set-controller",
            Arc::new(DaemonSets::new(informers)),
        ),
        (
            "statefulset-controller",
            Arc::new(StatefulSets::new(informers)),
        ),
        ("job-controller", Arc::new(Jobs::new(informers))),
        ("cronjob-controller", Arc::new(CronJobs::new(informers))),
        (
            "horizontal-pod-autoscaler",
            Arc::new(Autoscalers::new(informers)),
        ),
        (
            "disruption-controller",
            Arc::new(Disruption::new(informers)),
        ),
        (
            "endpoint-controller",
            Arc::new(EndpointsController::new(informers)),
        ),
        (
            "endpointslice-controller",
            Arc::new(EndpointSlices::new(informers)),
        ),
        (
            "endpointslicemirroring-controller",
            Arc::new(EndpointSliceMirroring::new(informers)),
        ),
        (
            "node-controller",
            Arc::new(NodeLifecycle::new(informers, settings.nodes)),
        ),
        ("node-controller", Arc::new(TaintEviction::new(informers))),
        (
            "persistent-volume-binder",
            Arc::new(VolumeBinder::new(informers)),
        ),
        (
            "attachdetach-controller",
            Arc::new(AttachDetach::new(informers)),
        ),
        (
            "pvc-protection-controller",
            Arc::new(ClaimProtection::new(informers)),
        ),
        (
            "pv-protection-controller",
            Arc::new(VolumeProtection::new(informers)),
        ),
        (
            attributes_class::NAME,
            Arc::new(AttributesClassProtection::new(informers)),
        ),
        (
            "podcertificaterequestcleaner",
            Arc::new(PodCertificateCleaner::default()),
        ),
        (
            "ephemeral-volume-controller",
            Arc::new(EphemeralVolumes::new(informers)),
        ),
        (
            "certificate-controller",
            Arc::new(Certificates::new(informers, settings.signer).with_approval(approves)),
        ),
        (
            "pod-garbage-collector",
            Arc::new(PodGc::new(informers, settings.terminated_pods)),
        ),
        (
            "resource-claim-controller",
            Arc::new(ResourceClaims::new(informers, resource_claims)),
        ),
        (
            device_taint_eviction::NAME,
            Arc::new(DeviceTaintEviction::new(informers, resource_claims)),
        ),
    ];
    if !settings.root_ca.is_empty() {
        all.push((
            "root-ca-cert-publisher",
            Arc::new(RootCa::new(settings.root_ca)),
        ));
    }
    if !settings.cluster_cidrs.is_empty() {
        all.push((
            "node-controller",
            Arc::new(NodeIpam::new(informers, settings.cluster_cidrs)),
        ));
    }
    all
}
