//! Lists the ConfigMaps and Secrets that a pod references.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{ConfigMap, Pod, Secret, VolumeProjection};

use crate::base::pod::PodExt;

/// The objects that a pod references, by name; `None` for those that do not exist.
#[derive(Clone, Debug, Default)]
pub(crate) struct Values {
    /// ConfigMaps of the pod's namespace.
    pub(crate) config_maps: BTreeMap<String, Option<Arc<ConfigMap>>>,
    /// Secrets of the pod's namespace.
    pub(crate) secrets: BTreeMap<String, Option<Arc<Secret>>>,
}

/// The names of the ConfigMaps that a pod references in environment variables and volumes.
#[must_use]
pub fn config_maps(pod: &Pod) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for member in pod.members() {
        let env_from = member.container.env_from.iter().flatten();
        names.extend(env_from.filter_map(|from| Some(from.config_map_ref.as_ref()?.name.clone())));
        let value_from = member.container.env.iter().flatten();
        names.extend(value_from.filter_map(|variable| {
            let source = variable.value_from.as_ref()?;
            Some(source.config_map_key_ref.as_ref()?.name.clone())
        }));
    }
    for volume in pod.spec().volumes.iter().flatten() {
        names.extend(volume.config_map.iter().map(|source| source.name.clone()));
        let projected = volume
            .projected
            .iter()
            .flat_map(|it| it.sources.iter().flatten());
        names.extend(projected.filter_map(|source| Some(source.config_map.as_ref()?.name.clone())));
    }
    names
}

/// The names of the Secrets that a pod references in environment variables, volumes and `imagePullSecrets`.
#[must_use]
pub fn secrets(pod: &Pod) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for member in pod.members() {
        let env_from = member.container.env_from.iter().flatten();
        names.extend(env_from.filter_map(|from| Some(from.secret_ref.as_ref()?.name.clone())));
        let value_from = member.container.env.iter().flatten();
        names.extend(value_from.filter_map(|variable| {
            let source = variable.value_from.as_ref()?;
            Some(source.secret_key_ref.as_ref()?.name.clone())
        }));
    }
    for volume in pod.spec().volumes.iter().flatten() {
        let named = volume.secret.iter();
        names.extend(named.filter_map(|source| source.secret_name.clone()));
        let projected = volume
            .projected
            .iter()
            .flat_map(|it| it.sources.iter().flatten());
        names.extend(projected.filter_map(|source| Some(source.secret.as_ref()?.name.clone())));
    }
    let pulls = pod.spec().image_pull_secrets.iter().flatten();
    names.extend(pulls.map(|secret| secret.name.clone()));
    names
}

/// The sources of a pod's projected volumes, each with its volume's name and its index there.
pub(crate) fn projections(pod: &Pod) -> impl Iterator<Item = (&str, usize, &VolumeProjection)> {
    pod.spec().volumes.iter().flatten().flat_map(|volume| {
        let sources = volume
            .projected
            .iter()
            .flat_map(|it| it.sources.iter().flatten());
        sources
            .enumerate()
            .map(|(index, source)| (volume.name.as_str(), index, source))
    })
}

/// The name of a pod's service account.
pub(crate) fn service_account(pod: &Pod) -> &str {
    let name = pod.spec().service_account_name.as_deref();
    name.filter(|name| !name.is_empty()).unwrap_or("default")
}
