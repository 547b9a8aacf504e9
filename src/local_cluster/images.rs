//! `pintle cluster load`. The cluster keeps each archive until a later one replaces all of its images, and a node
//! imports those that it has missed when it starts.

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use futures::future::join_all;
use runtime::image::local_host::is_bare;

use super::mounts::IMAGES_DIR;
use super::state::{Archive, Cluster, Name, Node, StateDir};
use super::{copy, machine, note};
use crate::clients::image_source;

const LATEST_HINT: &str = "If its registry has this name too, pods use that image unless they set `imagePullPolicy: IfNotPresent`.";

#[derive(clap::Args)]
pub(crate) struct Load {
    /// Name of the cluster
    #[arg(value_name = "NAME", value_parser = parse_cluster)]
    cluster: Name,
    /// Archive files, `-` for standard input, or names of images in Docker or Podman
    #[arg(required = true, value_name = "SOURCE")]
    sources: Vec<PathBuf>,
    /// Name for the single image in the archive; with it, a root file system tarball can be loaded too
    #[arg(long, value_name = "IMAGE")]
    name: Option<String>,
}

impl Load {
    pub(crate) async fn run(&self, all: &StateDir, out: &mut dyn Write) -> anyhow::Result<()> {
        ensure!(
            self.name.is_none() || self.sources.len() == 1,
            "--name can only be used with a single archive"
        );
        let mut cluster = all.lock(&self.cluster)?;
        cluster.check_running()?;
        ensure!(
            cluster
                .spec
                .nodes
                .iter()
                .any(|it| machine::is_ready(&cluster, it)),
            "no node is ready: run `pintle cluster start {}`",
            self.cluster
        );
        for source in &self.sources {
            add(&mut cluster, source, self.name.clone()).await?;
            let distributed = distribute(&mut cluster).await;
            distributed.with_context(|| format!("failed to load {}", source.display()))?;
            for reference in cluster
                .spec
                .images
                .last()
                .iter()
                .flat_map(|it| &it.references)
            {
                writeln!(out, "{reference}")?;
                if reference.ends_with(":latest") && !is_bare(reference) {
                    note(LATEST_HINT);
                }
            }
        }
        Ok(())
    }
}

/// Copies an archive into the cluster's directory. It is recorded by [`distribute`], once a node has accepted it.
pub(crate) async fn add(
    cluster: &mut Cluster,
    source: &Path,
    name: Option<String>,
) -> anyhow::Result<()> {
    let (directory, spec) = (cluster.home.images_dir(), &mut cluster.spec);
    osutil::fs::create_private_dir(&directory)?;
    let numbers = spec.images.iter().map(|it| it.number);
    let numbers = numbers.chain(spec.nodes.iter().map(|it| it.imported));
    let number = numbers.max().unwrap_or(0) + 1;
    let path = directory.join(number.to_string());
    // An interrupted load may have left one.
    sys::fs::remove_tree(&path)?;
    let archive = image_source::Archive::open(source, &directory)?;
    let lost_name = archive.lost_name().filter(|_| name.is_none());
    match archive {
        image_source::Archive::Given(given) => copy::tree(&given, &path).await?,
        image_source::Archive::Copied(file) | image_source::Archive::Saved(file, _) => {
            drop(file.persist(&path)?)
        }
    }
    osutil::fs::sync(&path)?;
    spec.images.push(Archive {
        number,
        name,
        references: Vec::new(),
    });
    // A record gives an archive its own names or one other, so both take two.
    if lost_name.is_some() {
        let number = number + 1;
        let link = directory.join(number.to_string());
        sys::fs::remove_tree(&link)?;
        std::fs::hard_link(&path, link)?;
        osutil::fs::sync(&directory)?;
        spec.images.push(Archive {
            number,
            name: lost_name,
            references: Vec::new(),
        });
    }
    Ok(())
}

/// Has all ready nodes import the archives that they lack.
pub(crate) async fn distribute(cluster: &mut Cluster) -> anyhow::Result<()> {
    for archive in cluster.spec.images.clone() {
        let lacks = |it: &&Node| it.imported < archive.number && machine::is_ready(cluster, it);
        let nodes: Vec<Node> = cluster.spec.nodes.iter().filter(lacks).cloned().collect();
        if nodes.is_empty() {
            continue;
        }
        let results = join_all(nodes.iter().map(|it| import(cluster, it, &archive))).await;
        let mut failure = Ok(());
        for (node, result) in nodes.iter().zip(results) {
            match result {
                Ok(references) => record(cluster, node, archive.number, references),
                Err(error) => failure = Err(error.context(node.name.clone())),
            }
        }
        prune(cluster, archive.number)?;
        failure?;
    }
    Ok(())
}

async fn import(cluster: &Cluster, node: &Node, archive: &Archive) -> anyhow::Result<Vec<String>> {
    let path = format!("{IMAGES_DIR}/{}", archive.number);
    let name = archive.name.as_ref().map(|it| format!("--name={it}"));
    let arguments = ["image", "import", &path]
        .into_iter()
        .chain(name.as_deref());
    let printed = machine::pintle(cluster, node, &Vec::from_iter(arguments)).await?;
    Ok(printed.lines().map(str::to_owned).collect())
}

fn record(cluster: &mut Cluster, node: &Node, number: u64, references: Vec<String>) {
    let spec = &mut cluster.spec;
    if let Some(node) = spec.nodes.iter_mut().find(|it| it.name == node.name) {
        node.imported = number;
    }
    if let Some(archive) = spec.images.iter_mut().find(|it| it.number == number) {
        archive.references = references;
    }
}

/// Saves the spec. Of the archives up to `number`, it drops those that no node has accepted, or that are superseded.
fn prune(cluster: &mut Cluster, number: u64) -> anyhow::Result<()> {
    let all = cluster.spec.images.clone();
    let is_needed = |archive: &Archive| {
        let later = all.iter().filter(|it| it.number > archive.number);
        let is_replaced = |name| later.clone().any(|it| it.references.contains(name));
        archive.number > number || !archive.references.iter().all(is_replaced)
    };
    cluster.spec.images.retain(is_needed);
    cluster.save()?;
    for archive in all.iter().filter(|it| !is_needed(it)) {
        sys::fs::remove_tree(&cluster.home.images_dir().join(archive.number.to_string()))?;
    }
    Ok(())
}

fn parse_cluster(text: &str) -> Result<Name, &'static str> {
    text.parse()
        .map_err(|_| "the cluster's name goes first, as in `pintle cluster load dev my-app:1`")
}
