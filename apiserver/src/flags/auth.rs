//! Flags for OIDC, webhook authentication and authorization, ABAC, and their configuration files.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use gocompat::duration::parse_non_negative as duration;

/// Flags for external authenticators and authorizers. They are `None` unless given.
#[derive(Clone, Debug, Default, Args)]
#[command(about = None, long_about = None)]
#[non_exhaustive]
pub struct AuthFlags {
    /// AuthenticationConfiguration file with JWT issuers and anonymous paths; reloaded when it changes
    #[arg(long, conflicts_with = "OidcFlags")]
    pub authentication_config: Option<PathBuf>,
    /// The single OIDC issuer, as an alternative to the file.
    #[command(flatten)]
    pub oidc: OidcFlags,
    /// Kubeconfig of a webhook that authenticates bearer tokens by TokenReview
    #[arg(long)]
    pub authentication_token_webhook_config_file: Option<PathBuf>,
    /// Time for which the token webhook's responses are cached (default: 2m0s)
    #[arg(long, value_parser = duration)]
    pub authentication_token_webhook_cache_ttl: Option<Duration>,
    /// API version of the TokenReviews sent to the token webhook (default: v1beta1)
    #[arg(long, value_parser = ["v1", "v1beta1"])]
    pub authentication_token_webhook_version: Option<String>,
    /// AuthorizationConfiguration file with the chain of authorizers; reloaded when it changes
    #[arg(long, conflicts_with_all = [
        "authorization_mode",
        "authorization_webhook_config_file",
        "authorization_webhook_version",
        "authorization_webhook_cache_authorized_ttl",
        "authorization_webhook_cache_unauthorized_ttl",
    ])]
    pub authorization_config: Option<PathBuf>,
    /// Policy file of the ABAC authorizer, one JSON object per line
    #[arg(long)]
    pub authorization_policy_file: Option<PathBuf>,
    /// Kubeconfig of the webhook for --authorization-mode=Webhook
    #[arg(long)]
    pub authorization_webhook_config_file: Option<PathBuf>,
    /// API version of the SubjectAccessReviews sent to the authorization webhook (default: v1beta1)
    #[arg(long, value_parser = ["v1", "v1beta1"])]
    pub authorization_webhook_version: Option<String>,
    /// Time for which the authorization webhook's approvals are cached (default: 5m0s)
    #[arg(long, value_parser = duration)]
    pub authorization_webhook_cache_authorized_ttl: Option<Duration>,
    /// Time for which the authorization webhook's other responses are cached (default: 30s)
    #[arg(long, value_parser = duration)]
    pub authorization_webhook_cache_unauthorized_ttl: Option<Duration>,
}

/// The `--oidc-*` flags.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
#[command(about = None, long_about = None)]
#[non_exhaustive]
pub struct OidcFlags {
    /// HTTPS URL of the OpenID Connect issuer whose ID tokens are accepted
    #[arg(long)]
    pub oidc_issuer_url: Option<String>,
    /// Audience that ID tokens must have
    #[arg(long)]
    pub oidc_client_id: Option<String>,
    /// CA bundle used to verify the issuer's serving certificate (default: the host's roots)
    #[arg(long)]
    pub oidc_ca_file: Option<PathBuf>,
    /// Claim that holds the user name (default: sub)
    #[arg(long)]
    pub oidc_username_claim: Option<String>,
    /// Prefix of user names, or - for none (default: the issuer URL and #, except for the claim email)
    #[arg(long, allow_hyphen_values = true)]
    pub oidc_username_prefix: Option<String>,
    /// Claim that holds the user's groups
    #[arg(long)]
    pub oidc_groups_claim: Option<String>,
    /// Prefix of group names
    #[arg(long)]
    pub oidc_groups_prefix: Option<String>,
    /// Comma-separated signature algorithms to accept (default: RS256)
    #[arg(long, value_delimiter = ',')]
    pub oidc_signing_algs: Vec<String>,
    /// A claim that ID tokens must have, as name=value. Repeatable
    #[arg(long)]
    pub oidc_required_claim: Vec<String>,
}
