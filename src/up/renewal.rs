//! Renews a running server's certificates, and `admin.kubeconfig` with them.
//!
//! Every listener and client reloads its files when they change. Each check reads the wall clock, so a suspended
//! machine or a clock that jumps is noticed within one interval.

use std::fs;
use std::time::Duration;

use anyhow::Context;
use serde_json::Value;

use super::Up;
use super::node_config::NodeConfig;

const MAX_INTERVAL: Duration = Duration::from_secs(60);
const MIN_LIFETIME: Duration = Duration::from_secs(30);
/// That of the CAs.
const MAX_LIFETIME: Duration = Duration::from_secs(10 * 365 * 24 * 60 * 60);

impl Up {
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
        let path = self.data_dir.join("admin.kubeconfig");
        let found = fs::read_to_string(&path).unwrap_or_default();
        let mut file: Value = serde_norway::from_str(&found).unwrap_or_default();
        let (ca, admin) = (&pki.ca.cert_pem, &pki.admin);
        let current = pki::kubeconfig("", ca, &admin.cert_pem, &admin.key_pem, "kubernetes-admin");
        let current: Value = serde_norway::from_str(&current)?;
        // kubectl edits this file, too: a changed namespace or another context stays.
        let mut has_changed = false;
        for (list, part, field) in [
            ("clusters", "cluster", "certificate-authority-data"),
            ("users", "user", "client-certificate-data"),
            ("users", "user", "client-key-data"),
        ] {
            let wanted = &current[list][0];
            let entries = file.get_mut(list).and_then(Value::as_array_mut);
            let mut entries = entries.into_iter().flatten();
            let entry = entries.find(|entry| entry["name"] == wanted["name"]);
            if let Some(value) = entry.and_then(|entry| entry.get_mut(part)?.get_mut(field)) {
                has_changed |= *value != wanted[part][field];
                value.clone_from(&wanted[part][field]);
            }
        }
        if !has_changed {
            return Ok(());
        }
        osutil::fs::write_private(&path, serde_norway::to_string(&file)?.as_bytes())
            .with_context(|| format!("failed to write {}", path.display()))
    }
}

/// Parses `--certificate-lifetime`.
pub(super) fn parse_lifetime(text: &str) -> Result<Duration, String> {
    let lifetime = gocompat::duration::parse_non_negative(text)?;
    match (MIN_LIFETIME..=MAX_LIFETIME).contains(&lifetime) {
        true => Ok(lifetime),
        false => Err("expected a duration from 30s to 87600h (ten years)".to_owned()),
    }
}
