//! The flags of encryption at rest.

use std::path::PathBuf;

use clap::{ArgAction, Args};

#[derive(Args, Clone, Debug, Default)]
pub(crate) struct EncryptionFlags {
    /// EncryptionConfiguration file that selects the resources to encrypt in etcd, and their keys
    #[arg(long)]
    pub(crate) encryption_provider_config: Option<PathBuf>,
    /// Reload --encryption-provider-config when it changes
    #[arg(long, default_value = "false", action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub(crate) encryption_provider_config_automatic_reload: bool,
}
