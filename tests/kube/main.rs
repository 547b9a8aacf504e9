//! Real clients of Kubernetes against `pintle kube-apiserver` on `pintle etcd`.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]
#![allow(clippy::print_stdout, reason = "measurements are printed")]

mod access_control;
mod aggregation;
mod cluster;
mod down;
mod endpoints;
mod envtest;
mod fuzz;
mod go;
mod health;
mod hostile;
mod identities;
mod initial_sync;
mod issuer;
mod kills;
mod kubectl;
mod kubelet;
mod lists;
mod memory;
mod nesting;
mod python;
mod races;
mod resume;
mod rust;
mod stored;
mod unenforced;
mod versions;
mod wire;
mod writes;
