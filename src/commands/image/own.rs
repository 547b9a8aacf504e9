//! `pintle image self`: an image of the running binary, under names such as those of kubeadm's static pods.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};

use super::Image;
use crate::clients::image_import::import_archive;
use crate::running::own_image::{VERSIONED_NAME, write};
use crate::running::roles;

/// The flags of `pintle image self`.
#[derive(clap::Args)]
pub(super) struct Own {
    /// Name of the image; can be repeated [default: localhost/pintle:VERSION]
    #[arg(short, long, value_name = "NAME")]
    tag: Vec<String>,
    /// Add the names that the kubeadm on PATH uses for etcd, the control plane and kube-proxy: with this kubeadm
    /// config file, or for kubeadm's own version
    #[arg(long, value_name = "CONFIG")]
    kubeadm: Option<Option<PathBuf>>,
    /// Write an OCI archive to this file, for another runtime or machine, instead of importing the image
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

impl Own {
    /// Builds the image and prints its names.
    pub(super) async fn run(&self, image: &Image, out: &mut dyn Write) -> anyhow::Result<()> {
        let names = self.names()?;
        self.store(image, &names).await?;
        Ok(writeln!(out, "{}", names.join("\n"))?)
    }

    /// Imports the image, or writes it to `--output`.
    async fn store(&self, image: &Image, names: &[String]) -> anyhow::Result<()> {
        let Some(output) = &self.output else {
            let connected = image.connect().await;
            let node =
                connected.context("failed to reach a runtime (--output writes a file instead)")?;
            let archive = write(&node.temp_dir, names, &[])?;
            return import_archive(&node.channel, archive.path(), "")
                .await
                .map(drop);
        };
        // Renaming over a device such as /dev/stdout would replace it.
        let is_file = std::fs::symlink_metadata(output)
            .ok()
            .is_none_or(|it| it.is_file());
        ensure!(
            is_file,
            "--output {} is not a regular file",
            output.display()
        );
        let written = write(osutil::fs::parent(output), names, &[])?.persist(output);
        written
            .map(drop)
            .with_context(|| format!("failed to write {}", output.display()))
    }

    /// The fully qualified names, without duplicates.
    fn names(&self) -> anyhow::Result<Vec<String>> {
        let mut given = self.tag.clone();
        match &self.kubeadm {
            Some(config) => given.extend(kubeadm_names(config.as_deref())?),
            None if given.is_empty() => given.push(VERSIONED_NAME.to_owned()),
            None => {}
        }
        let mut names = Vec::new();
        for name in given {
            ensure!(
                !name.contains('@'),
                "the image name {name} has a digest: use a tag"
            );
            let name = runtime::image::qualified_name(&name)?;
            if !names.contains(&name) {
                names.push(name);
            }
        }
        Ok(names)
    }
}

/// The images of kubeadm that a role can replace. Only kubeadm knows which etcd tag belongs to a Kubernetes version.
fn kubeadm_names(config: Option<&Path>) -> anyhow::Result<Vec<String>> {
    let selector = match config {
        Some(path) => format!("--config={}", path.display()),
        // Without a version, kubeadm would look up the latest one on the internet.
        None => format!(
            "--kubernetes-version={}",
            kubeadm(&["version", "--output=short"])?.trim()
        ),
    };
    let listed = kubeadm(&["config", "images", "list", &selector])?;
    let is_role = |name: &&str| {
        let program = name.rsplit('/').next().and_then(|it| it.split(':').next());
        roles::ALL.iter().any(|role| Some(role.name()) == program)
    };
    let names: Vec<String> = listed.lines().filter(is_role).map(str::to_owned).collect();
    ensure!(
        !names.is_empty(),
        "`kubeadm config images list` names no control plane image"
    );
    Ok(names)
}

fn kubeadm(arguments: &[&str]) -> anyhow::Result<String> {
    let output = Command::new("kubeadm").args(arguments).output();
    let output =
        output.context("failed to run kubeadm: put it on PATH, or name the images with --tag")?;
    let cause = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "`kubeadm {}` failed: {}",
        arguments.join(" "),
        cause.trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
