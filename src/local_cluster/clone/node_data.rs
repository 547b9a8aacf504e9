//! What a clone's node gets from the source's node of the same name: images, volumes, and the files that it has written.

use std::fs::{self, File};
use std::path::Path;

use crate::local_cluster::init::JOIN_KUBECONFIG;
use crate::local_cluster::mounts::{self, DATA_DIR, inherited};
use crate::local_cluster::state::{Cluster, Node};
use crate::local_cluster::{copy, node_links, note, space};
use crate::running::local_node::storage;
use crate::state::data_dir;

/// Copies a node that is stopped or frozen.
pub(super) async fn copy(
    source: &Cluster,
    cluster: &mut Cluster,
    node: &Node,
) -> anyhow::Result<()> {
    if let Some(link) = mounts::link_to_hidden_volumes(source, node) {
        anyhow::bail!(
            "failed to copy the volumes of {}: only that node can follow the symlink {}; move the files to its place",
            node.name,
            link.display()
        );
    }
    for path in ["pintle/runtime/images", "pintle/kubelet/image-access"] {
        node_links::on_host(source, node, path)?;
    }
    let from = source.home.data_dir(node);
    let to = cluster.home.data_dir(node);
    data_dir::create(&to)?;
    let images = Path::new("runtime/images");
    if from.join(images).exists() {
        copy::links(&from.join(images), &to.join(images)).await?;
        // The only files there that are used in place.
        for name in ["lock", "reserve"] {
            sys::fs::remove_tree(&to.join(images).join(name))?;
        }
        // Without these records, private images would be for all pods.
        let access = Path::new("kubelet/image-access");
        if from.join(access).exists() {
            copy::tree(&from.join(access), &to.join(access)).await?;
        }
    } else if from.join(storage::IMAGE).exists() {
        note(&format!(
            "{} keeps its images in a disk image: only loaded ones are cloned.",
            node.name
        ));
        cluster.update(&node.name, |it| it.imported = 0)?;
    }
    flush(source, node);
    // A full disk would evict the source's pods, so its thresholds count.
    let has_room = |bytes: u64| space::can_grow(source, bytes);
    if from.join("volumes").exists() {
        copy::volumes(&from.join("volumes"), &to.join("volumes"), &has_room).await?;
    }
    copy_files(
        &source.home.node_dir(node),
        &cluster.home.node_dir(node),
        &has_room,
    )
    .await
}

/// Copies all that is outside the data directory, except for logs.
async fn copy_files(from: &Path, to: &Path, has_room: &impl Fn(u64) -> bool) -> anyhow::Result<()> {
    for name in mounts::WRITTEN {
        if from.join(name).exists() {
            copy::tree_within(&from.join(name), &to.join(name), has_room).await?;
        }
    }
    if from.join(node_links::OPT).exists() {
        let copy = inherited::add(to, Path::new("/opt"))?;
        copy::tree_within(&from.join(node_links::OPT), &copy, has_room).await?;
    }
    // A node that has never started has none.
    if !from.join("lib").exists() {
        return Ok(());
    }
    for entry in fs::read_dir(from.join("lib"))? {
        let entry = entry?;
        let name = entry.file_name();
        if name == "pintle" || name == JOIN_KUBECONFIG {
            continue;
        }
        let target = to.join("lib").join(name);
        if entry.file_type()?.is_symlink() {
            copy::entry(&entry.path(), &target).await?;
        } else {
            copy::tree_within(&entry.path(), &target, has_room).await?;
        }
    }
    Ok(())
}

/// Has the file systems that a running node keeps in disk images write out their caches, so that the images hold still.
fn flush(source: &Cluster, node: &Node) {
    let Some(init) = source.home.init(node) else {
        return;
    };
    let volumes = fs::read_dir(init.entry(&format!("root{DATA_DIR}/volumes")));
    let volumes = volumes.into_iter().flatten().flatten();
    let has_image = source
        .home
        .node_dir(node)
        .join(mounts::FILES_IMAGE)
        .exists();
    let root = has_image.then(|| init.entry("root"));
    for point in volumes.map(|it| it.path().join("mount")).chain(root) {
        if let Ok(mounted) = File::open(point) {
            // If it fails, the copy is as after a power cut.
            let _ = rustix::fs::syncfs(mounted);
        }
    }
}
