//! Container environment variables.
//!
//! Service variables come first, then `envFrom` (whole ConfigMaps and Secrets), then `env` entries, which may reference
//! any earlier variable. Source of the rules: Kubernetes, `pkg/kubelet/kubelet_pods.go`.

mod files;
mod services;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ConfigMap, EnvVarSource, Pod, Secret, Service};
pub(crate) use services::ServiceAddress;
pub(crate) use services::variables as of_services;

use crate::base::budget::{Budget, Exceeded};
use crate::base::expand::expand;
use crate::base::pod::{Member, PodExt};
use crate::base::references::Values;
use crate::base::resources::List;
use crate::base::worker_state::Failure;
use crate::host::pod_dir::VolumeLocations;
use crate::rules::downward_api;
use files::EnvFiles;

/// The bytes that a variable takes beside its name and value: a pointer, `=` and a null byte.
const OVERHEAD: usize = 10;

/// The inputs of a container's environment, besides the pod.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sources<'a> {
    /// The ConfigMaps and Secrets that the pod references.
    pub(crate) values: &'a Values,
    /// The Services of the pod's namespace, and `default/kubernetes`.
    pub(crate) services: &'a [Service],
    /// Addresses of the pod.
    pub(crate) ips: &'a [String],
    /// Addresses of the node.
    pub(crate) host_ips: &'a [String],
    /// The node's allocatable resources.
    pub(crate) allocatable: &'a List,
}

/// Environment variables by name. A value from a Secret or a file may have any bytes.
pub(crate) type Variables = BTreeMap<String, Vec<u8>>;

/// Builds a container's environment. `fileKeyRef` reads from `volumes`.
///
/// # Errors
///
/// If something is named that is not there and has to be, or the variables are too large.
pub(crate) fn variables(
    pod: &Pod,
    member: &Member<'_>,
    sources: &Sources<'_>,
    volumes: &VolumeLocations,
) -> Result<Variables, Failure> {
    let mut files = EnvFiles::new(volumes);
    let links = pod.spec().enable_service_links != Some(false);
    let mut all = of_services(sources.services, pod.namespace(), links);
    let mut budget = Budget::for_variables();
    let exceeded = |error: Exceeded| fail(error.to_string());
    for source in member.container.env_from.iter().flatten() {
        let prefix = source.prefix.as_deref().unwrap_or_default();
        let data = if let Some(from) = &source.config_map_ref {
            let map = config_map(sources.values, &from.name, from.optional)?;
            let data = map.and_then(|it| it.data.clone()).into_iter().flatten();
            data.map(|(key, value)| (key, value.into_bytes())).collect()
        } else if let Some(from) = &source.secret_ref {
            let secret = secret(sources.values, &from.name, from.optional)?;
            let data = secret.and_then(|it| it.data.as_ref()).into_iter().flatten();
            data.map(|(key, value)| (key.clone(), value.0.clone()))
                .collect()
        } else {
            Variables::new()
        };
        for (key, value) in data {
            let size = prefix.len() + key.len() + value.len() + OVERHEAD;
            budget.spend(size).map_err(exceeded)?;
            all.insert(format!("{prefix}{key}"), value);
        }
    }
    for variable in member.container.env.iter().flatten() {
        let value = match (&variable.value, &variable.value_from) {
            (_, Some(source)) => {
                match resolve_value_from(pod, member, source, sources, &mut files)? {
                    Some(value) => {
                        budget.spend(value.len()).map_err(exceeded)?;
                        value
                    }
                    None => continue,
                }
            }
            (value, None) => {
                let text = value.as_deref().unwrap_or_default();
                let lookup = |name: &str| all.get(name).map(Vec::as_slice);
                expand(text, &mut budget, lookup).map_err(exceeded)?
            }
        };
        all.insert(variable.name.clone(), value);
    }
    Ok(all)
}

fn fail(message: String) -> Failure {
    Failure::new("CreateContainerConfigError", message)
}

/// Resolves a `valueFrom`; `None` if its source is optional and missing.
fn resolve_value_from(
    pod: &Pod,
    member: &Member<'_>,
    source: &EnvVarSource,
    sources: &Sources<'_>,
    files: &mut EnvFiles<'_>,
) -> Result<Option<Vec<u8>>, Failure> {
    if let Some(from) = &source.file_key_ref {
        let value = files
            .get(from)
            .map_err(|error| fail(format!("failed to read env file {:?}: {error}", from.path)))?;
        return key(value, from.optional, || {
            format!(
                "environment variable key {:?} not found in file {:?}",
                from.key, from.path
            )
        });
    }
    if let Some(field) = &source.field_ref {
        let value = downward_api::field(pod, &field.field_path, sources.ips, sources.host_ips);
        return value
            .map(|it| Some(it.into_bytes()))
            .ok_or_else(|| fail(format!("unsupported fieldPath: {}", field.field_path)));
    }
    if let Some(selector) = &source.resource_field_ref {
        let other = selector
            .container_name
            .as_deref()
            .filter(|name| !name.is_empty());
        let other = other.and_then(|name| pod.member(name));
        let container = other
            .as_ref()
            .map_or(&member.container, |other| &other.container);
        let defaults = downward_api::default_limits(pod, sources.allocatable);
        return downward_api::resource(selector, container, &defaults)
            .map(|it| Some(it.into_bytes()))
            .map_err(|error| fail(error.to_string()));
    }
    if let Some(from) = &source.config_map_key_ref {
        let map = config_map(sources.values, &from.name, from.optional)?;
        let value = map.and_then(|it| it.data.as_ref()?.get(&from.key).cloned());
        return key(value.map(String::into_bytes), from.optional, || {
            format!(
                "couldn't find key {} in ConfigMap {}/{}",
                from.key,
                pod.namespace(),
                from.name
            )
        });
    }
    if let Some(from) = &source.secret_key_ref {
        let secret = secret(sources.values, &from.name, from.optional)?;
        let value = secret.and_then(|it| Some(it.data.as_ref()?.get(&from.key)?.0.clone()));
        return key(value, from.optional, || {
            format!(
                "couldn't find key {} in Secret {}/{}",
                from.key,
                pod.namespace(),
                from.name
            )
        });
    }
    Err(fail(
        "unsupported valueFrom source in environment variable".to_owned(),
    ))
}

fn key(
    value: Option<Vec<u8>>,
    optional: Option<bool>,
    missing: impl Fn() -> String,
) -> Result<Option<Vec<u8>>, Failure> {
    match value {
        None if optional != Some(true) => Err(fail(missing())),
        value => Ok(value),
    }
}

fn config_map<'a>(
    values: &'a Values,
    name: &str,
    optional: Option<bool>,
) -> Result<Option<&'a ConfigMap>, Failure> {
    match values.config_maps.get(name).and_then(Option::as_deref) {
        None if optional != Some(true) => Err(fail(format!("configmap {name:?} not found"))),
        map => Ok(map),
    }
}

fn secret<'a>(
    values: &'a Values,
    name: &str,
    optional: Option<bool>,
) -> Result<Option<&'a Secret>, Failure> {
    match values.secrets.get(name).and_then(Option::as_deref) {
        None if optional != Some(true) => Err(fail(format!("secret {name:?} not found"))),
        secret => Ok(secret),
    }
}
