use serde_json::json;

use super::*;
use crate::images::{Image, Layer};

fn reference<'a>(registry: &'a str, repository: &'a str, tag: &'a str) -> Reference<'a> {
    Reference {
        registry: Some(registry),
        repository,
        tag,
    }
}

#[test]
fn only_tagged_images_of_the_one_registry_are_copied() {
    let name = image_name(&reference(REGISTRY, "e2e-test-images/busybox", "1.37.0-2"));
    assert_eq!(
        name.unwrap(),
        "registry.k8s.io/e2e-test-images/busybox:1.37.0-2"
    );
    for refused in [
        reference("invalid.registry.k8s.io", "invalid/alpine", "3.1"),
        reference(REGISTRY, "../pause", "1"),
        reference(REGISTRY, "pause", "sha256:00"),
        reference(REGISTRY, "", "1"),
    ] {
        assert_eq!(image_name(&refused), None);
    }
}

#[test]
fn a_copied_image_is_loaded_and_verified() {
    let directory = tempfile::tempdir().unwrap();
    let layer = Layer::default().file("a", 0o644, "a").build().unwrap();
    let written = Image::new(&[&layer], json!({})).manifest();
    let path = |blob: &Blob| directory.path().join(&blob.digest["sha256:".len()..]);
    for blob in &written.blobs {
        fs::write(path(blob), &*blob.data).unwrap();
    }
    fs::write(
        directory.path().join("manifest.json"),
        &*written.document.data,
    )
    .unwrap();
    let digests = |manifest: &Manifest| -> Vec<String> {
        let all = manifest.blobs.iter().chain([&manifest.document]);
        all.map(|blob| blob.digest.clone()).collect()
    };
    assert_eq!(digests(&load(directory.path()).unwrap()), digests(&written));

    fs::write(path(&layer), "b").unwrap();
    let error = load(directory.path()).err().unwrap().to_string();
    assert!(error.contains("is corrupt"), "{error}");
}
