//! `PodNodeSelector` admission plugin: adds a namespace's node selector to its pods, and limits what they may select.

use std::collections::BTreeMap;

use api::status::Reason;
use api::unstructured::map;
use api::validate::name;
use serde::Deserialize;
use serde_json::Value;

use crate::admission::plugin::{Lookup, Plugin, namespace_of};
use crate::admission::request::{Operation, Request};
use crate::admission::unstructured::{self, annotation};
use crate::config_file::ConfigError;
use crate::fault::{Result, Status};
use crate::object;

pub(in crate::admission) const NAME: &str = "PodNodeSelector";
const ANNOTATION: &str = "scheduler.alpha.kubernetes.io/node-selector";
const CLUSTER_DEFAULT: &str = "clusterDefaultNodeSelector";

type Labels = BTreeMap<String, String>;

#[derive(Debug, Default)]
pub(in crate::admission) struct PodNodeSelector {
    /// The selector of namespaces without the annotation.
    default: Labels,
    /// The labels that the pods of a namespace may select. Without an entry, they may select any.
    allowed: BTreeMap<String, Labels>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Document {
    pod_node_selector_plugin_config: BTreeMap<String, Option<String>>,
}

impl PodNodeSelector {
    pub(in crate::admission) fn new(
        config: Option<Value>,
    ) -> std::result::Result<Self, ConfigError> {
        let Some(config) = config else {
            return Ok(Self::default());
        };
        let document: Document = serde_path_to_error::deserialize(config)?;
        let mut allowed = BTreeMap::new();
        for (namespace, selector) in document.pod_node_selector_plugin_config {
            allowed.insert(namespace, parse(&selector.unwrap_or_default())?);
        }
        let default = allowed.remove(CLUSTER_DEFAULT).unwrap_or_default();
        Ok(Self { default, allowed })
    }

    /// Returns the selector of a pod's namespace, which the pod's own must not contradict.
    fn of_namespace(
        &self,
        request: &Request<'_>,
        pod: &Value,
        lookup: &dyn Lookup,
    ) -> Result<Labels> {
        let namespace = namespace_of(request, lookup)?;
        let selector = match annotation(&namespace, ANNOTATION) {
            Some(text) => parse(text).map_err(|error| Status::failure(Reason::Unknown, error))?,
            None => self.default.clone(),
        };
        let mut own = map(&pod["spec"]["nodeSelector"]);
        if own.any(|(key, value)| selector.get(key).is_some_and(|wanted| value != wanted)) {
            return Err(forbidden(
                pod,
                "pod node label selector conflicts with its namespace node label selector",
            ));
        }
        Ok(selector)
    }
}

impl Plugin for PodNodeSelector {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation == Operation::Create
    }

    fn admit(&self, request: &Request<'_>, pod: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        if request.is_main_resource("", "pods") {
            for (key, value) in self.of_namespace(request, pod, lookup)? {
                unstructured::map_mut(unstructured::field_mut(pod, "spec"), "nodeSelector")
                    .insert(key, value.into());
            }
        }
        Ok(())
    }

    fn validate(
        &self,
        request: &Request<'_>,
        pod: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let Some(pod) = pod.filter(|_| request.is_main_resource("", "pods")) else {
            return Ok(());
        };
        self.of_namespace(request, pod, lookup)?;
        let Some(allowed) = self
            .allowed
            .get(request.namespace)
            .filter(|allowed| !allowed.is_empty())
        else {
            return Ok(());
        };
        let mut own = map(&pod["spec"]["nodeSelector"]);
        match own.all(|(key, value)| allowed.get(key).is_some_and(|allowed| value == allowed)) {
            true => Ok(()),
            false => Err(forbidden(
                pod,
                "pod node label selector labels conflict with its namespace whitelist",
            )),
        }
    }
}

fn forbidden(pod: &Value, reason: &str) -> Status {
    Status::forbidden("", "pods", object::name(pod), reason)
}

/// Parses `key=value,key=value`.
fn parse(selector: &str) -> std::result::Result<Labels, String> {
    let label = |pair: &str| {
        let parts = pair
            .split_once('=')
            .map(|(key, value)| (key.trim(), value.trim()));
        let valid = parts.filter(|(key, value)| {
            name::qualified(key).is_empty() && name::label_value(value).is_empty()
        });
        let (key, value) = valid.ok_or_else(|| format!("invalid selector: [{pair}]"))?;
        Ok((key.to_owned(), value.to_owned()))
    };
    match selector {
        "" => Ok(Labels::new()),
        _ => selector.split(',').map(label).collect(),
    }
}
