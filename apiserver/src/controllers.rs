//! The server's own controllers: background loops that watch the cache and write through the server.

pub mod crd;
pub mod kubernetes_service;
mod service_repair;
