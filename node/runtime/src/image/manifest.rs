//! The documents that describe an image: indexes, manifests and configurations, of OCI and of Docker alike.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::digest::Digest;
use super::{Config, Error};

/// Points to content.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Descriptor {
    pub(crate) digest: Digest,
    #[serde(default)]
    pub(crate) size: u64,
    #[serde(default)]
    pub(crate) platform: Option<Platform>,
    #[serde(default)]
    pub(crate) annotations: Option<BTreeMap<String, String>>,
}

/// What machines an image is for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Platform {
    #[serde(default)]
    pub(crate) architecture: String,
    #[serde(default)]
    pub(crate) os: String,
    #[serde(default)]
    pub(crate) variant: String,
}

/// A manifest has a configuration and layers, an index has manifests.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    #[serde(default)]
    schema_version: u32,
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

/// Either of both.
#[derive(Debug)]
pub(crate) enum Described {
    Index(Vec<Descriptor>),
    Manifest(Manifest),
}

/// One image.
#[derive(Debug)]
pub(crate) struct Manifest {
    pub(crate) config: Descriptor,
    pub(crate) layers: Vec<Descriptor>,
}

impl Described {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, Error> {
        let document: Document = serde_json::from_slice(bytes)
            .map_err(|error| Error::Unusable(format!("failed to read manifest: {error}")))?;
        match document {
            Document {
                manifests: Some(manifests),
                ..
            } => Ok(Self::Index(manifests)),
            Document {
                config: Some(config),
                layers,
                ..
            } => Ok(Self::Manifest(Manifest {
                config,
                layers: layers.unwrap_or_default(),
            })),
            Document {
                schema_version: 1, ..
            } => Err(Error::Unusable(
                "media type \"application/vnd.docker.distribution.manifest.v1+prettyjws\" is no longer supported, please rebuild the image".to_owned(),
            )),
            _ => Err(Error::Unusable(
                "encountered unknown type: not a manifest or an index".to_owned(),
            )),
        }
    }
}

/// Manifests that this machine can run, best first.
pub(crate) fn suitable<'a>(manifests: &'a [Descriptor], machine: &Platform) -> Vec<&'a Descriptor> {
    let mut ranked: Vec<(u8, &Descriptor)> = manifests
        .iter()
        .filter_map(|manifest| Some((rank(manifest.platform.as_ref(), machine)?, manifest)))
        .collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, manifest)| manifest).collect()
}

/// How far a platform is from what the machine likes best, or none if it cannot run it.
fn rank(platform: Option<&Platform>, machine: &Platform) -> Option<u8> {
    // Who does not say what an image is for has only one.
    let Some(platform) = platform else {
        return Some(u8::MAX);
    };
    if platform.os != machine.os {
        return None;
    }
    let wanted = variant(machine);
    let offered = variant(platform);
    if platform.architecture == machine.architecture {
        return (offered <= wanted).then(|| wanted - offered);
    }
    match (
        machine.architecture.as_str(),
        platform.architecture.as_str(),
    ) {
        ("amd64", "386") => Some(100),
        ("arm64", "arm") => Some(100 + 8_u8.saturating_sub(offered)),
        _ => None,
    }
}

/// `v7` of `arm/v7`, or what an architecture means without one.
fn variant(platform: &Platform) -> u8 {
    let given = platform.variant.trim_start_matches('v').parse();
    given.unwrap_or(match platform.architecture.as_str() {
        "arm" => 7,
        "arm64" => 8,
        _ => 1,
    })
}

impl Platform {
    /// That of this machine.
    pub(crate) fn here() -> Self {
        let (architecture, variant) = match std::env::consts::ARCH {
            "x86_64" => ("amd64", ""),
            "x86" => ("386", ""),
            "aarch64" => ("arm64", "v8"),
            "arm" => ("arm", "v7"),
            "powerpc64" => ("ppc64le", ""),
            other => (other, ""),
        };
        Self {
            architecture: architecture.to_owned(),
            os: "linux".to_owned(),
            variant: variant.to_owned(),
        }
    }
}

/// What the configuration of an image says, as far as running it goes.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct ImageConfig {
    #[serde(default)]
    config: Option<Execution>,
    #[serde(default)]
    rootfs: Option<RootFs>,
}

#[derive(Debug, Default, Deserialize)]
struct RootFs {
    #[serde(default)]
    diff_ids: Option<Vec<Digest>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Execution {
    user: Option<String>,
    env: Option<Vec<String>>,
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    working_dir: Option<String>,
    stop_signal: Option<String>,
    volumes: Option<BTreeMap<String, serde::de::IgnoredAny>>,
    labels: Option<BTreeMap<String, String>>,
}

impl ImageConfig {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, Error> {
        serde_json::from_slice(bytes)
            .map_err(|error| Error::Unusable(format!("failed to read image config: {error}")))
    }

    /// The digests of the layers when unpacked, lowest first, if they are as many as the manifest has.
    pub(crate) fn layers(&self, expected: usize) -> Result<Vec<Digest>, Error> {
        let layers = self.rootfs.as_ref().and_then(|r| r.diff_ids.clone());
        let layers = layers.unwrap_or_default();
        if layers.len() != expected || expected == 0 {
            return Err(Error::Unusable(
                "mismatched image rootfs and manifest layers".to_owned(),
            ));
        }
        Ok(layers)
    }

    pub(crate) fn into_config(self) -> Config {
        let config = self.config.unwrap_or_default();
        let volumes: BTreeSet<String> = config.volumes.unwrap_or_default().into_keys().collect();
        Config {
            user: config.user.unwrap_or_default(),
            env: config.env.unwrap_or_default(),
            entrypoint: config.entrypoint.unwrap_or_default(),
            cmd: config.cmd.unwrap_or_default(),
            working_dir: config.working_dir.unwrap_or_default(),
            stop_signal: config.stop_signal.unwrap_or_default(),
            volumes: volumes.into_iter().collect(),
            labels: config.labels.unwrap_or_default(),
        }
    }
}
