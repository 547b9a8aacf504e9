//! The file contents of ConfigMap, Secret, Downward API and projected volumes: a pure function of the volume source and
//! the objects that it references.
//!
//! Source of the rules: Kubernetes, `pkg/volume/{configmap,secret,projected,downwardapi}`.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::certificates::v1::ClusterTrustBundle;
use k8s_openapi::api::core::v1::{
    ConfigMap, DownwardAPIVolumeFile, KeyToPath, Pod, ProjectedVolumeSource, Secret, Volume,
};

use super::Error;
use crate::base::budget::{Budget, Exceeded};
use crate::base::pod::PodExt;
use crate::base::references::Values;
use crate::base::resources::List;
use crate::rules::downward_api;
use crate::rules::trust_bundles;
use crate::state::tokens::Tokens;
use crate::steps::pod_certificates::{Credentials, PodCertificates};

/// The default file mode.
const MODE: i32 = 0o644;
/// The mode of a token's file that others may read only through a group.
const PRIVATE: u32 = 0o600;

/// A file of a volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct File {
    /// The content.
    pub data: Vec<u8>,
    /// The file's permission bits.
    pub mode: u32,
    /// Its owner, if not root.
    pub user: Option<u32>,
}

/// Files by their paths within the volume.
pub(crate) type Payload = BTreeMap<String, File>;

/// The inputs of the files.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sources<'a> {
    /// The pod.
    pub(crate) pod: &'a Pod,
    /// The ConfigMaps and Secrets that it references.
    pub(crate) values: &'a Values,
    /// Tokens of its service account.
    pub(crate) tokens: &'a Tokens,
    /// Addresses of the pod.
    pub(crate) ips: &'a [String],
    /// Addresses of the node.
    pub(crate) host_ips: &'a [String],
    /// The node's allocatable resources.
    pub(crate) allocatable: &'a List,
}

/// The files of a volume; `None` if the kubelet does not write volumes of its type. All volumes of a pod share one
/// `budget`.
///
/// # Errors
///
/// If a required object or key is missing (with Kubernetes' message), or the files are too large.
pub(super) fn payload(
    volume: &Volume,
    sources: &Sources<'_>,
    budget: &mut Budget,
) -> Result<Option<Payload>, Error> {
    let mut files = Payload::new();
    if let Some(source) = &volume.config_map {
        let set = Selection {
            items: source.items.as_deref(),
            mode: source.default_mode.unwrap_or(MODE),
            optional: source.optional == Some(true),
        };
        files = sources.config_map(&source.name, &set, budget)?;
    } else if let Some(source) = &volume.secret {
        let set = Selection {
            items: source.items.as_deref(),
            mode: source.default_mode.unwrap_or(MODE),
            optional: source.optional == Some(true),
        };
        files = sources.secret(
            source.secret_name.as_deref().unwrap_or_default(),
            &set,
            budget,
        )?;
    } else if let Some(source) = &volume.downward_api {
        let mode = source.default_mode.unwrap_or(MODE);
        for item in source.items.iter().flatten() {
            files.insert(item.path.clone(), sources.downward(item, mode, budget)?);
        }
    } else if let Some(source) = &volume.projected {
        files = sources.projected(source, budget)?;
    } else {
        return Ok(None);
    }
    Ok(Some(files))
}

/// What the certificate sources of projected volumes are made from.
#[derive(Clone, Copy)]
pub(crate) struct Certificates<'a> {
    pub(crate) bundles: &'a [Arc<ClusterTrustBundle>],
    pub(crate) issued: &'a PodCertificates,
}

impl Certificates<'_> {
    /// The files of a volume's trust bundles and pod certificates, which [`payload`] leaves out.
    pub(super) fn files(
        self,
        volume: &Volume,
        sources: &Sources<'_>,
        budget: &mut Budget,
    ) -> Result<Payload, Error> {
        let mut files = Payload::new();
        let Some(projected) = &volume.projected else {
            return Ok(files);
        };
        let file = |text: &str| sources.credential(text, projected.default_mode.unwrap_or(MODE));
        for (index, source) in projected.sources.iter().flatten().enumerate() {
            if let Some(source) = &source.cluster_trust_bundle {
                let anchors = trust_bundles::project(source, self.bundles)?;
                charge(budget, anchors.len())?;
                files.insert(source.path.clone(), file(&anchors));
            }
            if let Some(source) = &source.pod_certificate {
                let issued = self.issued.get(&volume.name, index);
                let Credentials { key, chain } =
                    issued.map_err(|cause| Error::NoCertificate(cause.to_owned()))?;
                for (path, text) in [
                    (&source.credential_bundle_path, &format!("{key}{chain}")),
                    (&source.key_path, key),
                    (&source.certificate_chain_path, chain),
                ] {
                    files.extend(path.clone().map(|path| (path, file(text))));
                }
            }
        }
        Ok(files)
    }
}

/// Which keys become files.
struct Selection<'a> {
    items: Option<&'a [KeyToPath]>,
    mode: i32,
    optional: bool,
}

