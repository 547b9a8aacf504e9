//! The server's metrics, with the names, labels and buckets of CoreDNS under kubeadm's configuration. Clients choose no
//! label values beyond a fixed set.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use hickory_server::net::xfer::Protocol;
use hickory_server::proto::op::ResponseCode;
use hickory_server::server::Request;
use prometheus::{HistogramOpts, HistogramVec, IntCounterVec, IntGaugeVec, Opts, Registry};
use reconcile::metrics::{NO_LABELS, exponential};
use telemetry::registry::{encode, register};

/// The types of queries that are not counted as `other`.
#[rustfmt::skip]
const TYPES: [&str; 18] = [
    "A", "AAAA", "ANY", "AXFR", "CNAME", "DNSKEY", "DS", "HTTPS", "IXFR", "MX", "NS", "NSEC", "NSEC3", "PTR", "RRSIG",
    "SOA", "SRV", "TXT",
];
#[rustfmt::skip]
const BYTES: [f64; 14] = [0.0, 100.0, 200.0, 300.0, 400.0, 511.0, 1023.0, 2047.0, 4095.0, 8291.0, 16e3, 32e3, 48e3, 64e3];

pub(crate) struct Metrics {
    registry: Registry,
    /// Whether the metrics need to be sent again.
    pub(crate) has_changed: AtomicBool,
    requests: IntCounterVec,
    signed_requests: IntCounterVec,
    responses: IntCounterVec,
    seconds: HistogramVec,
    request_bytes: HistogramVec,
    response_bytes: HistogramVec,
    cache_entries: IntGaugeVec,
    cache_requests: IntCounterVec,
    cache_hits: IntCounterVec,
    cache_misses: IntCounterVec,
    upstream_seconds: HistogramVec,
    rejects: IntCounterVec,
}

impl Default for Metrics {
    fn default() -> Self {
        let registry = Registry::new();
        let counter = |name, help, labels: &[&str]| {
            register(&registry, IntCounterVec::new(options(name, help), labels))
        };
        let histogram = |name, help, labels: &[&str], buckets: &[f64]| {
            let options = HistogramOpts::from(options(name, help)).buckets(buckets.into());
            register(&registry, HistogramVec::new(options, labels))
        };
        let seconds = exponential(0.000_25, 2.0, 16);
        let entries = options("cache_entries", "Responses in the cache.");
        Self {
            requests: counter(
                "dns_requests_total",
                "Queries.",
                &["family", "proto", "type"],
            ),
            signed_requests: counter("dns_do_requests_total", "Queries for DNSSEC records.", &[]),
            responses: counter("dns_responses_total", "Responses, by code.", &["rcode"]),
            seconds: histogram(
                "dns_request_duration_seconds",
                "Time to respond.",
                &[],
                &seconds,
            ),
            request_bytes: histogram(
                "dns_request_size_bytes",
                "Size of queries.",
                &["proto"],
                &BYTES,
            ),
            response_bytes: histogram(
                "dns_response_size_bytes",
                "Size of responses.",
                &["proto"],
                &BYTES,
            ),
            cache_entries: register(&registry, IntGaugeVec::new(entries, &["type"])),
            cache_requests: counter("cache_requests_total", "Lookups in the cache.", &[]),
            cache_hits: counter(
                "cache_hits_total",
                "Lookups that found a response.",
                &["type"],
            ),
            cache_misses: counter("cache_misses_total", "Lookups that found none.", &[]),
            upstream_seconds: histogram(
                "proxy_request_duration_seconds",
                "Latency of upstream servers.",
                &["proxy_name", "rcode", "to"],
                &seconds,
            ),
            rejects: counter(
                "forward_max_concurrent_rejects_total",
                "Queries that failed because too many were in flight.",
                &[],
            ),
            registry,
            has_changed: AtomicBool::new(true),
        }
    }
}

impl Metrics {
    /// Records a query, with its size and that of its response.
    pub(crate) fn served(
        &self,
        request: &Request,
        code: ResponseCode,
        bytes: [usize; 2],
        started: Instant,
    ) {
        self.has_changed.store(true, Ordering::Relaxed);
        let protocol = if request.protocol() == Protocol::Udp {
            "udp"
        } else {
            "tcp"
        };
        let family = if request.src().is_ipv4() { "1" } else { "2" };
        let kind = request
            .request_info()
            .ok()
            .map(|it| <&str>::from(it.query.original().query_type));
        let kind = kind.filter(|it| TYPES.contains(it)).unwrap_or("other");
        self.requests
            .with_label_values(&[family, protocol, kind])
            .inc();
        if request.edns.as_ref().is_some_and(|it| it.flags().dnssec_ok) {
            self.signed_requests.with_label_values(NO_LABELS).inc();
        }
        self.responses.with_label_values(&[mnemonic(code)]).inc();
        for (sizes, bytes) in [&self.request_bytes, &self.response_bytes]
            .iter()
            .zip(bytes)
        {
            sizes.with_label_values(&[protocol]).observe(bytes as f64);
        }
        self.seconds
            .with_label_values(NO_LABELS)
            .observe(started.elapsed().as_secs_f64());
    }

    /// Records a lookup in the cache, and for a hit whether it has records.
    pub(crate) fn looked_up(&self, hit: Option<bool>) {
        self.cache_requests.with_label_values(NO_LABELS).inc();
        match hit {
            Some(true) => self.cache_hits.with_label_values(&["success"]).inc(),
            Some(false) => self.cache_hits.with_label_values(&["denial"]).inc(),
            None => self.cache_misses.with_label_values(NO_LABELS).inc(),
        }
    }

    pub(crate) fn forwarded(&self, server: SocketAddr, code: ResponseCode, started: Instant) {
        let labels = ["forward", mnemonic(code), &server.to_string()];
        self.upstream_seconds
            .with_label_values(&labels)
            .observe(started.elapsed().as_secs_f64());
    }

    pub(crate) fn rejected(&self) {
        self.rejects.with_label_values(NO_LABELS).inc();
    }

    /// Takes the numbers of cached responses with and without records.
    pub(crate) fn render(&self, cached: [i64; 2]) -> String {
        for (kind, count) in ["success", "denial"].into_iter().zip(cached) {
            self.cache_entries.with_label_values(&[kind]).set(count);
        }
        encode(&self.registry.gather())
    }
}

/// Adds the labels of a CoreDNS with one server block, for the root zone on port 53.
fn options(name: &str, help: &str) -> Opts {
    let options = Opts::new(name, help).namespace("coredns");
    let zone = match name.split_once('_') {
        Some(("dns", _)) => "zone",
        Some(("cache", _)) => "zones",
        _ => return options,
    };
    options
        .const_label("server", "dns://:53")
        .const_label(zone, ".")
}

fn mnemonic(code: ResponseCode) -> &'static str {
    match code {
        ResponseCode::NoError => "NOERROR",
        ResponseCode::FormErr => "FORMERR",
        ResponseCode::ServFail => "SERVFAIL",
        ResponseCode::NXDomain => "NXDOMAIN",
        ResponseCode::NotImp => "NOTIMP",
        ResponseCode::Refused => "REFUSED",
        _ => "other",
    }
}
