//! The admission chain: all plugins in kube-apiserver's order, selected by `--enable-admission-plugins` and
//! `--disable-admission-plugins`.

use std::sync::Arc;

use serde_json::Value;

use super::config::{Config, MUTATING_WEBHOOK, VALIDATING_WEBHOOK};
use super::dynamic::{DynamicPlugin, Plugins};
use super::optional::event_rate_limit::{self, EventRateLimit};
use super::optional::node_selector::{self, PodNodeSelector};
use super::optional::toleration_restriction::{self, PodTolerationRestriction};
use super::optional::{auto_provision, external_ip_restriction, image_policy, owner_references};
use super::plugin::{Lookup, Plugin};
use super::privileged::DenyPrivileged;
use super::quota::ResourceQuota;
use super::request::Request;
use super::{
    certificates, ingress_class, lifecycle, limit_ranger, node_features, node_restriction,
    node_taint, optional, pod_resize, pod_security, pod_topology, policy, priority, runtime_class,
    service_account, storage_class, storage_protection, tolerations, volume_resize, webhook,
};
use crate::config_file::ConfigError;
use crate::fault::Result;
use crate::object;

/// Why the admission plugin flags are invalid. The messages match Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChainError {
    /// `--enable-admission-plugins` names an unknown plugin.
    #[error("enable-admission-plugins plugin {} is unknown", api::status::text::quote(.0))]
    Enabled(String),
    /// `--disable-admission-plugins` names an unknown plugin.
    #[error("disable-admission-plugins plugin {} is unknown", api::status::text::quote(.0))]
    Disabled(String),
    /// These plugins are both enabled and disabled.
    #[error("[{}] in enable-admission-plugins and disable-admission-plugins overlapped", .0.join(" "))]
    Both(Vec<String>),
}

type Make = fn() -> Box<dyn Plugin>;
type MakeDynamic = fn() -> Box<dyn DynamicPlugin>;

/// A plugin name that the flags accept.
struct PluginEntry {
    name: &'static str,
    is_default: bool,
    /// `None` for those that do nothing here, and for dynamic ones.
    make: Option<Make>,
    make_dynamic: Option<MakeDynamic>,
}

const fn on(name: &'static str, make: Make) -> PluginEntry {
    PluginEntry {
        make: Some(make),
        ..absent(name, true)
    }
}

const fn off(name: &'static str, make: Make) -> PluginEntry {
    PluginEntry {
        make: Some(make),
        ..absent(name, false)
    }
}

/// A plugin that API objects configure.
const fn dynamic(name: &'static str, make: MakeDynamic) -> PluginEntry {
    PluginEntry {
        make_dynamic: Some(make),
        ..absent(name, true)
    }
}

/// A plugin that waits for other servers, and is off by default. It runs after all built-in ones.
const fn dynamic_off(name: &'static str, make: MakeDynamic) -> PluginEntry {
    PluginEntry {
        is_default: false,
        ..dynamic(name, make)
    }
}

/// A Kubernetes plugin that is not implemented, or whose feature gate is off by default.
const fn absent(name: &'static str, is_default: bool) -> PluginEntry {
    PluginEntry {
        name,
        is_default,
        make: None,
        make_dynamic: None,
    }
}

