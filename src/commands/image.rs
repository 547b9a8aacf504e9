//! `pintle image`: lists, imports, pulls, builds and removes container images on this machine's node, through the CRI socket.

mod own;
mod pull;

use std::io::{IsTerminal as _, Write};
use std::path::{Path, PathBuf};

use clap::Subcommand;
use proto::cri::ListImagesRequest;

use crate::clients::image_import::{import_archive, runtime_error};
use crate::clients::image_source::Archive;
use crate::running::node_images::NodeImages;

/// The flags and subcommand of `pintle image`.
#[derive(clap::Args)]
pub(crate) struct Image {
    /// Data directory of the running `pintle up` or `pintle join`
    #[arg(long, global = true, default_value = "pintle-data")]
    data_dir: PathBuf,
    /// CRI socket to use instead of that node's, such as `unix:///run/pintle/runtime.sock` of `pintle runtime`
    #[arg(long, global = true, value_name = "URL")]
    container_runtime_endpoint: Option<String>,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Import images from archives (OCI layouts or `docker save` output), Docker or Podman; they are never garbage collected
    Import {
        /// Name for the single image in the archive; with it, a root file system tarball can be imported too
        #[arg(long)]
        name: Option<String>,
        /// Archive files, `-` for standard input, or names of images in Docker or Podman
        #[arg(required = true, value_name = "SOURCE")]
        files: Vec<PathBuf>,
    },
    /// List images
    #[command(alias = "list")]
    Ls,
    /// Pull an image from its registry, with the credentials of `docker login`
    Pull {
        /// Image reference, such as `nginx:1.29`
        reference: String,
    },
    /// Remove images
    Rm {
        /// Image references or IDs
        #[arg(required = true)]
        references: Vec<String>,
    },
    /// Make an image of this binary that runs every role, and import it or write it to a file
    #[command(name = "self", hide = true)]
    Own(own::Own),
}

impl Image {
    /// Runs the subcommand and prints its result to `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        crate::operations::admin::block_on(self.execute(out))
    }

    async fn connect(&self) -> anyhow::Result<NodeImages> {
        match &self.container_runtime_endpoint {
            Some(endpoint) => NodeImages::at(endpoint).await,
            None => NodeImages::of_node(&self.data_dir).await,
        }
    }

    async fn execute(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        if let Action::Own(own) = &self.action {
            return own.run(self, out).await;
        }
        let node = self.connect().await?;
        match &self.action {
            Action::Import { name, files } => {
                if name.is_some() && files.len() > 1 {
                    anyhow::bail!("--name can only be used with a single archive");
                }

                for file in files {
                    let archive = Archive::open(file, &node.temp_dir)?;
                    import(
                        &node,
                        archive.path(),
                        name.as_deref().unwrap_or_default(),
                        out,
                    )
                    .await?;
                    if let Some(lost) = archive.lost_name().filter(|_| name.is_none()) {
                        import(&node, archive.path(), &lost, out).await?;
                    }
                }
            }
            Action::Own(_) => {}
            Action::Ls => {
                let response = node
                    .cri
                    .images()
                    .list_images(ListImagesRequest::default())
                    .await;
                let found = response.map_err(runtime_error)?.into_inner().images;
                for image in found {
                    let mut names = if image.repo_tags.is_empty() {
                        image.repo_digests
                    } else {
                        image.repo_tags
                    };
                    // Only `rm` removes it, which needs its ID.
                    if names.is_empty() && image.pinned {
                        names.push("<none>".to_owned());
                    }
                    for name in names {
                        let id = image.id.get(7..19).unwrap_or(&image.id);
                        writeln!(
                            out,
                            "{id}  {:>8} KiB  {}",
                            image.size / 1024,
                            telemetry::text::escaped(&name)
                        )?;
                    }
                }
            }
            Action::Pull { reference } => {
                let id = pull::pull(&node.cri, reference)
                    .await
                    .map_err(runtime_error)?;
                writeln!(out, "{id}")?;
            }
            Action::Rm { references } => {
                for reference in references {
                    if !node.remove(reference).await? {
                        // A failed write to stderr cannot be reported anywhere.
                        let _ = writeln!(
                            std::io::stderr(),
                            "pintle image: no such image: {reference}; see `pintle image ls`"
                        );
                    }
                }
            }
        }
        Ok(())
    }
}

/// Imports an archive and prints the names of its images.
async fn import(
    node: &NodeImages,
    file: &Path,
    name: &str,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let references = import_archive(&node.channel, file, name).await?;
    for reference in &references {
        writeln!(out, "{reference}")?;
    }
    if references.iter().any(|it| it.ends_with(":latest")) && std::io::stderr().is_terminal() {
        // A failed write to stderr cannot be reported anywhere.
        let _ = writeln!(
            std::io::stderr(),
            "Pods pull the tag `latest` from a registry unless they set `imagePullPolicy: IfNotPresent`."
        );
    }
    Ok(())
}
