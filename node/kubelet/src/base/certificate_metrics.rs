//! The lifetime and the failed renewals of a kubelet's certificates, for the kubelet or the program that renews them.

use std::sync::LazyLock;

use jiff::Timestamp;
use prometheus::{IntCounter, IntCounterVec, PullingGauge};
use reconcile::metrics::{NO_LABELS, counter};

/// Exports the time until the client certificate's `expiry`, and returns the counter of its failed renewals.
pub fn client(expiry: impl Fn() -> Option<Timestamp> + Send + Sync + 'static) -> IntCounter {
    static ERRORS: LazyLock<IntCounterVec> = LazyLock::new(|| {
        let help = "Failed attempts to obtain a client certificate.";
        counter(
            "kubelet_certificate_manager_client_expiration_renew_errors",
            help,
            &[],
        )
    });
    export_ttl("client", expiry);
    ERRORS.with_label_values(NO_LABELS)
}

/// As [`client`], for the serving certificate.
pub fn server(expiry: impl Fn() -> Option<Timestamp> + Send + Sync + 'static) -> IntCounter {
    static ERRORS: LazyLock<IntCounterVec> = LazyLock::new(|| {
        let help = "Failed attempts to obtain a serving certificate.";
        counter("kubelet_server_expiration_renew_errors", help, &[])
    });
    export_ttl("server", expiry);
    ERRORS.with_label_values(NO_LABELS)
}

fn export_ttl(purpose: &str, expiry: impl Fn() -> Option<Timestamp> + Send + Sync + 'static) {
    let left = |end: Timestamp| (end.as_second() - Timestamp::now().as_second()) as f64;
    let gauge = PullingGauge::new(
        format!("kubelet_certificate_manager_{purpose}_ttl_seconds"),
        format!("Time until the {purpose} certificate expires; +Inf if there is none."),
        Box::new(move || expiry().map_or(f64::INFINITY, left)),
    );
    if let Err(error) = gauge.and_then(|gauge| prometheus::register(Box::new(gauge))) {
        tracing::warn!(purpose, %error, "failed to register the certificate's metric");
    }
}
