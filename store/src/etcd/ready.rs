//! Readiness notification: the log lines that test harnesses wait for, and systemd's `sd_notify`.

use crate::serve::Bound;

/// Announces, once, that the member serves clients.
#[derive(Debug)]
pub struct Ready {
    /// Each listener's traffic type and address, and whether it serves plaintext and TLS.
    listeners: Vec<(&'static str, String, (bool, bool))>,
}

impl Ready {
    pub(super) fn new(bound: &[Bound]) -> Self {
        // The bound address, which has the real port if port 0 was requested.
        let listener =
            |bound: &Bound| (bound.traffic_name(), bound.local_address(), bound.serves());
        Self {
            listeners: bound.iter().map(listener).collect(),
        }
    }

    /// Announces readiness. Call it once there is a leader, the log is replayed and requests are served.
    pub fn notify(self) {
        for (traffic, address, (is_plain, is_secure)) in self.listeners {
            if traffic == "metrics" {
                tracing::info!(address, "serving metrics");
                continue;
            }
            tracing::info!("ready to serve client requests");
            if is_plain {
                tracing::info!(
                    traffic,
                    address,
                    "serving client traffic insecurely; this is strongly discouraged!"
                );
            }
            if is_secure {
                tracing::info!(traffic, address, "serving client traffic securely");
            }
        }
        tracing::info!("notifying init daemon");
        match osutil::systemd::notify_ready() {
            Ok(()) => tracing::info!("successfully notified init daemon"),
            Err(error) => tracing::error!(%error, "failed to notify systemd for readiness"),
        }
    }
}
