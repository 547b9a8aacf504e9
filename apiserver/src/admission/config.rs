//! The `AdmissionConfiguration` file (`--admission-control-config-file`).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde_json::Value;

use crate::config_file::{self, ConfigError, ConfigFile};
use crate::webhook::Kubeconfig;
use crate::webhook_endpoint::Settings;

pub(super) const MUTATING_WEBHOOK: &str = "MutatingAdmissionWebhook";
pub(super) const VALIDATING_WEBHOOK: &str = "ValidatingAdmissionWebhook";

const VERSIONS: [&str; 2] = ["apiserver.config.k8s.io/v1", "apiserver.k8s.io/v1alpha1"];
/// Plugins that have a configuration in Kubernetes, but not here. Ignoring it would lift restrictions.
const UNSUPPORTED: [&str; 3] = [
    "ResourceQuota",
    "MutatingAdmissionPolicy",
    "ValidatingAdmissionPolicy",
];

/// The configuration of each plugin that has one, by the plugin's name.
#[derive(Debug, Default)]
pub(crate) struct Config(BTreeMap<String, Value>);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Document {
    plugins: Vec<Entry>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Entry {
    name: String,
    path: PathBuf,
    configuration: Option<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct WebhookAdmission {
    kube_config_file: PathBuf,
}

impl Config {
    /// Reads the file, and those that it names. Their paths are relative to its directory.
    pub(crate) fn read(path: Option<&Path>) -> Result<Self, ConfigError> {
        let Some(path) = path else {
            return Ok(Self::default());
        };
        let parse = |path: &Path| {
            let parsed = config_file::parse(&ConfigFile::read(path)?.content);
            parsed.map_err(|error| ConfigError::context(path.display(), error))
        };
        let document: Document =
            config_file::decode(parse(path)?, "AdmissionConfiguration", &VERSIONS)
                .map_err(|error| ConfigError::context(path.display(), error))?;
        let mut plugins = BTreeMap::new();
        for entry in document.plugins {
            let configuration = match entry.configuration {
                Some(embedded) => embedded,
                None if entry.path.as_os_str().is_empty() => continue,
                None => parse(&path.parent().unwrap_or(path).join(&entry.path))?,
            };
            if plugins.insert(entry.name.clone(), configuration).is_some() {
                return Err(format!(
                    "{}: plugin {} is configured twice",
                    path.display(),
                    entry.name
                )
                .into());
            }
        }
        Ok(Self(plugins))
    }

    /// Removes a plugin's configuration, and builds the plugin from it or from `None`.
    pub(super) fn take<T>(
        &mut self,
        name: &str,
        build: impl FnOnce(Option<Value>) -> Result<T, ConfigError>,
    ) -> Result<T, ConfigError> {
        build(self.0.remove(name)).map_err(|error| {
            ConfigError::context(
                format!("failed to configure admission plugin {name}"),
                error,
            )
        })
    }

    /// Gives admission webhooks their credentials, and reports the entries that no plugin has taken.
    pub(crate) fn finish(mut self, webhooks: &Settings) -> Result<(), ConfigError> {
        for (name, credentials) in [
            (MUTATING_WEBHOOK, &webhooks.mutating_credentials),
            (VALIDATING_WEBHOOK, &webhooks.validating_credentials),
        ] {
            if let Some(kubeconfig) =
                self.take(name, |config| config.map_or(Ok(None), kubeconfig))?
            {
                credentials.get_or_init(|| kubeconfig);
            }
        }
        for plugin in self.0.keys() {
            if UNSUPPORTED.contains(&plugin.as_str()) {
                return Err(format!(
                    "the configuration of admission plugin {plugin} is not supported"
                )
                .into());
            }
            tracing::warn!(%plugin, "an entry of --admission-control-config-file has no effect: no enabled plugin reads it");
        }
        Ok(())
    }
}

fn kubeconfig(config: Value) -> Result<Option<Kubeconfig>, ConfigError> {
    let decoded: WebhookAdmission = match config["kind"] == "WebhookAdmission" {
        true => config_file::decode(
            config,
            "WebhookAdmission",
            &["apiserver.config.k8s.io/v1alpha1"],
        )?,
        false => config_file::decode(config, "WebhookAdmissionConfiguration", &VERSIONS[..1])?,
    };
    let path = decoded.kube_config_file;
    (!path.as_os_str().is_empty())
        .then(|| Kubeconfig::read(&path))
        .transpose()
}
