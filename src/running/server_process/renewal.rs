//! Renews a running server's certificates, and `admin.kubeconfig` with them.
//!
//! Every listener and client reloads its files when they change. Each check reads the wall clock, so a suspended
//! machine or a clock that jumps is noticed within one interval.

use std::time::Duration;

use crate::running::local_node::node_config::NodeConfig;
use crate::running::up_flags::UpFlags;
use crate::state::admin_kubeconfig::{self, Access};

const MAX_INTERVAL: Duration = Duration::from_secs(60);

impl UpFlags {
    /// The time between two checks. The last third of a lifetime has at least ten.
    pub(super) fn renewal_interval(&self) -> Duration {
        MAX_INTERVAL.min(self.server.certificate_lifetime / 30)
    }

    /// Renews what is due. A failure, such as a full disk, is retried at the next check.
    pub(super) fn renew_certificates(&self, node_config: Option<&NodeConfig>) {
        let pki = self.certificates(node_config);
        if let Err(error) = pki.and_then(|pki| self.refresh_kubeconfig(&pki)) {
            tracing::warn!(error = %format!("{error:#}"), "failed to renew certificates");
        }
    }

    /// Puts the current certificates into the kubeconfig that the start has written.
    fn refresh_kubeconfig(&self, pki: &pki::Pki) -> anyhow::Result<()> {
        match admin_kubeconfig::server(&self.data_dir) {
            Some(server) => Access::new(server, pki).write(&self.data_dir),
            None => Ok(()),
        }
    }
}