/// All plugins in execution order (Kubernetes' `AllOrderedPlugins`).
static KNOWN: [PluginEntry; 40] = [
    off(optional::always_admit::NAME, || {
        Box::new(optional::always_admit::AlwaysAdmit)
    }),
    off(auto_provision::NAME, || {
        Box::new(auto_provision::NamespaceAutoProvision)
    }),
    on(lifecycle::NAME, || Box::new(lifecycle::NamespaceLifecycle)),
    off(optional::exists::NAME, || {
        Box::new(optional::exists::NamespaceExists)
    }),
    off(optional::anti_affinity::NAME, || {
        Box::new(optional::anti_affinity::LimitPodHardAntiAffinityTopology)
    }),
    on(limit_ranger::NAME, || Box::new(limit_ranger::LimitRanger)),
    on(service_account::NAME, || {
        Box::<service_account::ServiceAccount>::default()
    }),
    off(node_restriction::NAME, || {
        Box::new(node_restriction::NodeRestriction)
    }),
    on(node_taint::NAME, || {
        Box::new(node_taint::TaintNodesByCondition)
    }),
    off(optional::always_pull::NAME, || {
        Box::new(optional::always_pull::AlwaysPullImages)
    }),
    dynamic_off(image_policy::NAME, || {
        Box::<image_policy::ImagePolicyWebhook>::default()
    }),
    on(pod_security::NAME, || Box::new(pod_security::PodSecurity)),
    off(node_selector::NAME, || Box::<PodNodeSelector>::default()),
    on(priority::NAME, || Box::new(priority::Priority)),
    on(tolerations::NAME, || {
        Box::<tolerations::DefaultTolerationSeconds>::default()
    }),
    off(toleration_restriction::NAME, || {
        Box::<PodTolerationRestriction>::default()
    }),
    off(event_rate_limit::NAME, || Box::<EventRateLimit>::default()),
    off(optional::extended_resources::NAME, || {
        Box::new(optional::extended_resources::ExtendedResourceToleration)
    }),
    on(storage_class::NAME, || {
        Box::new(storage_class::DefaultStorageClass)
    }),
    on(storage_protection::NAME, || {
        Box::new(storage_protection::StorageObjectInUseProtection)
    }),
    absent("PodGroupProtection", true),
    dynamic_off(owner_references::NAME, || {
        Box::new(owner_references::OwnerReferences)
    }),
    on(volume_resize::NAME, || {
        Box::new(volume_resize::PersistentVolumeClaimResize)
    }),
    on(runtime_class::NAME, || {
        Box::new(runtime_class::RuntimeClass)
    }),
    on(certificates::approval::NAME, || {
        Box::new(certificates::approval::CertificateApproval)
    }),
    on(certificates::signing::NAME, || {
        Box::new(certificates::signing::CertificateSigning)
    }),
    on(certificates::attestation::NAME, || {
        Box::new(certificates::attestation::ClusterTrustBundleAttest)
    }),
    on(certificates::subject::NAME, || {
        Box::new(certificates::subject::CertificateSubjectRestriction)
    }),
    on(ingress_class::NAME, || {
        Box::new(ingress_class::DefaultIngressClass)
    }),
    off(optional::external_ips::NAME, || {
        Box::new(optional::external_ips::DenyServiceExternalIPs)
    }),
    off(external_ip_restriction::NAME, || {
        Box::new(external_ip_restriction::ExternalIpRestriction)
    }),
    on(pod_topology::NAME, || {
        Box::new(pod_topology::PodTopologyLabels)
    }),
    on(node_features::NAME, || {
        Box::new(node_features::NodeDeclaredFeatureValidator)
    }),
    on(pod_resize::NAME, || {
        Box::new(pod_resize::PodResizeValidator)
    }),
    dynamic(policy::MUTATING, || {
        Box::<policy::MutatingPolicies>::default()
    }),
    dynamic(MUTATING_WEBHOOK, || {
        Box::new(webhook::MutatingWebhooks::new())
    }),
    dynamic(policy::VALIDATING, || {
        Box::<policy::ValidatingPolicies>::default()
    }),
    dynamic(VALIDATING_WEBHOOK, || {
        Box::new(webhook::ValidatingWebhooks::new())
    }),
    on(super::quota::NAME, || Box::new(ResourceQuota)),
    off(optional::always_deny::NAME, || {
        Box::new(optional::always_deny::AlwaysDeny)
    }),
];

/// The enabled admission plugins, which every write passes through.
#[derive(Debug)]
pub struct Chain {
    plugins: Vec<Box<dyn Plugin>>,
    /// That of a program that embeds the server.
    extra: Option<Arc<dyn Plugin>>,
    dynamic: Plugins,
    absent: Vec<&'static str>,
    provisions_namespaces: bool,
    /// Whether a built-in plugin is enabled other than the default ones and those of `pintle up`.
    has_optional: bool,
}

impl Chain {
    /// Builds the chain of the default and enabled plugins, minus the disabled ones; the order of the lists does not
    /// matter. Kubernetes plugins that are not implemented are accepted too: see [`Self::absent`].
    ///
    /// # Errors
    /// A name is unknown, or is in both lists.
    pub fn new(enabled: &[String], disabled: &[String]) -> std::result::Result<Self, ChainError> {
        let unknown = |names: &[String]| {
            let is_known = |name: &str| KNOWN.iter().any(|known| known.name == name);
            names.iter().find(|name| !is_known(name)).cloned()
        };
        if let Some(name) = unknown(enabled) {
            return Err(ChainError::Enabled(name));
        }
        if let Some(name) = unknown(disabled) {
            return Err(ChainError::Disabled(name));
        }
        let mut both: Vec<String> = enabled.to_vec();
        both.retain(|name| disabled.contains(name));
        both.sort();
        both.dedup();
        if !both.is_empty() {
            return Err(ChainError::Both(both));
        }
        let has = |names: &[String], name: &str| names.iter().any(|found| found == name);
        let wanted = KNOWN.iter().filter(|known| {
            has(enabled, known.name) || known.is_default && !has(disabled, known.name)
        });
        let mut chain = Self {
            plugins: Vec::new(),
            extra: None,
            dynamic: Plugins::default(),
            absent: Vec::new(),
            provisions_namespaces: has(enabled, auto_provision::NAME),
            has_optional: wanted.clone().any(|known| {
                let of_up = [node_restriction::NAME, external_ip_restriction::NAME];
                known.make.is_some() && !known.is_default && !of_up.contains(&known.name)
            }),
        };
        for known in wanted {
            match (known.make, known.make_dynamic) {
                (Some(make), _) => chain.plugins.push(make()),
                (_, Some(make)) => chain.dynamic.0.push(make()),
                _ if has(enabled, known.name) => chain.absent.push(known.name),
                _ => {}
            }
        }
        Ok(chain)
    }

