//! The `AuthenticationConfiguration` file, and its equivalent from the `--oidc-*` flags.

use serde::Deserialize;

use crate::config_file::{self, APISERVER_VERSIONS, ConfigError};
use crate::flags::auth::OidcFlags;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Configuration {
    pub(crate) jwt: Vec<JwtAuthenticator>,
    pub(crate) anonymous: Option<AnonymousConfig>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AnonymousConfig {
    pub(crate) enabled: bool,
    pub(crate) conditions: Vec<AnonymousCondition>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct AnonymousCondition {
    pub(crate) path: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct JwtAuthenticator {
    pub(super) issuer: Issuer,
    pub(super) claim_validation_rules: Vec<ClaimRule>,
    pub(super) claim_mappings: ClaimMappings,
    pub(super) user_validation_rules: Vec<UserRule>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct Issuer {
    pub(super) url: String,
    #[serde(rename = "discoveryURL")]
    pub(super) discovery_url: String,
    pub(super) certificate_authority: String,
    pub(super) audiences: Vec<String>,
    pub(super) audience_match_policy: String,
    pub(super) egress_selector_type: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct ClaimRule {
    pub(super) claim: String,
    pub(super) required_value: String,
    pub(super) expression: String,
    pub(super) message: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct ClaimMappings {
    pub(super) username: Mapping,
    pub(super) groups: Mapping,
    pub(super) uid: Mapping,
    pub(super) extra: Vec<ExtraMapping>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Mapping {
    pub(super) claim: String,
    pub(super) prefix: Option<String>,
    pub(super) expression: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct ExtraMapping {
    pub(super) key: String,
    pub(super) value_expression: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct UserRule {
    pub(super) expression: String,
    pub(super) message: String,
}

impl Configuration {
    pub(crate) fn parse(content: &[u8]) -> Result<Self, ConfigError> {
        let document = config_file::parse(content)?;
        let config: Self =
            config_file::decode(document, "AuthenticationConfiguration", &APISERVER_VERSIONS)?;
        let anonymous = config.anonymous.as_ref();
        if anonymous.is_some_and(|anonymous| !anonymous.enabled && !anonymous.conditions.is_empty())
        {
            return Err(
                "anonymous.conditions: enabled should be set to true when conditions are defined"
                    .into(),
            );
        }
        Ok(config)
    }

    pub(crate) fn of_flags(flags: &OidcFlags) -> Result<Self, ConfigError> {
        let text = |flag: &Option<String>| flag.clone().unwrap_or_default();
        let (url, client_id) = (text(&flags.oidc_issuer_url), text(&flags.oidc_client_id));
        if *flags == OidcFlags::default() {
            return Ok(Self::default());
        }
        if url.is_empty() || client_id.is_empty() {
            return Err("oidc-issuer-url and oidc-client-id must be specified together when any oidc-* flags are set".into());
        }
        let claim = flags.oidc_username_claim.as_deref().unwrap_or("sub");
        let prefix = match flags.oidc_username_prefix.as_deref().unwrap_or_default() {
            "" if claim != "email" => format!("{url}#"),
            "-" => String::new(),
            prefix => prefix.to_owned(),
        };
        let mapping = |claim: String, prefix: String| Mapping {
            claim,
            prefix: Some(prefix),
            expression: String::new(),
        };
        let rule = |pair: &String| {
            let (claim, value) = pair
                .split_once('=')
                .ok_or_else(|| format!("--oidc-required-claim={pair}: expected name=value"))?;
            Ok(ClaimRule {
                claim: claim.trim().to_owned(),
                required_value: value.trim().to_owned(),
                ..ClaimRule::default()
            })
        };
        let ca = flags.oidc_ca_file.as_ref().map(|path| {
            osutil::fs::read_to_string(path)
                .map_err(|error| ConfigError::context(path.display(), error))
        });
        let authenticator = JwtAuthenticator {
            issuer: Issuer {
                url,
                audiences: vec![client_id],
                certificate_authority: ca.transpose()?.unwrap_or_default(),
                ..Issuer::default()
            },
            claim_validation_rules: flags
                .oidc_required_claim
                .iter()
                .map(rule)
                .collect::<Result<_, ConfigError>>()?,
            claim_mappings: ClaimMappings {
                username: mapping(claim.to_owned(), prefix),
                groups: mapping(
                    text(&flags.oidc_groups_claim),
                    text(&flags.oidc_groups_prefix),
                ),
                ..ClaimMappings::default()
            },
            user_validation_rules: Vec::new(),
        };
        Ok(Self {
            jwt: vec![authenticator],
            anonymous: None,
        })
    }
}
