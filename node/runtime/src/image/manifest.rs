//! OCI and Docker image indexes, manifests and configs, and platform matching.
//!
//! Builders are tested against Go programs, not against the specification that the types of `oci-spec` enforce. So
//! documents are read by Go's rules, and only the fields that the runtime uses. The shape of a document says what it
//! is, whatever its media type.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use gocompat::json::Value;
use oci_spec::image::{Arch, Os};

use super::digest::Digest;
use super::{Config, Error};

pub(crate) use oci_spec::image::Platform;

/// The most layers that overlayfs stacks. Each also keeps a file open.
const MAX_LAYERS: usize = 500;
/// The most documents that are read in search of a manifest, since indexes can be nested.
const MAX_DOCUMENTS: usize = 32;
/// The prefixes of the media types of file system layers.
const LAYER_TYPES: [&str; 2] = [
    "application/vnd.oci.image.layer.",
    "application/vnd.docker.image.rootfs.",
];

/// An OCI content descriptor whose digest is known to be SHA-256.
#[derive(Clone, Debug)]
pub(crate) struct Descriptor {
    media_type: String,
    pub(crate) digest: Digest,
    /// 0 if it is unknown.
    pub(crate) size: u64,
    /// Where the content is, besides the registry.
    pub(crate) urls: Vec<String>,
    pub(crate) platform: Option<Platform>,
    pub(crate) annotations: BTreeMap<String, String>,
}

/// An image index or an image manifest.
#[derive(Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "one short-lived value per document"
)]
pub(crate) enum Document {
    Index(Vec<Descriptor>),
    Manifest(Manifest),
}

/// The config and the layers of an image for one platform.
#[derive(Debug)]
pub(crate) struct Manifest {
    pub(crate) config: Descriptor,
    pub(crate) layers: Vec<Descriptor>,
}

/// A depth-first search through nested indexes for the manifest that suits the host best.
pub(crate) struct Search<'a> {
    host: &'a Platform,
    /// The best is last.
    candidates: Vec<Digest>,
    visited: usize,
}

impl Document {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, Error> {
        let failed = |error| Error::Unusable(format!("failed to read manifest: {error}"));
        let document = gocompat::json::Document::parse(bytes).map_err(failed)?;
        let document = document.root().object().map_err(failed)?;
        let manifests = document.field("manifests");
        let config = document.field("config");
        if !manifests.is_null() {
            manifests.list(descriptor).map(Self::Index).map_err(failed)
        } else if !config.is_null() {
            Ok(Self::Manifest(Manifest {
                config: descriptor(&config).map_err(failed)?,
                layers: document.field("layers").list(descriptor).map_err(failed)?,
            }))
        } else if matches!(document.field("schemaVersion").integer(), Ok(1)) {
            Err(Error::Unusable(
                "media type \"application/vnd.docker.distribution.manifest.v1+prettyjws\" is no longer supported, please rebuild the image".to_owned(),
            ))
        } else {
            Err(Error::Unusable(
                "encountered unknown type: not a manifest or an index".to_owned(),
            ))
        }
    }
}

impl Manifest {
    /// Drops attestations and other attachments from `layers`, and returns the diff IDs of the rest.
    pub(crate) fn select_layers(&mut self, config: &[u8]) -> Result<Vec<Digest>, Error> {
        let config = ImageConfig::parse(config)?;
        if self.layers.len() > config.diff_ids.len() {
            self.layers.retain(|layer| {
                LAYER_TYPES
                    .iter()
                    .any(|prefix| layer.media_type.starts_with(prefix))
            });
        }
        config.layers(self.layers.len())
    }
}

impl<'a> Search<'a> {
    pub(crate) fn new(host: &'a Platform) -> Self {
        Self {
            host,
            candidates: Vec::new(),
            visited: 0,
        }
    }

    /// Returns a document if it is a manifest. The suitable entries of an index become the next candidates.
    pub(crate) fn visit(&mut self, document: &[u8]) -> Result<Option<Manifest>, Error> {
        let entries = match Document::parse(document)? {
            Document::Manifest(manifest) => return Ok(Some(manifest)),
            Document::Index(entries) => entries,
        };
        self.visited += 1;
        if self.visited > MAX_DOCUMENTS {
            let text = format!("image has more than {MAX_DOCUMENTS} nested indexes");
            return Err(Error::Unusable(text));
        }
        let best = suitable(&entries, self.host)
            .into_iter()
            .take(MAX_DOCUMENTS);
        self.candidates
            .extend(best.rev().map(|entry| entry.digest.clone()));
        Ok(None)
    }

    /// The document to visit next.
    pub(crate) fn next_candidate(&mut self) -> Option<Digest> {
        self.candidates.pop()
    }
}

fn descriptor(value: &Value<'_>) -> Result<Descriptor, gocompat::json::Error> {
    let fields = value.object()?;
    Ok(Descriptor {
        media_type: fields.field("mediaType").string()?,
        digest: digest(&fields.field("digest"))?,
        size: u64::try_from(fields.field("size").integer()?).unwrap_or(0),
        urls: fields.field("urls").list(Value::string)?,
        platform: platform(&fields.field("platform"))?,
        annotations: fields.field("annotations").string_map()?,
    })
}

fn digest(value: &Value<'_>) -> Result<Digest, gocompat::json::Error> {
    Digest::parse(&value.string()?).ok_or_else(|| value.must_be("a sha256 digest"))
}

