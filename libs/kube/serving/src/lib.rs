//! The health and metrics servers of the controller manager, the scheduler, the kubelet and kube-proxy.
//!
//! ```text
//! server: accept ─ TLS ─▶ secure: authenticate ─ authorize ─▶ health checks, metrics
//!                                 └─ auth: client certificate, TokenReview, SubjectAccessReview
//! ```
//!
//! [`secure`] is the HTTPS port of the controller manager and the scheduler, configured by [`flags`]. The kubelet uses
//! [`auth`] for its own API, and the kubelet and kube-proxy use [`server`] for their plain HTTP ports.

pub mod auth;
mod certificate;
mod error;
pub mod flags;
pub mod metrics;
pub mod secure;
pub mod server;
