//! The settings that have no effect. Each gets a warning, unless it protects something: then the file is refused.

use std::collections::BTreeSet;
use std::fmt::Display;

use super::item::{Item, is_among};
use super::problem::{Problem, Result};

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
    ("base_runtime_spec unset_seccomp_profile io.containerd.image-verifier.v1.bindir", ""),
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

/// The name of the first guard in or below an item.
fn guard_in(item: &Item) -> Option<&str> {
    let (name, value) = match item.get("name").zip(item.get("value")) {
        Some((name, value)) => (name.text().unwrap_or_default(), value),
        None => (item.key.as_str(), item),
    };
    let is_guard = GUARDS.iter().any(|(names, harmless)| {
        is_among(name, names) && !value.text().is_ok_and(|it| is_among(it, harmless))
    });
    if is_guard {
        return Some(name);
    }
    item.children().iter().find_map(guard_in)
}
