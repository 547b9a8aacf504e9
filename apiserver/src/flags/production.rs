//! The flags of flow control, encryption at rest and auditing.

use clap::{ArgAction, Parser};

use super::audit::AuditFlags;
use super::encryption::EncryptionFlags;

#[derive(Clone, Debug, Parser)]
pub(crate) struct ProductionFlags {
    /// Share the sum of both max-requests-inflight limits between clients by FlowSchemas and priority levels
    #[arg(long, default_value = "true", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub(crate) enable_priority_and_fairness: bool,
    #[command(flatten)]
    pub(crate) encryption: EncryptionFlags,
    #[command(flatten)]
    pub(crate) audit: AuditFlags,
}
