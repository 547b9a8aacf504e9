//! Load generator for Kubernetes API servers.
//!
//! It runs the same load on `pintle up --no-node` and on k8s.io/apiextensions-apiserver with etcd, in turn, and
//! compares their cost. Resource accounting and reports come from the `load` crate.
//!
//! [`side`] starts the servers; [`phases`] creates a CRD, then writes, reads and watches its [`objects`] over
//! [`client`]s that [`drive`] keeps busy; [`goals`] holds the targets.

pub mod client;
pub mod drive;
pub mod goals;
pub mod objects;
pub mod phases;
pub mod side;
pub mod watchers;
