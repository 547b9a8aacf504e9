//! Metrics of `etcd grpc-proxy`. A member exports them too, at zero, as etcd does.

use super::Error;
use super::register::Register;
use prometheus::{IntCounter, IntGauge};

/// Cache and watch coalescing metrics of the gRPC proxy.
pub struct Proxy {
    /// Number of cached responses.
    pub cache_keys: IntGauge,
    /// Reads served from the cache.
    pub cache_hits: IntGauge,
    /// Cacheable reads that missed the cache.
    pub cache_misses: IntGauge,
    /// Events delivered to additional clients by coalescing.
    pub events_coalescing: IntCounter,
    /// Watchers that share another one's watch.
    pub watchers_coalescing: IntGauge,
}

impl Proxy {
    pub(super) fn new(r: &mut Register) -> Result<Self, Error> {
        Ok(Self {
            cache_keys: r.gauge(
                "etcd_grpc_proxy_cache_keys_total",
                "Range responses in the cache.",
            )?,
            cache_hits: r.gauge(
                "etcd_grpc_proxy_cache_hits_total",
                "Range requests served from the cache.",
            )?,
            cache_misses: r.gauge(
                "etcd_grpc_proxy_cache_misses_total",
                "Range requests that the cache could not serve.",
            )?,
            events_coalescing: r.counter(
                "etcd_grpc_proxy_events_coalescing_total",
                "Events delivered to coalesced watchers.",
            )?,
            watchers_coalescing: r.gauge(
                "etcd_grpc_proxy_watchers_coalescing_total",
                "Watchers that share another watcher's upstream watch.",
            )?,
        })
    }
}