impl Sources<'_> {
    fn config_map(
        &self,
        name: &str,
        set: &Selection<'_>,
        budget: &mut Budget,
    ) -> Result<Payload, Error> {
        let map = self.values.config_maps.get(name).and_then(Option::as_ref);
        match map {
            Some(map) => select(bytes(map), set, "configmap", budget),
            None if set.optional => Ok(Payload::new()),
            None => Err(Error::NotFound("configmap", name.to_owned())),
        }
    }

    fn secret(
        &self,
        name: &str,
        set: &Selection<'_>,
        budget: &mut Budget,
    ) -> Result<Payload, Error> {
        let secret = self.values.secrets.get(name).and_then(Option::as_ref);
        match secret {
            Some(secret) => select(secret_bytes(secret), set, "secret", budget),
            None if set.optional => Ok(Payload::new()),
            None => Err(Error::NotFound("secret", name.to_owned())),
        }
    }

    fn downward(
        &self,
        item: &DownwardAPIVolumeFile,
        mode: i32,
        budget: &mut Budget,
    ) -> Result<File, Error> {
        let text = if let Some(field) = &item.field_ref {
            let path = &field.field_path;
            downward_api::field(self.pod, path, self.ips, self.host_ips)
                .ok_or_else(|| Error::Invalid(format!("unsupported fieldPath: {path}")))?
        } else if let Some(selector) = &item.resource_field_ref {
            let name = selector.container_name.as_deref().unwrap_or_default();
            let member = self.pod.member(name);
            let member =
                member.ok_or_else(|| Error::Invalid(format!("container {name} not found")))?;
            let defaults = downward_api::default_limits(self.pod, self.allocatable);
            downward_api::resource(selector, &member.container, &defaults)?
        } else {
            String::new()
        };
        charge(budget, text.len())?;
        Ok(File {
            data: text.into_bytes(),
            mode: bits(item.mode.unwrap_or(mode)),
            user: None,
        })
    }

    fn projected(
        &self,
        source: &ProjectedVolumeSource,
        budget: &mut Budget,
    ) -> Result<Payload, Error> {
        let mode = source.default_mode.unwrap_or(MODE);
        let mut files = Payload::new();
        for source in source.sources.iter().flatten() {
            if let Some(source) = &source.config_map {
                let set = Selection {
                    items: source.items.as_deref(),
                    mode,
                    optional: source.optional == Some(true),
                };
                files.extend(self.config_map(&source.name, &set, budget)?);
            } else if let Some(source) = &source.secret {
                let set = Selection {
                    items: source.items.as_deref(),
                    mode,
                    optional: source.optional == Some(true),
                };
                files.extend(self.secret(&source.name, &set, budget)?);
            } else if let Some(source) = &source.downward_api {
                for item in source.items.iter().flatten() {
                    files.insert(item.path.clone(), self.downward(item, mode, budget)?);
                }
            } else if let Some(source) = &source.service_account_token {
                let token = self.tokens.get(source);
                let token = token.map_err(|cause| Error::NoToken(cause.to_owned()))?;
                charge(budget, token.len())?;
                files.insert(source.path.clone(), self.credential(token, mode));
            }
        }
        Ok(files)
    }

    /// A file that only the pod's user or group may read, if it has one.
    fn credential(&self, text: &str, mode: i32) -> File {
        let user = self.common_user();
        let group = self.pod.spec().security_context.as_ref();
        let group = group.and_then(|context| context.fs_group);
        let is_shared = user.is_none() && group.is_none();
        File {
            data: text.as_bytes().to_vec(),
            mode: if is_shared { bits(mode) } else { PRIVATE },
            user,
        }
    }

    /// The user that all containers run as, if it is one and the same.
    fn common_user(&self) -> Option<u32> {
        let users = self.pod.inits().chain(self.pod.regulars());
        let mut users = users.map(|member| {
            let own = member.container.security_context.as_ref();
            crate::rules::security::user_of(self.pod, own)
        });
        let first = users.next()??;
        let same = users.all(|user| user == Some(first));
        same.then(|| u32::try_from(first).ok()).flatten()
    }
}

fn bits(mode: i32) -> u32 {
    u32::try_from(mode).unwrap_or(0o644) & 0o777
}

fn bytes(map: &ConfigMap) -> BTreeMap<&str, &[u8]> {
    let texts = map.data.iter().flatten();
    let texts = texts.map(|(key, value)| (key.as_str(), value.as_bytes()));
    let binary = map.binary_data.iter().flatten();
    let binary = binary.map(|(key, value)| (key.as_str(), value.0.as_slice()));
    texts.chain(binary).collect()
}

fn secret_bytes(secret: &Secret) -> BTreeMap<&str, &[u8]> {
    let data = secret.data.iter().flatten();
    data.map(|(key, value)| (key.as_str(), value.0.as_slice()))
        .collect()
}

/// Takes the pages of a file from the budget.
fn charge(budget: &mut Budget, bytes: usize) -> Result<(), Exceeded> {
    let pages = bytes.max(1).next_multiple_of(4096);
    budget.spend(pages)
}

fn select(
    data: BTreeMap<&str, &[u8]>,
    set: &Selection<'_>,
    kind: &str,
    budget: &mut Budget,
) -> Result<Payload, Error> {
    let mut file = |data: &[u8], mode: i32| {
        charge(budget, data.len()).map(|()| File {
            data: data.to_vec(),
            mode: bits(mode),
            user: None,
        })
    };
    let Some(items) = set.items.filter(|items| !items.is_empty()) else {
        let all = data.into_iter();
        return all
            .map(|(key, data)| Ok((key.to_owned(), file(data, set.mode)?)))
            .collect();
    };
    let mut files = Payload::new();
    for item in items {
        match data.get(item.key.as_str()) {
            Some(data) => {
                files.insert(
                    item.path.clone(),
                    file(data, item.mode.unwrap_or(set.mode))?,
                );
            }
            None if set.optional => {}
            None => {
                return Err(Error::Invalid(format!(
                    "{kind} references non-existent {} key: {}",
                    if kind == "secret" { "secret" } else { "config" },
                    item.key
                )));
            }
        }
    }
    Ok(files)
}
