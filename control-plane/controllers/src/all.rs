//! The controller registry: every built-in controller, with the ServiceAccount that it runs as in Kubernetes.

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::apps::v1::ReplicaSet;
use k8s_openapi::api::core::v1::ReplicationController;
use reconcile::Loop;

use crate::autoscaler::Autoscalers;
use crate::certificates::{Certificates, Signer};
use crate::cluster_role_aggregation::ClusterRoleAggregation;
use crate::cron_job::CronJobs;
use crate::daemon_set::DaemonSets;
use crate::deployment::Deployments;
use crate::disruption::Disruption;
use crate::endpoint_slice::EndpointSlices;
use crate::endpoint_slice_mirroring::EndpointSliceMirroring;
use crate::endpoints::EndpointsLoop;
use crate::ephemeral_volume::EphemeralVolumes;
use crate::garbage::GarbageCollector;
use crate::job::Jobs;
use crate::namespace::Namespaces;
use crate::node_ipam::{NodeIpam, Range};
use crate::node_lifecycle::{self, NodeLifecycle};
use crate::pod_gc::PodGc;
use crate::replica_set::Replicas;
use crate::resource_quota::ResourceQuotas;
use crate::root_ca::RootCa;
use crate::service_account::ServiceAccounts;
use crate::shared_informers::SharedInformers;
use crate::stateful_set::StatefulSets;
use crate::taint_eviction::TaintEviction;
use crate::ttl_after_finished::TtlAfterFinished;
use crate::volume_binder::VolumeBinder;
use crate::volume_protection::{ClaimProtection, VolumeProtection};

/// What differs from cluster to cluster.
#[derive(Clone, Debug)]
pub struct Settings {
    /// How long after its deletion a namespace is emptied; see [`Namespaces::grace`].
    pub namespace_grace: Duration,
    /// The certificates by which pods know the server, in PEM; they are not published if there are none.
    pub root_ca: String,
    /// When nodes count as lost.
    pub nodes: node_lifecycle::Settings,
    /// The ranges that pods have their addresses from, one of each family; nodes are given none if it is empty.
    pub cluster_cidrs: Vec<Range>,
    /// How many finished pods are kept; all if 0.
    pub terminated_pods: usize,
    /// Who signs requests for certificates; they wait for others if there is none.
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

/// The loops, by the names of their accounts in `kube-system`.
#[must_use]
pub fn all(settings: Settings) -> Vec<(&'static str, Arc<dyn Loop>)> {
    all_with(settings, true)
}

/// The same; `approves` says whether the CertificateSigningRequests of kubelets are approved automatically.
pub(crate) fn all_with(settings: Settings, approves: bool) -> Vec<(&'static str, Arc<dyn Loop>)> {
    let informers = &SharedInformers::default();
    let grace = settings.namespace_grace;
    let mut all: Vec<(&'static str, Arc<dyn Loop>)> = vec![
        ("namespace-controller", Arc::new(Namespaces { grace })),
        ("generic-garbage-collector", Arc::new(GarbageCollector)),
        ("service-account-controller", Arc::new(ServiceAccounts)),
        (
            "clusterrole-aggregation-controller",
            Arc::new(ClusterRoleAggregation),
        ),
        ("resourcequota-controller", Arc::new(ResourceQuotas)),
        ("ttl-after-finished-controller", Arc::new(TtlAfterFinished)),
        (
            "replicaset-controller",
            Arc::new(Replicas::<ReplicaSet>::new(informers)),
        ),
        (
            "replication-controller",
            Arc::new(Replicas::<ReplicationController>::new(informers)),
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
            Arc::new(EndpointsLoop::new(informers)),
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
            "pvc-protection-controller",
            Arc::new(ClaimProtection::new(informers)),
        ),
        (
            "pv-protection-controller",
            Arc::new(VolumeProtection::new(informers)),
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
