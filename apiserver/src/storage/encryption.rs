//! Encryption at rest (`--encryption-provider-config`), in Kubernetes' stored format.
//!
//! ```text
//! k8s:enc:aescbc:v1:<key name>:     IV (16) │ ciphertext with PKCS#7 padding
//! k8s:enc:aesgcm:v1:<key name>:     nonce (12) │ ciphertext │ tag (16)       the etcd key is authenticated, too
//! k8s:enc:secretbox:v1:<key name>:  nonce (24) │ tag (16) │ ciphertext
//! k8s:enc:kms:v2:<provider name>:   an envelope, see `kms`
//! ```
//!
//! [`Store`](super::Store) encrypts what it writes and decrypts what it reads, so nothing above it sees ciphertext. A
//! value that cannot be decrypted is replaced by a marker with the cause (see [`failure`]): its key keeps existing, and
//! every attempt to decode it fails.

mod cipher;
mod config;
mod error;
mod kms;
mod provider;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use api::resources::{Registry, Resource};
use bytes::Bytes;
use parking_lot::RwLock;
use tokio::sync::Notify;

pub(crate) use self::error::EncryptionError;
use self::provider::{Decrypted, Providers, Rules};
use super::keys;
use crate::config_file::ConfigError;

/// The prefix of every encrypted value.
const PREFIX: &[u8] = b"k8s:enc:";
/// The prefix of the marker that replaces an undecryptable value in memory. The cause follows it.
const FAILED: &[u8] = b"k8s:enc:\0";
/// How often the file is read for `--encryption-provider-config-automatic-reload`.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// The current encryption configuration.
pub(crate) struct Encryption {
    path: PathBuf,
    /// `--etcd-prefix`, with a trailing slash.
    prefix: String,
    rules: RwLock<Arc<Rules>>,
    /// Signals that stored values may now decrypt differently.
    keys_changed: Arc<Notify>,
}

impl Encryption {
    /// Loads a configuration file. A KMS plugin that is down is no error: it is retried in the background.
    pub(crate) async fn load(path: &Path, prefix: &str) -> Result<Arc<Self>, ConfigError> {
        let keys_changed = Arc::new(Notify::new());
        let rules = config::read(path).and_then(|bytes| config::parse(path, bytes, &keys_changed));
        let rules =
            rules.map_err(|error| ConfigError::context("error while parsing file", error))?;
        Ok(Self::connect(path, prefix, rules, keys_changed).await)
    }

    async fn of_text(config: &str, prefix: &str) -> Option<Arc<Self>> {
        let (path, keys_changed) = (Path::new(""), Arc::new(Notify::new()));
        let rules = config::parse(path, config.into(), &keys_changed).ok()?;
        Some(Self::connect(path, prefix, rules, keys_changed).await)
    }

    async fn connect(
        path: &Path,
        prefix: &str,
        rules: Rules,
        keys_changed: Arc<Notify>,
    ) -> Arc<Self> {
        rules.connect().await;
        Arc::new(Self {
            path: path.to_owned(),
            prefix: format!("{}/", prefix.trim_end_matches('/')),
            rules: RwLock::new(Arc::new(rules)),
            keys_changed,
        })
    }

    /// Reloads the file whenever it changes. An invalid one leaves the previous configuration in effect.
    pub(crate) async fn keep_reloading(&self) {
        let failures = faults::FailureLog::default();
        loop {
            tokio::time::sleep(RELOAD_INTERVAL).await;
            if let Err(error) = self.reload().await {
                let action = "reload the encryption configuration";
                failures.warn(action, self.path.display(), error);
            }
        }
    }

    /// Fails if a KMS plugin is unhealthy.
    pub(crate) fn health(&self) -> Result<(), EncryptionError> {
        self.rules.read().health()
    }

    /// Waits until values that were read earlier may decrypt differently.
    pub(super) async fn keys_changed(&self) {
        self.keys_changed.notified().await;
    }

    /// Whether the configuration has providers for this etcd key.
    pub(super) fn covers(&self, key: &[u8]) -> bool {
        self.providers(key).is_some()
    }

