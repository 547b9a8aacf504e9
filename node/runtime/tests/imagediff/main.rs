//! Generated images and registries, pulled and run through CRI by this runtime and by containerd. Both must fail, or
//! give the same process and files. Needs root.
//!
//! `PINTLE_IMAGE_SEEDS` is the number of variants, and `PINTLE_IMAGE_SEED` the first one.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on ends")]

mod builders;
mod certificates;
mod image;
mod layer;
mod registry;
mod runtimes;
mod variant;

use std::fs;

use image::Image;
use registry::Registries;
use runtimes::Runtimes;
use variant::Variant;

#[tokio::test]
async fn images_run_as_with_containerd() {
    builders::install();
    if !harness::netns::isolate().unwrap() {
        return;
    }
    // buildah has a cache in /var/lib.
    harness::netns::private_node_paths().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    // Both runtimes sync each image to disk.
    let flags = rustix::mount::MountFlags::empty();
    rustix::mount::mount("tmpfs", directory, "tmpfs", flags, c"mode=700").unwrap();
    harness::image::write(directory, "base").unwrap();
    let base = fs::read(directory.join("layer.tar")).unwrap();
    let registries = Registries::start(directory).await;
    let mut runtimes = Runtimes::start(directory).await;

    let number = |name, default| std::env::var(name).map_or(default, |it| it.parse().unwrap());
    let first: usize = number("PINTLE_IMAGE_SEED", 0);
    let mut differences = Vec::new();
    for seed in first..first + number("PINTLE_IMAGE_SEEDS", 300) {
        let variant = Variant::new(seed);
        let image = match variant.builder() {
            Some(choice) => builders::build(choice, seed, directory),
            None => Image::new(&variant, &base),
        };
        let (name, auth) = registries.publish(&variant, image);
        let as_kubelet = variant.is_run_by_kubelet();
        let (real, ours) = tokio::join!(
            runtimes.real.run(&name, &auth, as_kubelet),
            runtimes.ours.run(&name, &auth, as_kubelet)
        );
        let is_expected = match (&real, &ours) {
            (Ok(real), Ok(ours)) if (real != ours) != variant.has_any(variant::OTHER_OUTPUT) => {
                false
            }
            (_, Err(ours)) if !ours.contains(variant.error().unwrap_or_default()) => false,
            _ => (real.is_ok(), ours.is_ok()) == variant.runs_with(),
        };
        if !is_expected {
            eprintln!("{variant}\ncontainerd: {real:?}\npintle: {ours:?}");
            differences.push(seed);
        }
    }
    runtimes.end().await;
    rustix::mount::unmount(directory, rustix::mount::UnmountFlags::DETACH).unwrap();
    assert!(differences.is_empty(), "seeds that differ: {differences:?}");
}
