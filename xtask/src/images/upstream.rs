//! The real images of Kubernetes' test suites. skopeo copies each from this machine's network when it is first pulled,
//! so the nodes still need no route out of their namespaces.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{Blob, Manifest, Reference};
use crate::run_quietly;

/// Files that are needed, and the Debian package each comes from.
pub(crate) const PACKAGES: [(&str, &str); 1] = [("/usr/bin/skopeo", "skopeo")];

/// The only registry that is contacted. Tests name others to see a pull fail.
const REGISTRY: &str = "registry.k8s.io";

/// A cache of real images, which later runs reuse.
pub(crate) struct Upstream {
    cache: PathBuf,
    /// A lock for each image, so that two nodes do not copy it at the same time.
    locks: Mutex<HashMap<String, Arc<Mutex<()>>>>,
}

impl Upstream {
    /// Keeps the images in the directory `cache`.
    pub(crate) fn new(cache: PathBuf) -> Self {
        let locks = Mutex::default();
        Self { cache, locks }
    }

    /// The image's manifest for this machine's platform.
    pub(crate) fn resolve(&self, reference: &Reference<'_>) -> anyhow::Result<Option<Manifest>> {
        let Some(name) = image_name(reference) else {
            return Ok(None);
        };
        let mut locks = self.locks.lock().expect("no holder of the lock panics");
        let lock = Arc::clone(locks.entry(name.clone()).or_default());
        drop(locks);
        let _copying = lock.lock().expect("no holder of the lock panics");
        let file_name = name.replace(['/', ':'], "+");
        let directory = self.cache.join(&file_name);
        if !directory.exists() {
            let partial = self.cache.join(format!("partial+{file_name}"));
            fs::create_dir_all(&self.cache)?;
            run_quietly(&mut copy_command(&name, &partial))?;
            fs::rename(&partial, &directory)?;
        }
        load(&directory).map(Some)
    }
}

/// The full name of an image that may be copied.
fn image_name(reference: &Reference<'_>) -> Option<String> {
    let is_plain = |part: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        !part.is_empty() && !part.starts_with('.') && part.bytes().all(is_allowed)
    };
    let (repository, tag) = (reference.repository, reference.tag);
    let is_valid = repository.split('/').all(is_plain) && is_plain(tag);
    (is_valid && reference.registry == Some(REGISTRY))
        .then(|| format!("{REGISTRY}/{repository}:{tag}"))
}

fn copy_command(name: &str, directory: &Path) -> Command {
    let mut skopeo = Command::new("skopeo");
    skopeo.args(["copy", "--quiet", "--retry-times=3"]);
    skopeo.arg(format!("docker://{name}"));
    skopeo.arg(format!("dir:{}", directory.display()));
    skopeo
}

/// Reads skopeo's `dir:` layout: `manifest.json`, and each blob in a file named by its digest's hex digits.
fn load(directory: &Path) -> anyhow::Result<Manifest> {
    let read = |name: &str| {
        let path = directory.join(name);
        let data = fs::read(&path).with_context(|| format!("failed to read {}", path.display()));
        data.map(Blob::new)
    };
    let document = read("manifest.json")?;
    let parsed: Value = serde_json::from_slice(&document.data)?;
    let layers = parsed["layers"].as_array().into_iter().flatten();
    let mut blobs = Vec::new();
    for descriptor in layers.chain([&parsed["config"]]) {
        let digest = descriptor["digest"].as_str();
        let digest = digest.context("a descriptor has no digest")?;
        let blob = read(digest.trim_start_matches("sha256:"))?;
        let directory = directory.display();
        ensure!(
            blob.digest == digest,
            "{digest} is corrupt: remove {directory}"
        );
        blobs.push(blob);
    }
    Ok(Manifest { document, blobs })
}
