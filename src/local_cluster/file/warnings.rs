//! The settings that have no effect. Each gets a warning, unless it protects something: then the file is refused.

use std::collections::BTreeSet;
use std::fmt::Display;

use crate::state::document::item::{Item, is_among};
use crate::state::document::problem::{Problem, Result};

/// The flags and fields that protect something, each with the values at which nothing is lost without them.
#[rustfmt::skip]
const GUARDS: &[(&str, &str)] = &[
    ("enable-admission-plugins", "NodeRestriction"),
    ("admission-control-config-file audit-policy-file encryption-provider-config", ""),
    ("authentication-config authorization-config strict-transport-security-directives", ""),
    ("authorization-mode", "AlwaysAllow Webhook Node,RBAC"),
    ("anonymous-auth enableServer enableDebuggingHandlers enableSystemLogHandler", "true"),
    ("imagePullCredentialsVerificationPolicy", "NeverVerify NeverVerifyPreloadedImages"),
    ("default_runtime_name", "runc"),
    ("authorization-webhook-config-file kubelet-certificate-authority oidc-required-claim", ""),
    ("allow-privileged", "true"),
    ("seccomp-default protect-kernel-defaults disable_proc_mount", "false"),
    ("pod-max-pids podPidsLimit", "-1"),
    ("nodeport-addresses", ""),
    ("tls-min-version", "VersionTLS10 VersionTLS11 VersionTLS12"),
    ("base_runtime_spec", "/etc/containerd/cri-base.json"),
    ("unset_seccomp_profile io.containerd.image-verifier.v1.bindir", ""),
    ("enable_selinux restrict_oom_score_adj privileged_without_host_devices", "false"),
    ("enable_unprivileged_ports enable_unprivileged_icmp enable_cdi", "true"),
];

/// In the order of their lines, and each once, although a patch is read for every node.
#[derive(Debug, Default)]
pub(super) struct Warnings(pub(super) BTreeSet<Problem>);

impl Warnings {
    /// Reports that an item has no effect.
    pub(super) fn ignore(&mut self, item: &Item, reason: impl Display) -> Result<()> {
        self.add(item, format!("{} has no effect: {reason}", item.key))
    }

    /// The same with a message that names the item itself.
    pub(super) fn add(&mut self, item: &Item, message: String) -> Result<()> {
        if let Some(guard) = guard_in(item) {
            let message = format!(
                "{message}; the cluster would lack the protection of {guard}, so remove or correct it"
            );
            return Err(Problem::new(item.line, message));
        }
        self.remark(item, message);
        Ok(())
    }

    /// Adds a warning whatever the item holds.
    pub(super) fn remark(&mut self, item: &Item, message: impl Display) {
        self.0.insert(Problem::new(item.line, message));
    }
}

/// What a flag, its field and their misspellings have in common.
fn letters(name: &str) -> String {
    name.replace(['-', '_'], "").to_lowercase()
}

/// The name of the first guard in or below an item.
fn guard_in(item: &Item) -> Option<&str> {
    let (name, value) = match item.get("name").zip(item.get("value")) {
        Some((name, value)) => (name.text().unwrap_or_default(), value),
        None => (item.key.as_str(), item),
    };
    let is_guard = GUARDS.iter().any(|(names, harmless)| {
        let is_harmless = value
            .text()
            .is_ok_and(|it| it.is_empty() || is_among(it, harmless));
        !is_harmless && names.split(' ').any(|it| letters(it) == letters(name))
    });
    if is_guard {
        return Some(name);
    }
    item.children().iter().find_map(guard_in)
}
