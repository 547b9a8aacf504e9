//! Admission plugins that are disabled unless `--enable-admission-plugins` names them.

pub(crate) mod always_admit;
pub(crate) mod always_deny;
pub(crate) mod always_pull;
pub(crate) mod anti_affinity;
pub(super) mod auto_provision;
pub(super) mod event_rate_limit;
pub(crate) mod exists;
pub(crate) mod extended_resources;
pub(super) mod external_ip_restriction;
pub(crate) mod external_ips;
pub(super) mod image_policy;
pub(super) mod node_selector;
pub(super) mod owner_references;
pub(super) mod toleration_restriction;

#[cfg(test)]
mod tests;
