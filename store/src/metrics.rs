//! Prometheus metrics of a member, under etcd's names.
//!
//! Dashboards, alerts and test harnesses written for etcd depend on these names, labels and bucket bounds, so they
//! match exactly. One [`Metrics`] is created at startup and passed down; there are no globals. An update is one atomic
//! addition: hot paths resolve the child of a labelled family once, up front.
//!
//! `absent` exports the metrics of components that Pintle lacks (bbolt's commits, Go's runtime) as zero, because
//! harnesses look for every name.

mod absent;
mod groups;
mod grpc;
mod health;
mod latency;
mod optional;
mod peer;
mod process;
mod register;
mod requests;
mod server;

pub use groups::{Disk, Lease, Mvcc, Network};
pub(crate) use groups::{Proxy, Watch};
pub(crate) use grpc::Grpc;
pub use grpc::{Call, Code};
pub(crate) use health::Health;
pub(crate) use latency::Latency;
pub(crate) use optional::Snapshots;
pub use peer::Peer;
pub(crate) use peer::{PeerMetrics, SnapshotMetrics};
pub(crate) use requests::Requests;
pub use server::Server;

use prometheus::{Registry, TextEncoder};
use register::Register;

/// The content type of [`Metrics::render`], as Go's exporter writes it.
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";

/// Why the metrics cannot be set up or written.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A metric's name is invalid or duplicated.
    #[error("failed to register metrics")]
    Register(#[source] prometheus::Error),
    /// The text cannot be written.
    #[error("failed to encode metrics")]
    Encode(#[source] prometheus::Error),
}

/// All metrics of one member.
pub struct Metrics {
    registry: Registry,
    /// gRPC calls by method and outcome.
    pub grpc: Grpc,
    /// Raft, proposal and version metrics.
    pub server: Server,
    /// MVCC metrics.
    pub mvcc: Mvcc,
    /// The WAL and the backend.
    pub disk: Disk,
    /// Lease metrics.
    pub lease: Lease,
    /// Watch metrics.
    pub watch: Watch,
    /// Bytes to and from clients.
    pub network: Network,
    /// Traffic between members.
    pub peer: Peer,
    /// Health checks.
    pub health: Health,
    /// The gRPC proxy.
    pub proxy: Proxy,
    /// Requests of clients.
    pub requests: Requests,
    pub(crate) repair: groups::Repair,
    process: process::Process,
}

impl Metrics {
    /// Registers all metrics. `extensive` adds the histogram of gRPC calls.
    ///
    /// # Errors
    /// Two metrics share a name, which the tests rule out.
    pub fn new(extensive: bool) -> Result<Self, Error> {
        let mut register = Register::new();
        let metrics = Self {
            grpc: Grpc::new(&mut register, extensive)?,
            server: Server::new(&mut register)?,
            mvcc: Mvcc::register(&mut register)?,
            disk: Disk::register(&mut register)?,
            lease: Lease::register(&mut register)?,
            watch: Watch::register(&mut register)?,
            network: Network::register(&mut register)?,
            peer: Peer::register(&mut register)?,
            health: Health::register(&mut register)?,
            proxy: Proxy::register(&mut register)?,
            requests: Requests::new(&mut register)?,
            repair: groups::Repair::register(&mut register)?,
            process: process::Process::new(&mut register)?,
            registry: {
                absent::register(&mut register)?;
                register.registry
            },
        };
        metrics.mvcc.compact_revision.set(-1);
        Ok(metrics)
    }

    /// All metrics as text.
    ///
    /// # Errors
    /// If the encoder rejects a metric.
    pub fn render(&self) -> Result<String, Error> {
        self.process.refresh();
        let mut text = String::with_capacity(128 * 1024);
        let families = self.registry.gather();
        TextEncoder::new()
            .encode_utf8(&families, &mut text)
            .map_err(Error::Encode)?;
        Ok(text)
    }
}

#[cfg(test)]
mod tests;
