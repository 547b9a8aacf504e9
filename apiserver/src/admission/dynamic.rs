//! Dynamic admission: the plugins that API objects configure, which are admission policies and webhooks.
//!
//! ```text
//! mutating:   built-in plugins ─▶ policies ─▶ webhooks ─▶ all three once more, if a policy or webhook changed the object
//! validating: built-in plugins ─▶ policies ─▶ webhooks, in parallel ─▶ quota
//! ```
//!
//! A request that no plugin [applies](DynamicPlugin::applies) to skips all of this, and no [`Attributes`] are built.

mod attributes;
mod matcher;
mod reinvocation;
mod view;

use std::fmt;

use futures::future::BoxFuture;
use serde_json::Value;

pub(crate) use self::attributes::{Attributes, Target, Versioned};
pub(crate) use self::matcher::Matcher;
pub(crate) use self::reinvocation::Reinvocation;
pub(crate) use self::view::View;
use super::request::Operation;
use crate::cache::Cache;
use crate::config_file::ConfigError;
use crate::fault::Result;
use crate::registry::ServedResource;

/// The API group of the objects that configure dynamic admission.
const GROUP: &str = "admissionregistration.k8s.io";

/// The attributes of a request that are known before its body is decoded.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scope<'a> {
    pub(crate) operation: Operation,
    pub(crate) resource: &'a ServedResource,
    pub(crate) subresource: &'a str,
}

/// An admission plugin that is configured by API objects, and may wait.
///
/// The object is null for DELETE, and holds the options for CONNECT.
pub(crate) trait DynamicPlugin: fmt::Debug + Send + Sync {
    /// Takes the plugin's entry from `--admission-control-config-file`, before the server starts.
    fn configure(&mut self, _: &mut super::config::Config) -> std::result::Result<(), ConfigError> {
        Ok(())
    }

    /// Whether the plugin has any configuration. Called on every write, so it must be cheap.
    fn is_configured(&self, cache: &Cache) -> bool;

    /// Whether the plugin may act on such a request; see [`Matcher::may_match`]. An update or a deletion that one
    /// applies to first waits for the watch cache to catch up.
    fn applies(&self, cache: &Cache, _: Scope<'_>) -> bool {
        self.is_configured(cache)
    }

    fn mutate<'a>(
        &'a self,
        _: &'a Attributes<'a>,
        _: &'a mut Value,
        _: &'a mut Reinvocation,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn validate<'a>(&'a self, _: &'a Attributes<'a>, _: &'a Value) -> BoxFuture<'a, Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

/// The enabled dynamic plugins, in the order they run.
#[derive(Debug, Default)]
pub(crate) struct Plugins(pub(super) Vec<Box<dyn DynamicPlugin>>);

impl Plugins {
    /// Whether any plugin may act on such a request.
    pub(crate) fn apply(&self, cache: &Cache, scope: Scope<'_>) -> bool {
        self.0.iter().any(|plugin| plugin.applies(cache, scope))
    }

    /// Runs the mutating phase on an object that the built-in plugins have seen. `built_in` runs them again.
    pub(crate) async fn mutate(
        &self,
        attributes: &Attributes<'_>,
        object: &mut Value,
        built_in: impl FnOnce(&mut Value) -> Result<()>,
    ) -> Result<()> {
        let mut states = Vec::new();
        for plugin in self.applying(attributes) {
            let mut state = Reinvocation::default();
            plugin.mutate(attributes, object, &mut state).await?;
            state.end_first_pass(object);
            states.push((plugin, state));
        }
        if !states.iter().any(|(_, state)| state.has_changed()) {
            return Ok(());
        }
        built_in(object)?;
        for (plugin, mut state) in states {
            if state.begin_second_pass(object) {
                plugin.mutate(attributes, object, &mut state).await?;
            }
        }
        Ok(())
    }

    /// Runs the validating phase.
    pub(crate) async fn validate(&self, attributes: &Attributes<'_>, object: &Value) -> Result<()> {
        for plugin in self.applying(attributes) {
            plugin.validate(attributes, object).await?;
        }
        Ok(())
    }

    fn applying(&self, attributes: &Attributes<'_>) -> Vec<&dyn DynamicPlugin> {
        let plugins = self.0.iter().map(AsRef::as_ref);
        plugins
            .filter(|plugin| plugin.applies(attributes.cache, attributes.scope()))
            .collect()
    }
}
