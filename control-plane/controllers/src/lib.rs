//! The built-in Kubernetes controllers (`kube-controller-manager`), one module each.
//!
//! Each is a [`reconcile::Controller`]; the machinery shared with other components (supervision, work queues, leader
//! election) is in the `reconcile` crate. Kinds that several controllers need come from shared informers, with one
//! watch per kind. [`all()`] lists the controllers, and [`run`] is the `kube-controller-manager` program.
//!
//! | Controller | Reconciles |
//! |---|---|
//! | [`namespace`] | terminating Namespaces: deletes their content and finalizes them |
//! | [`garbage`] | dependents of deleted owners |
//! | [`service_account`] | the ServiceAccount `default` in every active namespace |
//! | [`service_account_token`] | Secrets of type `kubernetes.io/service-account-token` |
//! | [`bootstrap_signer`], [`token_cleaner`] | the signatures in `cluster-info`; expired bootstrap tokens |
//! | [`root_ca`] | the ConfigMap `kube-root-ca.crt` in every namespace |
//! | [`cluster_role_aggregation`] | the rules of aggregated ClusterRoles |
//! | [`resource_quota`] | the `status` of ResourceQuotas |
//! | [`ttl_after_finished`] | finished Jobs with a TTL |
//! | [`replica_set`] | the pods of ReplicaSets and ReplicationControllers |
//! | [`deployment`] | the ReplicaSets of Deployments |
//! | [`daemon_set`] | one DaemonSet pod on each eligible node |
//! | [`stateful_set`] | the pods and PVCs of StatefulSets |
//! | [`autoscaler`] | HorizontalPodAutoscalers |
//! | [`job`], [`cron_job`] | the pods of Jobs, and the Jobs of CronJobs |
//! | [`endpoint_slice`], [`endpoints`], [`endpoint_slice_mirroring`] | the endpoints of Services |
//! | [`service_cidr`] | the `status` and the finalizer of additional ServiceCIDRs |
//! | [`node_lifecycle`], [`taint_eviction`] | nodes that miss their heartbeats, and their pods |
//! | [`node_ipam`] | the pod CIDRs of nodes |
//! | [`pod_gc`] | orphaned and terminated pods |
//! | [`disruption`] | the `status` of PodDisruptionBudgets |
//! | [`volume_binder`], [`volume_protection`], [`ephemeral_volume`] | PVCs and PVs |
//! | [`resource_claim`], [`device_taint_eviction`] | ResourceClaims; pods that use tainted devices |
//! | [`certificates`] | CertificateSigningRequests |

// Modules by layer, from the top.

// The command, and the list of controllers.
pub mod all;
pub mod flags;
pub mod run;

// The controllers.
mod attach_detach;
mod autoscaler;
mod bootstrap_signer;
pub mod certificates;
pub mod cluster_role_aggregation;
mod cron_job;
mod daemon_set;
mod deployment;
mod device_taint_eviction;
mod disruption;
mod endpoint_slice;
mod endpoint_slice_mirroring;
pub mod endpoints;
mod ephemeral_volume;
pub mod garbage;
mod job;
pub mod namespace;
mod node_ipam;
mod node_lifecycle;
mod pod_certificate_cleaner;
mod pod_gc;
mod replica_set;
mod resource_claim;
pub mod resource_quota;
pub mod root_ca;
pub mod service_account;
pub mod service_account_token;
mod service_cidr;
pub mod stateful_set;
mod taint_eviction;
pub mod token_cleaner;
pub mod ttl_after_finished;
pub mod volume_binder;
pub mod volume_protection;

// The metrics API, which the API server serves in the same process.
pub mod usage;

// What several of them do alike.
mod adoption;
mod batch;
mod history;
mod live;
#[cfg(test)]
mod mock;
mod nodes;
mod own_updates;
mod pacing;
mod pods;
mod resync;
mod work;

// The caches.
mod shared_informer;
pub mod shared_informers;

// Objects, without I/O.
mod amount;
mod device_summary;
mod intern;
mod object;
mod owner;
mod packed;
mod pod_summary;
mod selector;
mod template;
mod workload;

pub use all::{Settings, all};
