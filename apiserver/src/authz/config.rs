//! The list of authorizers, from the `AuthorizationConfiguration` file or from `--authorization-mode`.

#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

use api::status::field::{self, Error, Path};
use serde::Deserialize;

use super::webhook::Webhook;
use super::webhook::conditions::MatchConditions;
use crate::config_file::{self, APISERVER_VERSIONS, ConfigError};
use crate::flags::auth::AuthFlags;
use crate::review_client::{MAX_TIMEOUT, ReviewClient};
use crate::webhook::Client;

const TYPES: [&str; 6] = [
    "ABAC",
    "AlwaysAllow",
    "AlwaysDeny",
    "Node",
    "RBAC",
    "Webhook",
];
const AUTHORIZED_TTL: Duration = Duration::from_secs(300);
const UNAUTHORIZED_TTL: Duration = Duration::from_secs(30);

/// A configured authorizer.
pub(crate) struct Entry {
    pub(crate) name: String,
    /// One of [`TYPES`].
    pub(crate) mode: String,
    /// Set if the mode is `Webhook`.
    pub(crate) webhook: Option<Webhook>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Configuration {
    authorizers: Vec<AuthorizerConfig>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct AuthorizerConfig {
    r#type: String,
    name: String,
    webhook: Option<WebhookConfig>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct WebhookConfig {
    #[serde(rename = "authorizedTTL")]
    authorized_ttl: Option<String>,
    #[serde(rename = "unauthorizedTTL")]
    unauthorized_ttl: Option<String>,
    cache_authorized_requests: Option<bool>,
    cache_unauthorized_requests: Option<bool>,
    timeout: Option<String>,
    subject_access_review_version: String,
    match_condition_subject_access_review_version: String,
    failure_policy: String,
    connection_info: ConnectionInfo,
    match_conditions: Vec<MatchCondition>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct ConnectionInfo {
    r#type: String,
    kube_config_file: PathBuf,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct MatchCondition {
    expression: String,
}

/// Returns the authorizers of `--authorization-mode`.
pub(crate) fn of_flags(modes: &[String], flags: &AuthFlags) -> Result<Vec<Entry>, ConfigError> {
    let kubeconfig = flags.authorization_webhook_config_file.as_deref();
    if kubeconfig.is_some() && !modes.iter().any(|mode| mode == "Webhook") {
        return Err(
            "cannot specify --authorization-webhook-config-file without mode Webhook".into(),
        );
    }
    let entry = |mode: &String| {
        if !TYPES.contains(&mode.as_str()) {
            return Err(format!("unknown authorization mode {mode} specified").into());
        }
        let (name, mode) = (mode.to_lowercase(), mode.clone());
        if mode != "Webhook" {
            return Ok(Entry {
                name,
                mode,
                webhook: None,
            });
        }
        let kubeconfig = kubeconfig
            .ok_or("authorization-mode Webhook's authorization config file not passed")?;
        let webhook = Webhook {
            client: ReviewClient::new(Client::from_kubeconfig(kubeconfig)?, MAX_TIMEOUT),
            version: flags
                .authorization_webhook_version
                .as_deref()
                .unwrap_or("v1beta1")
                .to_owned(),
            authorized_ttl: flags
                .authorization_webhook_cache_authorized_ttl
                .unwrap_or(AUTHORIZED_TTL),
            unauthorized_ttl: flags
                .authorization_webhook_cache_unauthorized_ttl
                .unwrap_or(UNAUTHORIZED_TTL),
            denies_on_failure: false,
            conditions: MatchConditions::default(),
        };
        Ok(Entry {
            name: "default".to_owned(),
            mode,
            webhook: Some(webhook),
        })
    };
    modes.iter().map(entry).collect()
}

/// Returns the authorizers of an `AuthorizationConfiguration`.
pub(crate) fn parse(content: &[u8]) -> Result<Vec<Entry>, ConfigError> {
    let document = config_file::parse(content)?;
    let config: Configuration =
        config_file::decode(document, "AuthorizationConfiguration", &APISERVER_VERSIONS)?;
    let (root, mut errors, mut entries) = (Path::new("authorizers"), Vec::new(), Vec::new());
    if config.authorizers.is_empty() {
        errors.push(Error::required(
            &root,
            "at least one authorization mode must be defined",
        ));
    }
    for (index, authorizer) in config.authorizers.iter().enumerate() {
        let entry = authorizer.entry(&entries, &root.index(index), &mut errors);
        entries.push(entry);
    }
    field::aggregate(&errors).map_or(Ok(entries), |errors| Err(errors.into()))
}

impl AuthorizerConfig {
    fn entry(&self, earlier: &[Entry], path: &Path<'_>, errors: &mut Vec<Error>) -> Entry {
        let (mode, name) = (self.r#type.as_str(), self.name.as_str());
        one_of(mode, &TYPES, &path.child("type"), errors);
        if mode != "Webhook" && earlier.iter().any(|other| other.mode == mode) {
            errors.push(Error::duplicate(&path.child("type"), mode));
        }
        let (at, problems) = (path.child("name"), api::validate::name::subdomain(name));
        if name.is_empty() {
            errors.push(Error::required(&at, ""));
        } else if earlier.iter().any(|other| other.name == name) {
            errors.push(Error::duplicate(&at, name));
        } else if !problems.is_empty() {
            errors.push(Error::invalid(
                &at,
                name,
                format!("authorizer name is invalid: {}", problems.join(", ")),
            ));
        }
        let (at, mut webhook) = (path.child("webhook"), None);
        match (mode == "Webhook", &self.webhook) {
            (true, Some(config)) => webhook = config.webhook(&at, errors),
            (true, None) => errors.push(Error::required(&at, "required when type=Webhook")),
            (false, Some(_)) => errors.push(Error::invalid(
                &at,
                "non-null",
                "may only be specified when type=Webhook",
            )),
            (false, None) => {}
        }
        Entry {
            name: name.to_owned(),
            mode: mode.to_owned(),
            webhook,
        }
    }
}

impl WebhookConfig {
    fn webhook(&self, path: &Path<'_>, errors: &mut Vec<Error>) -> Option<Webhook> {
        let at = path.child("timeout");
        let timeout = duration(self.timeout.as_deref(), &at, errors);
        match timeout {
            None => errors.push(Error::required(&at, "")),
            Some(timeout) if timeout > MAX_TIMEOUT => errors.push(Error::invalid(
                &at,
                self.timeout.clone(),
                "must be > 0s and <= 30s",
            )),
            Some(_) => {}
        }
        let mut ttl =
            |name: &str, text: &Option<String>, default: Duration, is_cached: Option<bool>| {
                let ttl = duration(text.as_deref(), &path.child(name), errors).unwrap_or(default);
                if is_cached == Some(false) {
                    Duration::ZERO
                } else {
                    ttl
                }
            };
        let authorized_ttl = ttl(
            "authorizedTTL",
            &self.authorized_ttl,
            AUTHORIZED_TTL,
            self.cache_authorized_requests,
        );
        let unauthorized_ttl = ttl(
            "unauthorizedTTL",
            &self.unauthorized_ttl,
            UNAUTHORIZED_TTL,
            self.cache_unauthorized_requests,
        );
        let version = &self.subject_access_review_version;
        one_of(
            version,
            &["v1", "v1beta1"],
            &path.child("subjectAccessReviewVersion"),
            errors,
        );
        let at = path.child("matchConditionSubjectAccessReviewVersion");
        match self.match_condition_subject_access_review_version.as_str() {
            "" if self.match_conditions.is_empty() => {}
            "" => errors.push(Error::required(
                &at,
                "required if match conditions are specified",
            )),
            version => one_of(version, &["v1"], &at, errors),
        }
        one_of(
            &self.failure_policy,
            &["NoOpinion", "Deny"],
            &path.child("failurePolicy"),
            errors,
        );
        let client = self
            .connection_info
            .client(&path.child("connectionInfo"), errors);
        let sources: Vec<&str> = self
            .match_conditions
            .iter()
            .map(|condition| condition.expression.as_str())
            .collect();
        let conditions = MatchConditions::compile(&sources, &path.child("matchConditions"), errors);
        Some(Webhook {
            client: ReviewClient::new(client?, timeout?),
            version: version.clone(),
            authorized_ttl,
            unauthorized_ttl,
            denies_on_failure: self.failure_policy == "Deny",
            conditions,
        })
    }
}

impl ConnectionInfo {
    /// `InClusterConfig` is for extension API servers; kube-apiserver rejects it, too.
    fn client(&self, path: &Path<'_>, errors: &mut Vec<Error>) -> Option<Client> {
        one_of(
            &self.r#type,
            &["KubeConfigFile"],
            &path.child("type"),
            errors,
        );
        let (at, file) = (path.child("kubeConfigFile"), &self.kube_config_file);
        let shown = file.display().to_string();
        errors.push(if shown.is_empty() {
            Error::required(&at, "")
        } else if !file.is_absolute() {
            Error::invalid(&at, shown, "must be an absolute path")
        } else {
            match Client::from_kubeconfig(file) {
                Ok(client) => return Some(client),
                Err(error) => Error::invalid(&at, shown, format!("error loading file: {error}")),
            }
        });
        None
    }
}

/// Parses a duration; `None` if it is absent, zero or invalid.
fn duration(text: Option<&str>, path: &Path<'_>, errors: &mut Vec<Error>) -> Option<Duration> {
    let parsed = crate::go::duration(text?);
    let parsed = parsed.map_err(|error| errors.push(Error::invalid(path, text, error.to_string())));
    parsed.ok().filter(|duration| !duration.is_zero())
}

fn one_of(value: &str, supported: &[&str], path: &Path<'_>, errors: &mut Vec<Error>) {
    if value.is_empty() {
        errors.push(Error::required(path, ""));
    } else if !supported.contains(&value) {
        errors.push(Error::not_supported(path, value, supported.iter().copied()));
    }
}
