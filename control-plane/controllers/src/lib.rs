//! The controllers of Kubernetes: loops that bring what is there to what is wanted, one file for each.
//!
//! Each is a [`reconcile::Loop`]; what they share with other components (starting, queues, elections) is in the
//! crate `reconcile`. What many of them follow comes to them by [`feeds`]: one watch for all. [`all()`] has the
//! list, [`run`] is the program `kube-controller-manager`.
//!
//! | Loop | Keeps |
//! |---|---|
//! | [`namespace`] | terminating namespaces emptied and finalised |
//! | [`garbage`] | dependents collected when their owners are gone |
//! | [`service_account`] | the account `default` in every active namespace |
//! | [`root_ca`] | the ConfigMap `kube-root-ca.crt` in every namespace |
//! | [`cluster_role_aggregation`] | the rules of aggregated ClusterRoles |
//! | [`resource_quota`] | `status` of ResourceQuotas |
//! | [`ttl_after_finished`] | finished Jobs deleted after their time |
//! | [`replica_set`] | as many pods as ReplicaSets and ReplicationControllers want |
//! | [`deployment`] | ReplicaSets of Deployments, from one template to the next |
//! | [`daemon_set`] | one pod on each fit node |
//! | [`stateful_set`] | pods with names and volumes of their own |
//! | [`autoscaler`] | the size of Deployments by what their pods use |
//! | [`job`], [`cron_job`] | pods that run to their end, and that at their times |
//! | [`endpoint_slice`], [`endpoints`], [`endpoint_slice_mirroring`] | where services lead |
//! | [`node_lifecycle`], [`taint_eviction`] | nodes that are heard no more, and their pods |
//! | [`node_ipam`] | ranges of addresses for the pods of nodes |
//! | [`pod_gc`] | pods that nobody ends any more |
//! | [`disruption`] | how many pods may be evicted |
//! | [`volume_binder`], [`volume_protection`], [`ephemeral_volume`] | claims and the volumes that serve them |
//! | [`certificates`] | requests for certificates approved and signed |

pub mod all;
mod amount;
pub mod autoscaler;
pub mod certificates;
pub mod cluster_role_aggregation;
pub mod cron_job;
pub mod daemon_set;
pub mod deployment;
pub mod disruption;
pub mod endpoint_slice;
pub mod endpoint_slice_mirroring;
pub mod endpoints;
pub mod ephemeral_volume;
pub mod events;
pub mod feed;
pub mod feeds;
pub mod flags;
pub mod garbage;
mod history;
pub mod job;
pub mod namespace;
pub mod node_ipam;
pub mod node_lifecycle;
mod nodes;
mod owner;
pub mod pod_gc;
mod pods;
pub mod replica_set;
pub mod resource_quota;
pub mod root_ca;
pub mod run;
mod selector;
pub mod service_account;
pub mod stateful_set;
pub mod taint_eviction;
mod template;
pub mod ttl_after_finished;
pub mod volume_binder;
pub mod volume_protection;
mod work;

pub use all::{Settings, all};
