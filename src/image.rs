//! `pintle image`: lists, imports, pulls, builds and removes container images on this machine's node, through the CRI socket.

mod contents;
mod oci;
mod own;
mod pull;

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Subcommand;
use kubelet::cri::Cri;
use proto::archives::ImportRequest;
use proto::archives::archives_client::ArchivesClient;
use proto::cri::{ImageSpec, ListImagesRequest, RemoveImageRequest};
use tonic::transport::{Channel, Endpoint};

use crate::image_source::Archive;
use crate::up::container_runtime::ContainerRuntime;
use crate::up::identity::NodeId;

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
    #[command(name = "self")]
    Own(own::Own),
}

impl Image {
    /// Runs the subcommand and prints its result to `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .context("failed to start the async runtime")?;
        runtime.block_on(self.execute(out))
    }

    /// Connects to the runtime. Returns its endpoint too, and a directory whose files it can read.
    async fn connect(&self) -> anyhow::Result<(Channel, String, PathBuf)> {
        if let Some(endpoint) = &self.container_runtime_endpoint {
            let endpoint = format!("unix://{}", endpoint.trim_start_matches("unix://"));
            let channel = Endpoint::from_shared(endpoint.clone())?.connect().await;
            let channel = channel
                .ok()
                .with_context(|| format!("no container runtime listens at {endpoint}"))?;
            return Ok((channel, endpoint, std::env::temp_dir()));
        }
        let data_dir = std::fs::canonicalize(&self.data_dir)
            .with_context(|| format!("failed to find {}", self.data_dir.display()))?;
        let no_node = || {
            let dir = self.data_dir.display();
            format!("no node is running: start one with `pintle up --data-dir {dir}`")
        };
        let id = NodeId::find(&data_dir)?.with_context(no_node)?;
        let endpoint = match ContainerRuntime::find(&data_dir)? {
            Some(ContainerRuntime::Other(endpoint)) => endpoint,
            _ => format!("unix://{}", id.socket().display()),
        };
        let channel = Endpoint::from_shared(endpoint.clone())?.connect().await;
        Ok((channel.with_context(no_node)?, endpoint, data_dir))
    }

    async fn execute(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        if let Action::Own(own) = &self.action {
            return own.run(self, out).await;
        }
        let (channel, endpoint, dir) = self.connect().await?;
        let cri = Cri::new(&endpoint)?;
        let mut images = cri.images();
        match &self.action {
            Action::Import { name, files } => {
                if name.is_some() && files.len() > 1 {
                    anyhow::bail!("--name can only be used with a single archive");
                }

                for file in files {
                    let archive = Archive::open(file, &dir)?;
                    let name = name.as_deref().unwrap_or_default();
                    import(&channel, archive.path(), name, out).await?;
                }
            }
            Action::Own(_) => {}
            Action::Ls => {
                let response = images.list_images(ListImagesRequest::default()).await;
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
                        writeln!(out, "{id}  {:>8} KiB  {name}", image.size / 1024)?;
                    }
                }
            }
            Action::Pull { reference } => {
                let id = pull::pull(&cri, reference).await.map_err(runtime_error)?;
                writeln!(out, "{id}")?;
            }
            Action::Rm { references } => {
                for reference in references {
                    let image = Some(spec(reference));
                    images
                        .remove_image(RemoveImageRequest { image })
                        .await
                        .map_err(runtime_error)?;
                }
            }
        }
        Ok(())
    }
}

/// Imports an archive and prints the names of its images.
async fn import(
    channel: &Channel,
    file: &Path,
    name: &str,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    for reference in import_archive(channel, file, name).await? {
        writeln!(out, "{reference}")?;
    }
    Ok(())
}

/// Imports an archive and returns the names of its images.
pub(crate) async fn import_archive(
    channel: &Channel,
    file: &Path,
    name: &str,
) -> anyhow::Result<Vec<String>> {
    let path = std::fs::canonicalize(file)
        .with_context(|| format!("failed to find {}", file.display()))?;
    let (path, name) = (path.display().to_string(), name.to_owned());
    let mut archives = ArchivesClient::new(channel.clone());
    let response = archives.import(ImportRequest { path, name }).await;
    Ok(response.map_err(runtime_error)?.into_inner().references)
}

fn spec(reference: &str) -> ImageSpec {
    ImageSpec {
        image: reference.to_owned(),
        ..ImageSpec::default()
    }
}

/// Converts a gRPC status to an error that shows only the runtime's message.
fn runtime_error(status: tonic::Status) -> anyhow::Error {
    if status.code() == tonic::Code::Unimplemented {
        return anyhow::anyhow!(
            "this container runtime does not support importing archives: use its own tool, for containerd \
             `ctr --namespace k8s.io images import <file>`"
        );
    }
    anyhow::anyhow!("{}", status.message())
}
