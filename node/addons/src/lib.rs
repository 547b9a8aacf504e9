//! The built-in add-ons that are not the gateway: [`network_policy`], [`load_balancer`], [`local_volume`] and
//! [`manifests`].
//!
//! ```text
//! leader:  controller ──▶ PersistentVolumes, Service status ──▶ agent, on each node
//!               ▲                                                  │
//!               └────────────── annotations of its Node ◀──────────┘
//! ```
//! An agent can write nothing but its own Node. An unused add-on has one idle watch; its other informers start with
//! its first object.
//!
//! `address_agent` holds floating addresses, and builds on [`load_balancer`].
//! The layers below those four: `address_settings`; [`annotations`], [`host_ports`] and [`switches`]; then [`class`], [`directory`],
//! [`ext4`], [`informer`], [`nodes`] and [`warnings`].

pub mod address_agent;
pub mod address_settings;
pub mod annotations;
pub mod class;
pub mod directory;
pub mod ext4;
pub mod host_ports;
pub mod informer;
pub mod load_balancer;
pub mod local_volume;
pub mod manifests;
pub mod network_policy;
pub mod nodes;
pub mod switches;
pub mod warnings;

/// Runs blocking work off the async threads.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match faults::blocking(work).await {
        Ok(value) => value,
        // The runtime is shutting down.
        Err(_) => std::future::pending().await,
    }
}