/// Reads a platform, and translates the architecture names of `uname` and Debian to Go's.
fn platform(value: &Value<'_>) -> Result<Option<Platform>, gocompat::json::Error> {
    if value.is_null() {
        return Ok(None);
    }
    let fields = value.object()?;
    let text = |name| fields.field(name).string().map(|text| text.to_lowercase());
    let os = match text("os")?.as_str() {
        "" => Os::Linux,
        name => Os::from(name),
    };
    let variant = text("variant")?;
    let (architecture, variant) = match text("architecture")?.as_str() {
        "x86_64" | "x86-64" => (Arch::Amd64, variant),
        "i386" => (Arch::i386, String::new()),
        "aarch64" => (Arch::ARM64, variant),
        "armhf" => (Arch::ARM, "v7".to_owned()),
        "armel" => (Arch::ARM, "v6".to_owned()),
        name => (Arch::from(name), variant),
    };
    let mut platform = Platform::default();
    platform
        .set_os(os)
        .set_architecture(architecture)
        .set_variant(Some(variant));
    Ok(Some(platform))
}

/// Returns the manifests that the host can run, best match first.
pub(crate) fn suitable<'a>(manifests: &'a [Descriptor], host: &Platform) -> Vec<&'a Descriptor> {
    let mut ranked: Vec<(u8, &Descriptor)> = manifests
        .iter()
        .filter_map(|manifest| Some((rank(manifest.platform.as_ref(), host)?, manifest)))
        .collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, manifest)| manifest).collect()
}

/// Ranks a platform for the host, lowest best. Returns `None` if the host cannot run it.
fn rank(platform: Option<&Platform>, host: &Platform) -> Option<u8> {
    // An index that names no platform has only one image.
    let Some(platform) = platform else {
        return Some(u8::MAX);
    };
    if platform.os() != host.os() {
        return None;
    }
    let (supported, offered) = (variant(host), variant(platform));
    if platform.architecture() == host.architecture() {
        return supported.checked_sub(offered);
    }
    match (host.architecture(), platform.architecture()) {
        (Arch::Amd64, Arch::i386) => Some(100),
        (Arch::ARM64, Arch::ARM) => Some(100 + 8_u8.saturating_sub(offered)),
        _ => None,
    }
}

/// The variant's number (7 for `arm/v7`), or the architecture's default.
fn variant(platform: &Platform) -> u8 {
    let given = platform.variant().as_deref().unwrap_or_default();
    given
        .trim_start_matches('v')
        .parse()
        .unwrap_or(match platform.architecture() {
            Arch::ARM => 7,
            Arch::ARM64 => 8,
            _ => 1,
        })
}

/// The platform of this machine. `Platform::default` alone has no variant and does not map `x86` to `386`.
pub(crate) fn host_platform() -> Platform {
    let (architecture, variant) = match std::env::consts::ARCH {
        "x86" => (Arch::i386, None),
        "aarch64" => (Arch::ARM64, Some("v8")),
        "arm" => (Arch::ARM, Some("v7")),
        _ => (Arch::default(), None),
    };
    let mut platform = Platform::default();
    platform
        .set_os(Os::Linux)
        .set_architecture(architecture)
        .set_variant(variant.map(str::to_owned));
    platform
}

/// The parts of an image config that are needed to run the image.
#[derive(Debug)]
pub(crate) struct ImageConfig {
    config: Config,
    diff_ids: Vec<Digest>,
}

impl ImageConfig {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, Error> {
        Self::decode(bytes)
            .map_err(|error| Error::Unusable(format!("failed to read image config: {error}")))
    }

    fn decode(bytes: &[u8]) -> Result<Self, gocompat::json::Error> {
        let document = gocompat::json::Document::parse(bytes)?;
        let image = document.root().object()?;
        let fields = image.field("config").object()?;
        let volumes = fields.field("Volumes");
        let config = Config {
            user: fields.field("User").string()?,
            env: fields.field("Env").list(Value::string)?,
            entrypoint: fields.field("Entrypoint").list(Value::string)?,
            cmd: fields.field("Cmd").list(Value::string)?,
            working_dir: fields.field("WorkingDir").string()?,
            stop_signal: fields.field("StopSignal").string()?,
            volumes: volumes.entries()?.map(|(path, _)| path).collect(),
            labels: fields.field("Labels").string_map()?,
        };
        let rootfs = image.field("rootfs").object()?;
        let diff_ids = rootfs.field("diff_ids").list(digest)?;
        Ok(Self { config, diff_ids })
    }

    /// Returns the digests of the uncompressed layers, lowest first. Fails unless there are `expected` of them, the
    /// number of layers in the manifest.
    pub(crate) fn layers(&self, expected: usize) -> Result<Vec<Digest>, Error> {
        if self.diff_ids.len() != expected || expected == 0 {
            return Err(Error::Unusable(format!(
                "mismatched image rootfs and manifest layers: rootfs.diff_ids has {} entries for {expected} layers",
                self.diff_ids.len()
            )));
        }
        if expected > MAX_LAYERS {
            return Err(Error::Unusable(format!(
                "image has {expected} layers, and at most {MAX_LAYERS} are supported"
            )));
        }
        Ok(self.diff_ids.clone())
    }

    pub(crate) fn into_config(self) -> Config {
        self.config
    }
}
