//! Renews a running server's certificates, and `admin.kubeconfig` with them.
//!
//! Every listener and client reloads its files when they change, except the CAs. Each check reads the wall clock, so a suspended
//! machine or a clock that jumps is noticed within one interval.

use std::time::Duration;

use crate::host::clock;
use crate::running::local_node::node_config::NodeConfig;
use crate::running::up_flags::UpFlags;
use crate::state::admin_kubeconfig::{self, Access};

const MAX_INTERVAL: Duration = Duration::from_secs(60);

/// The outcome of a check.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Renewal {
    Done,
    /// The controllers publish the CAs that they have started with.
    NeedsRestart,
}

impl UpFlags {
    /// The time between two checks. The last third of a lifetime has at least ten.
    pub(super) fn renewal_interval(&self) -> Duration {
        MAX_INTERVAL.min(self.server.certificate_lifetime / 30)
    }

    /// Renews what is due, unless the clock is not set. `started` has the certificates that the server has started
    /// with. A failure, such as a full disk, is retried at the next check.
    pub(super) fn renew_certificates(
        &self,
        node_config: Option<&NodeConfig>,
        started: &pki::Pki,
    ) -> Renewal {
        let renew = || {
            clock::check()?;
            let pki = self.certificates(node_config)?;
            self.refresh_kubeconfig(&pki)?;
            anyhow::Ok(pki)
        };
        match renew() {
            Ok(pki) if authorities(&pki) == authorities(started) => {}
            Ok(_) => {
                tracing::warn!("a CA certificate was renewed, restarting");
                return Renewal::NeedsRestart;
            }
            Err(error) => {
                tracing::warn!(error = %format!("{error:#}"), "failed to renew certificates");
            }
        }
        Renewal::Done
    }

    /// Puts the current certificates into the kubeconfig that the start has written.
    fn refresh_kubeconfig(&self, pki: &pki::Pki) -> anyhow::Result<()> {
        match admin_kubeconfig::server(&self.data_dir) {
            Some(server) => Access::new(server, pki).write(&self.data_dir),
            None => Ok(()),
        }
    }
}

/// The CA certificates that pods get.
fn authorities(pki: &pki::Pki) -> [&str; 2] {
    [&pki.ca.cert_pem, &pki.front_proxy_ca.cert_pem]
}
