//! Operating a cluster with `pintle`'s own commands, on machines in network namespaces. Needs root, and the packages of
//! the `node` suite.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]
#![allow(
    clippy::print_stdout,
    reason = "measurements and the logs of failed tests are printed"
)]

mod addons;
mod boot;
mod chaos;
mod cluster;
mod containment;
mod flags;
mod hardening;
mod history;
mod import;
mod join;
mod keys;
mod kubeconfig;
mod node_load;
mod operator;
mod power;
mod problems;
mod protections;
mod removal;
mod roles;
mod servers;
mod service;
mod snapshots;
mod upgrade;
mod volume_backups;