    /// Returns the enabled plugins that are not implemented, so that the operator can be warned.
    #[must_use]
    pub fn absent(&self) -> &[&'static str] {
        &self.absent
    }

    /// Returns the enabled policy and webhook plugins.
    pub(crate) fn dynamic(&self) -> &Plugins {
        &self.dynamic
    }

    /// Configures the plugins from `--admission-control-config-file`.
    pub(crate) fn with_config(
        mut self,
        config: &mut Config,
    ) -> std::result::Result<Self, ConfigError> {
        for plugin in &mut self.plugins {
            *plugin = match plugin.name() {
                name @ pod_security::NAME => {
                    Box::new(config.take(name, pod_security::Configured::new)?)
                }
                name @ node_selector::NAME => Box::new(config.take(name, PodNodeSelector::new)?),
                name @ toleration_restriction::NAME => {
                    Box::new(config.take(name, PodTolerationRestriction::new)?)
                }
                name @ event_rate_limit::NAME => Box::new(config.take(name, EventRateLimit::new)?),
                _ => continue,
            };
        }
        for plugin in &mut self.dynamic.0 {
            plugin.configure(config)?;
        }
        Ok(self)
    }

    /// Sets a plugin that runs after the built-in ones.
    pub(crate) fn with_plugin(mut self, plugin: Option<Arc<dyn Plugin>>) -> Self {
        self.extra = plugin;
        self
    }

    /// Whether the plugins are known to decide the same on an excerpt of an object as on all of it.
    pub(crate) fn accepts_excerpts(&self) -> bool {
        !self.has_optional && self.extra.as_ref().is_none_or(|it| it.accepts_excerpts())
    }

    /// Whether `NamespaceAutoProvision` is enabled.
    pub(crate) fn provisions_namespaces(&self) -> bool {
        self.provisions_namespaces
    }

    /// Sets the default `tolerationSeconds` for the not-ready and unreachable taints.
    #[must_use]
    pub(crate) fn with_tolerations(mut self, times: tolerations::DefaultTolerationSeconds) -> Self {
        for plugin in &mut self.plugins {
            if plugin.name() == tolerations::NAME {
                *plugin = Box::new(times);
            }
        }
        self
    }

    /// Rejects privileged containers unless they are allowed (`--allow-privileged`).
    #[must_use]
    pub(crate) fn with_privileged(mut self, is_allowed: bool) -> Self {
        if !is_allowed {
            self.plugins.insert(0, Box::new(DenyPrivileged));
        }
        self
    }

    /// The names of the built-in plugins that run, in their order.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.plugins.iter().map(|plugin| plugin.name())
    }

    /// The names that are on by default, in their order, as `--help` lists them.
    #[cfg(test)]
    pub(crate) fn defaults() -> impl Iterator<Item = &'static str> {
        let on = KNOWN.iter().filter(|known| known.is_default);
        on.map(|known| known.name)
    }

    /// All names, sorted, as `--help` lists them.
    #[must_use]
    pub fn known() -> Vec<&'static str> {
        let mut names: Vec<_> = KNOWN.iter().map(|known| known.name).collect();
        names.sort_unstable();
        names
    }

    /// Whether the ResourceQuota plugin is enabled, so that [`super::quota::charge`] must run before a write.
    #[must_use]
    pub(crate) fn enforces_quota(&self) -> bool {
        self.names().any(|name| name == super::quota::NAME)
    }

    /// Runs the mutating phase, before the kind's strategy. For DELETE the object is `null`: see [`Self::delete`].
    ///
    /// # Errors
    /// A plugin rejects the request.
    pub fn admit(
        &self,
        request: &Request<'_>,
        object: &mut Value,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        for plugin in self.applicable(request) {
            plugin.admit(request, object, lookup)?;
        }
        Ok(())
    }

    /// Runs the validating phase, after the kind's strategy. Quotas are not charged here.
    ///
    /// # Errors
    /// A plugin rejects the request.
    pub fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let generated = object.map(object::name).unwrap_or_default();
        let request = &Request {
            name: if request.name.is_empty() {
                generated
            } else {
                request.name
            },
            ..*request
        };
        for plugin in self.applicable(request) {
            plugin.validate(request, object, lookup)?;
        }
        Ok(())
    }

    /// Admits a DELETE, which has no new object. Both phases run, because some plugins reject in one and some in the
    /// other. `request.old` is the object being deleted and `request.name` its name.
    ///
    /// # Errors
    /// A plugin rejects the request.
    pub fn delete(&self, request: &Request<'_>, lookup: &dyn Lookup) -> Result<()> {
        self.admit(request, &mut Value::Null, lookup)?;
        self.validate(request, None, lookup)
    }

    fn applicable(&self, request: &Request<'_>) -> impl Iterator<Item = &dyn Plugin> {
        let operation = request.operation;
        let plugins = self.plugins.iter().map(|it| &**it as &dyn Plugin);
        let extra = self.extra.iter().map(|it| &**it as &dyn Plugin);
        plugins
            .chain(extra)
            .filter(move |plugin| plugin.handles(operation))
    }
}

#[cfg(test)]
mod tests;
