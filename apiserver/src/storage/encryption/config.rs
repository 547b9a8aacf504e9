//! The `EncryptionConfiguration` file: its format and validation. No error contains a key.

use std::sync::Arc;
use std::time::Duration;

use api::status::field::{self, Error, Path};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::Deserialize;
use tokio::sync::Notify;

use super::cipher::Cipher;
use super::kms::Kms;
use super::provider::{Provider, Providers, Rules};
use crate::config_file::ConfigError;

const DEFAULT_KMS_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct File {
    api_version: String,
    kind: String,
    resources: Vec<Section>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Section {
    resources: Vec<String>,
    providers: Vec<ProviderConfig>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ProviderConfig {
    aesgcm: Option<Keys>,
    aescbc: Option<Keys>,
    secretbox: Option<Keys>,
    identity: Option<Identity>,
    kms: Option<KmsConfig>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Identity {}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Keys {
    keys: Vec<Key>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Key {
    name: String,
    secret: String,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct KmsConfig {
    api_version: String,
    name: String,
    endpoint: String,
    timeout: Option<String>,
    cachesize: Option<i32>,
}

pub(super) fn read(path: &std::path::Path) -> Result<Vec<u8>, ConfigError> {
    match osutil::fs::read(path) {
        Ok(bytes) if bytes.is_empty() => {
            Err(format!("encryption provider configuration file {path:?} is empty").into())
        }
        Ok(bytes) => Ok(bytes),
        Err(error) => Err(format!(
            "error reading encryption provider configuration file {path:?}: {error}"
        )
        .into()),
    }
}

/// Parses and validates a file. Its KMS plugins signal `keys_changed` when they can decrypt more than before.
pub(super) fn parse(
    path: &std::path::Path,
    source: Vec<u8>,
    keys_changed: &Arc<Notify>,
) -> Result<Rules, ConfigError> {
    let file = decode(&source).map_err(|error| {
        let context = format!("error decoding encryption provider configuration file {path:?}");
        ConfigError::context(context, error)
    })?;
    let mut builder = Builder {
        rules: Rules {
            source,
            ..Rules::default()
        },
        errors: Vec::new(),
        keys_changed,
    };
    let root = Path::new("resources");
    builder.require_any(&root, file.resources.len());
    let sections = file.resources.iter().enumerate();
    let providers: Vec<Providers> = sections
        .map(|(at, section)| builder.section(&root.index(at), section))
        .collect();
    if let Some(errors) = field::aggregate(&builder.errors) {
        return Err(errors.into());
    }
    for (section, providers) in file.resources.iter().zip(&providers) {
        for name in &section.resources {
            add(&mut builder.rules, name, providers)?;
        }
    }
    Ok(builder.rules)
}

fn decode(source: &[u8]) -> Result<File, ConfigError> {
    let read = api::wire::yaml::read_any(source)?;
    if let Some(duplicate) = read.problems.first() {
        return Err(format!("strict decoding error: {duplicate}").into());
    }
    let file: File = serde_path_to_error::deserialize(&read.value).map_err(|error| {
        // serde quotes a misplaced value, which may be a key.
        let text = error.inner().to_string();
        match text.rsplit_once(", expected ") {
            Some((_, expected)) if text.starts_with("invalid") => {
                format!(
                    "{}: the field has the wrong type, expected {expected}",
                    error.path()
                )
            }
            _ => error.to_string(),
        }
    })?;
    match (&*file.api_version, &*file.kind) {
        ("apiserver.config.k8s.io/v1", "EncryptionConfiguration") | ("v1", "EncryptionConfig") => {
            Ok(file)
        }
        (version, kind) => {
            Err(format!("no kind {kind:?} is registered for version {version:?}").into())
        }
    }
}

/// Adds a section's providers to one of its resources, after those of earlier sections.
fn add(rules: &mut Rules, name: &str, providers: &Providers) -> Result<(), ConfigError> {
    let (group, resource) = group_resource(name);
    let mut earlier = rules.resources.iter();
    if let Some((mask, ..)) = earlier.find(|it| it.1 == "*" && (it.0 == "*" || it.0 == group)) {
        return Err(format!("resource {name:?} is masked by earlier rule \"*.{mask}\"").into());
    }
    let mut earlier = rules.resources.iter_mut();
    match earlier.find(|it| it.0 == group && it.1 == resource) {
        Some((.., known)) => Arc::make_mut(known).0.extend_from_slice(&providers.0),
        None => {
            let providers = Arc::new(providers.clone());
            let rule = (group.to_owned(), resource.to_owned(), providers);
            rules.resources.push(rule);
        }
    }
    Ok(())
}

/// Splits `deployments.apps` into group and resource.
fn group_resource(name: &str) -> (&str, &str) {
    let (resource, group) = name.split_once('.').unwrap_or((name, ""));
    (group, resource)
}

/// Returns why a resource name cannot be configured.
fn name_error(name: &str) -> Option<&'static str> {
    Some(match group_resource(name) {
        _ if name.to_lowercase() != name => "resource name should not contain capital letters",
        _ if name == "*" => {
            "use '*.' to encrypt all the resources from core API group or *.* to encrypt all resources"
        }
        ("", "apiserveripinfo" | "serviceipallocations" | "servicenodeportallocations") => {
            "resources which do not have REST API/s cannot be encrypted"
        }
        ("events.k8s.io", _) => {
            "'*.events.k8s.io' objects are stored using the 'events' API group in etcd. Use 'events' instead in the config file"
        }
        ("extensions", _) => {
            "'extensions' group has been removed and cannot be used for encryption"
        }
        ("*", resource) if resource != "*" => {
            "encrypting the same resource across groups is not supported"
        }
        _ => return None,
    })
}

/// Builds the providers, and collects the errors of the whole file.
struct Builder<'a> {
    rules: Rules,
    errors: Vec<Error>,
    keys_changed: &'a Arc<Notify>,
}

impl Builder<'_> {
    fn require_any(&mut self, path: &Path<'_>, count: usize) {
        if count == 0 {
            let detail = format!("at least one {path} is required");
            self.errors.push(Error::required(path, detail));
        }
    }

    fn require(&mut self, path: &Path<'_>, name: &str, value: &str, owner: &str) {
        if value.is_empty() {
            let detail = format!("{name} is a mandatory field for a {owner}");
            self.errors.push(Error::required(&path.child(name), detail));
        }
    }

    fn invalid(&mut self, path: &Path<'_>, value: impl Into<serde_json::Value>, detail: &str) {
        self.errors.push(Error::invalid(path, value, detail));
    }

    fn section(&mut self, path: &Path<'_>, section: &Section) -> Providers {
        self.resources(&path.child("resources"), &section.resources);
        let path = path.child("providers");
        self.require_any(&path, section.providers.len());
        let providers = section.providers.iter().enumerate();
        let providers = providers.flat_map(|(at, config)| self.provider(&path.index(at), config));
        Providers(providers.collect())
    }

    fn resources(&mut self, path: &Path<'_>, names: &[String]) {
        self.require_any(path, names.len());
        let parsed: Vec<_> = names.iter().map(|name| group_resource(name)).collect();
        if (1..parsed.len()).any(|at| parsed[..at].contains(&parsed[at])) {
            let detail = "the same resource cannot be specified multiple times";
            self.invalid(path, names, detail);
        }
        let masks = |wildcard: &(&str, &str)| {
            let mut others = parsed.iter().filter(|other| *other != wildcard);
            wildcard.1 == "*" && others.any(|other| ["*", other.0].contains(&wildcard.0))
        };
        if parsed.iter().any(masks) {
            let detail = "using overlapping resources such as 'secrets' and '*.' in the same resource list is not allowed as they will be masked";
            self.invalid(path, names, detail);
        }
        for (at, name) in names.iter().enumerate() {
            if let Some(detail) = name_error(name) {
                self.invalid(&path.index(at), &**name, detail);
            }
        }
    }

    fn provider(&mut self, path: &Path<'_>, config: &ProviderConfig) -> Vec<Provider> {
        let mut found = Vec::new();
        for (cipher, keys) in [
            (Cipher::AesGcm, &config.aesgcm),
            (Cipher::AesCbc, &config.aescbc),
            (Cipher::Secretbox, &config.secretbox),
        ] {
            if let Some(Keys { keys }) = keys {
                found.push(self.keys(&path.child(cipher.name()).child("keys"), cipher, keys));
            }
        }
        if let Some(kms) = &config.kms {
            found.push(vec![self.kms(&path.child("kms"), kms)]);
        }
        if config.identity.is_some() {
            found.push(vec![Provider::Identity]);
        }
        let detail = match found.len() {
            1 => return found.remove(0),
            0 => {
                "provider does not contain any of the expected providers: KMS, AESGCM, AESCBC, Secretbox, Identity"
            }
            _ => {
                "more than one provider specified in a single element, should split into different list elements"
            }
        };
        self.invalid(path, "REDACTED", detail);
        Vec::new()
    }

    fn keys(&mut self, path: &Path<'_>, cipher: Cipher, keys: &[Key]) -> Vec<Provider> {
        if keys.is_empty() {
            let error = Error::required(path, "at least one keys is required");
            self.errors.push(error);
        }
        let mut providers = Vec::new();
        for (at, key) in keys.iter().enumerate() {
            let path = path.index(at);
            self.require(&path, "name", &key.name, "key");
            self.require(&path, "secret", &key.secret, "key");
            let sizes = cipher.key_sizes();
            // A YAML block scalar ends in a newline.
            let detail = match BASE64_STANDARD.decode(key.secret.replace(['\r', '\n'], "")) {
                _ if key.secret.is_empty() => continue,
                Ok(secret) if sizes.contains(&secret.len()) => {
                    providers.push(Provider::key(cipher, &key.name, secret));
                    continue;
                }
                Ok(secret) => format!(
                    "secret is not of the expected length, got {}, expected one of {}",
                    secret.len(),
                    format!("{sizes:?}").replace(',', "")
                ),
                Err(_) => "secrets must be base64 encoded".to_owned(),
            };
            self.invalid(&path.child("secret"), "REDACTED", &detail);
        }
        providers
    }

    fn kms(&mut self, path: &Path<'_>, config: &KmsConfig) -> Provider {
        let name = &*config.name;
        self.require(path, "name", name, "provider");
        if name.contains(':') {
            let detail = format!("invalid KMS provider name {name}, must not contain ':'");
            self.invalid(&path.child("name"), name, &detail);
        }
        if self.rules.plugins.iter().any(|other| other.name == name) {
            let detail = format!("duplicate KMS provider name {name}, names must be unique");
            self.invalid(&path.child("name"), name, &detail);
        }
        let timeout = config.timeout.as_deref();
        let timeout = timeout.map_or(Ok(DEFAULT_KMS_TIMEOUT), crate::go::duration);
        let timeout = timeout.unwrap_or_default();
        if timeout.is_zero() {
            let detail = "timeout should be a positive value";
            self.invalid(&path.child("timeout"), config.timeout.clone(), detail);
        }
        let (scheme, socket) = config.endpoint.split_once("://").unwrap_or_default();
        if scheme != "unix" {
            let detail =
                format!("unsupported scheme {scheme:?} for KMS provider, only unix is supported");
            self.invalid(&path.child("endpoint"), &*config.endpoint, &detail);
        }
        if config.api_version != "v2" {
            let detail = "only KMS v2 is supported; rewrite KMS v1 data with Kubernetes first";
            self.invalid(&path.child("apiVersion"), &*config.api_version, detail);
        } else if let Some(size) = config.cachesize {
            let detail = "cachesize is not supported in v2";
            self.invalid(&path.child("cachesize"), size, detail);
        }
        let kms = Arc::new(Kms::new(name, socket, timeout, self.keys_changed.clone()));
        self.rules.plugins.push(kms.clone());
        Provider::Kms(kms)
    }
}