    /// Encrypts a value with the first provider of its resource.
    pub(super) fn encrypt(&self, key: &[u8], value: Bytes) -> Result<Bytes, EncryptionError> {
        match self.providers(key) {
            Some(providers) => providers.encrypt(key, value),
            None => Ok(value),
        }
    }

    /// Decrypts a value in place, and returns whether it is stale: readable, but not what a write would store now.
    pub(super) async fn decrypt(&self, key: &[u8], value: &mut Bytes) -> bool {
        let Some(providers) = self.providers(key) else {
            return false;
        };
        match providers.decrypt(key, value).await {
            Ok(Decrypted { plain, is_stale }) => {
                *value = plain;
                is_stale
            }
            Err(cause) => {
                *value = [FAILED, cause.to_string().as_bytes()].concat().into();
                false
            }
        }
    }

    async fn reload(&self) -> Result<(), ConfigError> {
        let bytes = config::read(&self.path)?;
        if bytes == self.rules.read().source {
            return Ok(());
        }
        let rules = config::parse(&self.path, bytes, &self.keys_changed)?;
        rules.connect().await;
        rules.health().map_err(|error| error.to_string())?;
        *self.rules.write() = Arc::new(rules);
        self.keys_changed.notify_one();
        tracing::info!(path = %self.path.display(), "reloaded the encryption configuration");
        Ok(())
    }

    fn providers(&self, key: &[u8]) -> Option<Arc<Providers>> {
        let key = std::str::from_utf8(key).ok()?.strip_prefix(&*self.prefix)?;
        let (group, resource) = resource_of(keys::split(key)?.0)?;
        self.rules.read().find(group, resource).cloned()
    }
}

/// Decrypts stored values, given by their keys below `prefix`, with the text of a configuration file. Those that it cannot
/// decrypt still look encrypted.
pub async fn decrypt_all(config: &str, prefix: &str, values: &mut BTreeMap<String, Bytes>) {
    let Some(encryption) = Encryption::of_text(config, prefix).await else {
        return;
    };
    for (key, value) in values.iter_mut().filter(|it| it.1.starts_with(PREFIX)) {
        encryption.decrypt(key.as_bytes(), value).await;
    }
}

/// The reverse of [`decrypt_all`]. `None` if the configuration is invalid, or a provider fails.
pub async fn encrypt_all(
    config: &str,
    prefix: &str,
    values: BTreeMap<String, Bytes>,
) -> Option<BTreeMap<String, Bytes>> {
    let encryption = Encryption::of_text(config, prefix).await?;
    let encrypt = |(key, value): (String, Bytes)| {
        let value = encryption.encrypt(key.as_bytes(), value).ok()?;
        Some((key, value))
    };
    values.into_iter().map(encrypt).collect()
}

/// Returns why a value that the store returned is still encrypted, or `None` if it is not.
pub(super) fn failure(value: &[u8]) -> Option<String> {
    match value.strip_prefix(FAILED) {
        Some(cause) => Some(String::from_utf8_lossy(cause).into_owned()),
        None if value.starts_with(PREFIX) => {
            Some("identity transformer tried to read encrypted data".to_owned())
        }
        None => None,
    }
}

/// Returns the group and resource that are stored under a resource prefix. The server's own records (endpoint leases,
/// allocated ranges) belong to none, and are never encrypted.
fn resource_of(prefix: &str) -> Option<(&str, &str)> {
    static BUILTIN: LazyLock<HashMap<String, Arc<Resource>>> = LazyLock::new(|| {
        let registry = Registry::builtin();
        // Events are stored once, as those of the core group.
        let stored = registry
            .resources()
            .filter(|it| &*it.group != "events.k8s.io");
        stored
            .map(|it| (keys::resource_prefix(&it.group, &it.plural), it.clone()))
            .collect()
    });
    match BUILTIN.get(prefix) {
        Some(resource) => Some((&*resource.group, &*resource.plural)),
        None => prefix
            .split_once('/')
            .filter(|(group, _)| group.contains('.')),
    }
}
