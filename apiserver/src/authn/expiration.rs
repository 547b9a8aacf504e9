//! The remaining lifetime of the client certificates that requests present.

use std::sync::LazyLock;

use prometheus::{Histogram, HistogramOpts};
use rustls_pki_types::UnixTime;

#[rustfmt::skip]
const BUCKET_HOURS: [f64; 14] = [0.0, 0.5, 1.0, 2.0, 6.0, 12.0, 24.0, 48.0, 96.0, 168.0, 720.0, 2160.0, 4320.0, 8640.0];

/// Global, because the CA bundles that record it are replaced when their files change.
pub(crate) static SECONDS_LEFT: LazyLock<Histogram> = LazyLock::new(|| {
    let options = HistogramOpts::new(
        "apiserver_client_certificate_expiration_seconds",
        "Time until the client certificate of a request expires.",
    );
    let buckets = BUCKET_HOURS.map(|hours| hours * 3600.0);
    Histogram::with_opts(options.buckets(buckets.into()))
        .expect("the name and buckets are valid constants")
});

/// Records a request whose certificate expires at the Unix time `end`.
pub(super) fn observe(end: u64, now: UnixTime) {
    SECONDS_LEFT.observe(end as f64 - now.as_secs() as f64);
}
