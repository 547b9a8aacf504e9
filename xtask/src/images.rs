//! Container images for upstream's test suites, and a registry that serves them.
//!
//! The suites name images on public registries. Without the internet they get [`stand_ins`], which are made of this
//! machine's programs; with it, [`upstream`] copies the real ones.

pub(crate) mod applications;
mod layer;
mod registry;
pub(crate) mod stand_ins;
pub(crate) mod upstream;

use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

pub(crate) use layer::Layer;
pub(crate) use registry::{Reference, Registry};

const MANIFEST_TYPE: &str = "application/vnd.oci.image.manifest.v1+json";
const CONFIG_TYPE: &str = "application/vnd.oci.image.config.v1+json";
const LAYER_TYPE: &str = "application/vnd.oci.image.layer.v1.tar";
const PATH: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Content with its digest. Clones share the content.
#[derive(Clone)]
pub(crate) struct Blob {
    digest: String,
    data: Arc<Vec<u8>>,
}

/// An image for this machine's architecture.
#[derive(Clone)]
pub(crate) struct Image {
    layers: Vec<Blob>,
    /// The `config` object of the OCI image configuration: `Cmd`, `User` and so on.
    pub(crate) config: Value,
}

/// A manifest, and the blobs that it refers to.
pub(crate) struct Manifest {
    document: Blob,
    blobs: Vec<Blob>,
}

impl Blob {
    fn new(data: Vec<u8>) -> Self {
        Self {
            digest: format!("sha256:{:x}", Sha256::digest(&data)),
            data: Arc::new(data),
        }
    }

    pub(crate) fn write(&self, path: &Path) -> anyhow::Result<()> {
        std::fs::write(path, self.data.as_slice())
            .with_context(|| format!("failed to write {}", path.display()))
    }

    fn descriptor(&self, media_type: &str) -> Value {
        json!({"mediaType": media_type, "digest": self.digest, "size": self.data.len()})
    }
}

impl Image {
    /// An image of `layers`, the lowest first. Unless the object `config` has an `Env`, it gets the usual `PATH`.
    pub(crate) fn new(layers: &[&Blob], mut config: Value) -> Self {
        if config["Env"].is_null() {
            config["Env"] = json!([PATH]);
        }
        let layers = layers.iter().copied().cloned().collect();
        Self { layers, config }
    }

    pub(crate) fn layer_digests(&self) -> impl Iterator<Item = &str> {
        self.layers.iter().map(|layer| layer.digest.as_str())
    }

    /// The OCI manifest. Equal images have equal digests.
    pub(crate) fn manifest(&self) -> Manifest {
        let architecture = gocompat::runtime::arch();
        // Layers are not compressed, so their digests are also their diff IDs.
        let diff_ids: Vec<&String> = self.layers.iter().map(|layer| &layer.digest).collect();
        let config = json!({
            "architecture": architecture,
            "os": "linux",
            "config": self.config,
            "rootfs": {"type": "layers", "diff_ids": diff_ids},
        });
        let config = Blob::new(config.to_string().into_bytes());
        let layers = self.layers.iter().map(|layer| layer.descriptor(LAYER_TYPE));
        let document = json!({
            "schemaVersion": 2,
            "mediaType": MANIFEST_TYPE,
            "config": config.descriptor(CONFIG_TYPE),
            "layers": layers.collect::<Value>(),
        });
        Manifest {
            document: Blob::new(document.to_string().into_bytes()),
            blobs: self.layers.iter().cloned().chain([config]).collect(),
        }
    }

    /// The image as `docker save` writes it, with this name.
    pub(crate) fn archive(&self, name: &str) -> anyhow::Result<Blob> {
        let blobs = self.manifest().blobs;
        let mut layers: Vec<String> = blobs.iter().map(|it| it.digest.replace(':', "/")).collect();
        let files = layers.iter().zip(&blobs);
        let files = files.fold(Layer::default(), |files, (path, blob)| {
            files.file(path, 0o644, blob.data.as_slice())
        });
        let config = layers.pop();
        let manifest = json!([{"Config": config, "RepoTags": [name], "Layers": layers}]);
        files
            .file("manifest.json", 0o644, manifest.to_string())
            .build()
    }
}
