//! Image layers: unpacked, and fitted onto each other. Nothing but a layer's own directory may change.
//!
//! The first byte of an input selects the compression, and [`tarball`] expands the rest to the layers of one image.

mod jail;
mod tarball;

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use crate::Target;
use crate::archive::gzip;
use crate::included::runtime::image::digest::Digest;
use crate::included::runtime::image::layer::{self, Layer, StagedLayer};

const LAYERS: &str = "/scratch/layers";
/// The seeds' links and paths lead here.
const BESIDE: &str = "/scratch/beside";
const MAX_LAYERS: usize = 3;

/// Confines this process, and only then returns the target.
pub(crate) fn confined() -> Target {
    jail::enter().expect("the layer target runs as root, as process 1 of a PID namespace");
    let created = fs::create_dir(LAYERS)
        .and_then(|()| fs::create_dir(BESIDE))
        .and_then(|()| fs::write(Path::new(BESIDE).join("file"), "text"));
    created.expect("the scratch directory is empty");
    Target { seeds, run }
}

fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for image in tarball::samples() {
        let lowest = tarball::expand(&image)
            .next()
            .expect("an image has a layer");
        unpack(&lowest, 0).expect("a seed's lowest layer is valid");
        seeds.push([&[3], &gzip(&lowest)[..]].concat());
        seeds.extend((0..3).map(|compression| [&[compression], &image[..]].concat()));
    }
    remove_layers();
    seeds
}

fn run(input: &[u8]) {
    let Some((&compression, image)) = input.split_first() else {
        return;
    };
    let tarballs = match compression % 4 {
        3 => vec![image.to_vec()],
        _ => tarball::expand(image).take(MAX_LAYERS).collect(),
    };
    let mut below = Vec::new();
    for tarball in tarballs {
        let before = state(&below);
        let layer = unpack(&tarball, compression).and_then(|layer| fit(layer, &below));
        assert_eq!(state(&below), before, "a layer changed something beside it");
        below.extend(layer.as_ref().map(Layer::path));
    }
    remove_layers();
}

fn unpack(tarball: &[u8], compression: u8) -> Option<Layer> {
    let blob = match compression % 4 {
        1 => gzip(tarball),
        2 => zstd::bulk::compress(tarball, 1).expect("compression in memory succeeds"),
        _ => tarball.to_vec(),
    };
    stage()
        .fill(&*blob, Some(&Digest::of(&blob)), &Digest::of(tarball))
        .ok()
}

fn fit(layer: Layer, below: &[PathBuf]) -> Option<Layer> {
    match layer.fits(below).ok()? {
        true => Some(layer),
        false => stage().fit(&layer, &layer.digest, below).ok(),
    }
}

fn stage() -> StagedLayer {
    StagedLayer::make(Path::new(LAYERS)).expect("the scratch directory has free space")
}

/// Removes all layers, and checks that nothing else is among them.
fn remove_layers() {
    for directory in children(Path::new(LAYERS)) {
        for path in children(&directory) {
            assert!(
                path.ends_with("fs") || path.ends_with("implied"),
                "a layer created {path:?}"
            );
        }
    }
    layer::clean(Path::new(LAYERS), |_| false).expect("every layer can be removed");
    assert_eq!(children(Path::new(LAYERS)), [] as [PathBuf; 0]);
}

/// The metadata of everything around the layers and in the lower ones. Any write also changes a file's ctime.
fn state(below: &[PathBuf]) -> Vec<(PathBuf, [i128; 7])> {
    let mut pending = [&[PathBuf::from(BESIDE)], below].concat();
    let mut state = Vec::new();
    let mut record = |path: &Path| {
        // A layer may have paths that are too long to look up.
        let it = fs::symlink_metadata(path).ok()?;
        let (mode, uid, gid) = (it.mode().into(), it.uid().into(), it.gid().into());
        let (links, size) = (it.nlink().into(), it.size().into());
        let (seconds, nanoseconds) = (it.ctime().into(), it.ctime_nsec().into());
        state.push((
            path.to_owned(),
            [mode, uid, gid, links, size, seconds, nanoseconds],
        ));
        Some(it.is_dir())
    };
    record(Path::new("/"));
    record(Path::new("/scratch"));
    while let Some(path) = pending.pop() {
        if record(&path) == Some(true) {
            pending.extend(children(&path));
        }
    }
    state
}

fn children(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory)
        .unwrap_or_else(|error| panic!("failed to list {directory:?}: {error}"));
    entries.flatten().map(|entry| entry.path()).collect()
}
