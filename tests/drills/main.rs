//! The manual's operating drills, each from start to end. `cargo xtask test drills` runs them, as root.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]
#![allow(
    clippy::print_stdout,
    reason = "measurements and the logs of failed tests are printed"
)]

mod alerts;
mod backup;
mod backup_cost;
mod cka;
mod coredns;
mod doctor;
mod floating;
mod import;
mod keys;
mod kubelet_settings;
#[path = "../operate/cluster/laptop.rs"]
mod laptop;
mod local_clusters;
mod network;
mod networks;
mod pages;
mod postgres;
#[path = "../operate/power.rs"]
mod power;
mod pressure;
mod problems;
mod servers;
mod soak;
mod store_set;
mod systemd;
mod upgrade;

mod certificates;
mod failover;
