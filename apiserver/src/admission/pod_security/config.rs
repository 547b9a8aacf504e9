//! `PodSecurityConfiguration`: the policy of namespaces without labels, and exemptions.

use api::unstructured::text;
use serde::Deserialize;
use serde_json::Value;

use super::{PREFIX, Policy};
use crate::admission::request::Request;
use crate::config_file::{self, ConfigError};

const VERSIONS: [&str; 3] = [
    "pod-security.admission.config.k8s.io/v1",
    "pod-security.admission.config.k8s.io/v1beta1",
    "pod-security.admission.config.k8s.io/v1alpha1",
];
pub(super) const MODES: [&str; 3] = ["enforce", "audit", "warn"];

/// The `PodSecurity` plugin with its configuration.
#[derive(Debug)]
pub(in crate::admission) struct Configured {
    pub(super) defaults: Policy,
    exemptions: Exemptions,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Document {
    defaults: std::collections::BTreeMap<String, String>,
    exemptions: Exemptions,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Exemptions {
    usernames: Vec<String>,
    namespaces: Vec<String>,
    runtime_classes: Vec<String>,
}

impl Configured {
    /// Without a file, everything is allowed by default and nothing is exempt.
    pub(super) const DEFAULT: Self = Self {
        defaults: Policy::PRIVILEGED,
        exemptions: Exemptions {
            usernames: Vec::new(),
            namespaces: Vec::new(),
            runtime_classes: Vec::new(),
        },
    };

    pub(in crate::admission) fn new(config: Option<Value>) -> Result<Self, ConfigError> {
        let Some(config) = config else {
            return Ok(Self::DEFAULT);
        };
        let Document {
            defaults,
            exemptions,
        } = config_file::decode(config, "PodSecurityConfiguration", &VERSIONS)?;
        // The defaults have the names and values of a namespace's labels. `warn` does not follow `enforce` here.
        let mut labels = serde_json::json!({format!("{PREFIX}warn"): "privileged"});
        for (key, value) in defaults {
            if !MODES.contains(&key.strip_suffix("-version").unwrap_or(&key)) {
                return Err(format!("unknown field defaults.{key}").into());
            }
            if !value.is_empty() {
                labels[format!("{PREFIX}{key}")] = value.into();
            }
        }
        let (defaults, errors) = Policy::of(&labels);
        if let Some(errors) = api::status::field::aggregate(&errors) {
            return Err(errors
                .replace(&format!("metadata.labels[{PREFIX}"), "defaults[")
                .into());
        }
        let Exemptions {
            usernames,
            namespaces,
            runtime_classes,
        } = &exemptions;
        if usernames
            .iter()
            .chain(namespaces)
            .chain(runtime_classes)
            .any(String::is_empty)
        {
            return Err("exemptions must not be empty strings".into());
        }
        Ok(Self {
            defaults,
            exemptions,
        })
    }

    /// Returns what exempts a pod or pod template, if anything does.
    pub(super) fn exemption(&self, request: &Request<'_>, pod: &Value) -> Option<&'static str> {
        if self.exempts_namespace(request.namespace) {
            Some("namespace")
        } else if self.exemptions.usernames.contains(&request.user.name) {
            Some("user")
        } else {
            self.exempts_runtime_class(pod).then_some("runtimeClass")
        }
    }

    pub(super) fn exempts_namespace(&self, name: &str) -> bool {
        self.exemptions
            .namespaces
            .iter()
            .any(|exempt| exempt == name)
    }

    pub(super) fn exempts_runtime_class(&self, pod: &Value) -> bool {
        let class = text(&pod["spec"]["runtimeClassName"]);
        self.exemptions
            .runtime_classes
            .iter()
            .any(|exempt| exempt == class)
    }
}
