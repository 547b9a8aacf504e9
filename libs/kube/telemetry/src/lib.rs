//! The log format and the metrics that several Kubernetes components share. Nothing here runs between two scrapes.

pub mod cadvisor;
pub mod health;
pub mod log;
pub mod registry;
pub mod rest_client;
pub mod scrape;
pub mod targets;
pub mod text;
