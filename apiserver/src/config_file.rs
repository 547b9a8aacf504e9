//! Configuration files in Kubernetes' versioned formats: strict decoding, and reloading when they change.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde_json::Value;

/// How often a reloadable file is read. Polling also notices the symlink swap of a ConfigMap volume.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The versions in which the API server's own configuration kinds are read.
pub(crate) const APISERVER_VERSIONS: [&str; 3] = [
    "apiserver.config.k8s.io/v1",
    "apiserver.config.k8s.io/v1beta1",
    "apiserver.config.k8s.io/v1alpha1",
];

/// A configuration cannot be loaded. As in Kubernetes, each message ends with that of its cause.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConfigError {
    #[error("open {}: {}", .path.display(), dial::os_error(.source))]
    Open {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error(transparent)]
    Yaml(#[from] api::wire::DecodeError),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    /// A value does not fit its field, which the message names.
    #[error(transparent)]
    Field(#[from] serde_path_to_error::Error<serde_json::Error>),
    #[error(transparent)]
    Tls(#[from] tls::Error),
    /// A validation error.
    #[error("{0}")]
    Invalid(String),
    /// A failure, with the file, field or step in which it occurred.
    #[error("{context}: {source}")]
    Context {
        context: String,
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

impl ConfigError {
    pub(crate) fn context(
        context: impl std::fmt::Display,
        source: impl std::error::Error + Send + Sync + 'static,
    ) -> Self {
        Self::Context {
            context: context.to_string(),
            source: Box::new(source),
        }
    }
}

impl From<String> for ConfigError {
    fn from(message: String) -> Self {
        Self::Invalid(message)
    }
}

impl From<&str> for ConfigError {
    fn from(message: &str) -> Self {
        Self::Invalid(message.to_owned())
    }
}

/// A file and its content when it was last read.
#[derive(Clone, Debug)]
pub(crate) struct ConfigFile {
    path: PathBuf,
    pub(crate) content: Vec<u8>,
}

impl ConfigFile {
    pub(crate) fn read(path: &Path) -> Result<Self, ConfigError> {
        Ok(Self {
            path: path.to_owned(),
            content: osutil::fs::read(path)
                .map_err(|error| ConfigError::context(path.display(), error))?,
        })
    }

    /// Calls `apply` with each new content, forever. Whatever it rejects leaves the previous configuration in effect.
    pub(crate) async fn watch(mut self, apply: impl Fn(&[u8]) -> Result<(), ConfigError>) {
        let failures = faults::FailureLog::default();
        let path = self.path.display().to_string();
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            match osutil::fs::read(&self.path) {
                Err(error) => failures.warn("read a configuration file", &path, error),
                Ok(content) if content == self.content => {}
                Ok(content) => {
                    match apply(&content) {
                        Ok(()) => tracing::info!(%path, "reloaded a configuration file"),
                        Err(error) => {
                            tracing::warn!(%path, %error, "failed to reload a configuration file")
                        }
                    }
                    self.content = content;
                }
            }
        }
    }
}

/// Parses YAML or JSON. Duplicate keys are errors.
pub(crate) fn parse(content: &[u8]) -> Result<Value, ConfigError> {
    let read = api::wire::yaml::read_any(content)?;
    match read.problems.is_empty() {
        true => Ok(read.value),
        false => Err(format!("strict decoding error: {}", read.problems.join(", ")).into()),
    }
}

/// Decodes a document of this kind. `T` gets the fields other than `apiVersion` and `kind`, without those that are null.
pub(crate) fn decode<T: DeserializeOwned>(
    mut document: Value,
    kind: &str,
    versions: &[&str],
) -> Result<T, ConfigError> {
    let [version, found] = ["apiVersion", "kind"].map(|key| {
        let value = document
            .as_object_mut()
            .and_then(|fields| fields.remove(key));
        value.unwrap_or_default()
    });
    if found != kind || !versions.iter().any(|known| version == *known) {
        let expected = versions.first().copied().unwrap_or_default();
        return Err(format!(
            "expected kind {kind} of {expected}, found kind {found} of apiVersion {version}"
        )
        .into());
    }
    remove_nulls(&mut document);
    serde_path_to_error::deserialize(document)
        .map_err(|error| ConfigError::context("strict decoding error", error))
}

/// Removes the fields that are null, which Go decodes as if they were absent.
pub(crate) fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}
