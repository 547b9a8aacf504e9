//! `pintle image`: the images of this machine's node.

use std::io::Write;
use std::path::PathBuf;

use anyhow::Context;
use clap::Subcommand;
use kubelet::cri::Cri;
use proto::archives::ImportRequest;
use proto::archives::archives_client::ArchivesClient;
use proto::cri::{ImageSpec, ListImagesRequest, PullImageRequest, RemoveImageRequest};
use tonic::transport::Endpoint;

use crate::up::holder::Holder;
use crate::up::identity::NodeId;

/// Which node, and what to do.
#[derive(clap::Args)]
pub(crate) struct Image {
    /// Where `pintle up` keeps everything
    #[arg(long, global = true, default_value = "pintle-data")]
    data_dir: PathBuf,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Take in images of archives (OCI layouts, or what `docker save` writes)
    Import {
        /// What to call the one image in the archive; makes an image of a root file system, too
        #[arg(long)]
        name: Option<String>,
        /// The archives
        #[arg(required = true)]
        files: Vec<PathBuf>,
    },
    /// List images
    Ls,
    /// Pull an image from its registry
    Pull {
        /// Such as `nginx:1.29`
        reference: String,
    },
    /// Remove images
    Rm {
        /// References or ids
        #[arg(required = true)]
        references: Vec<String>,
    },
}

impl Image {
    /// Does it, and tells on `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .context("start the runtime")?;
        runtime.block_on(self.ask(out))
    }

    async fn ask(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = std::fs::canonicalize(&self.data_dir)
            .with_context(|| format!("find {}", self.data_dir.display()))?;
        let no_node = || {
            let dir = self.data_dir.display();
            format!("no node runs here: start one by `pintle up --data-dir {dir}`")
        };
        let id = NodeId::find(&data_dir)?.with_context(no_node)?;
        let endpoint = match Holder::find(&data_dir)? {
            Some(Holder::Other(endpoint)) => endpoint,
            _ => format!("unix://{}", id.socket().display()),
        };
        let channel = Endpoint::from_shared(endpoint.clone())?.connect().await;
        let channel = channel.with_context(no_node)?;
        let mut images = Cri::new(&endpoint)?.images();
        match &self.action {
            Action::Import { name, files } => {
                if name.is_some() && files.len() > 1 {
                    anyhow::bail!("--name is for one archive");
                }

                let mut archives = ArchivesClient::new(channel);
                for file in files {
                    let path = std::fs::canonicalize(file)
                        .with_context(|| format!("find {}", file.display()))?;
                    let path = path.display().to_string();
                    let name = name.clone().unwrap_or_default();
                    let answer = archives.import(ImportRequest { path, name }).await;
                    for reference in answer.map_err(told)?.into_inner().references {
                        writeln!(out, "{reference}")?;
                    }
                }
            }
            Action::Ls => {
                let answer = images.list_images(ListImagesRequest::default()).await;
                let found = answer.map_err(told)?.into_inner().images;
                for image in found {
                    let names = if image.repo_tags.is_empty() {
                        image.repo_digests
                    } else {
                        image.repo_tags
                    };
                    for name in names {
                        let id = image.id.get(7..19).unwrap_or(&image.id);
                        writeln!(out, "{id}  {:>8} KiB  {name}", image.size / 1024)?;
                    }
                }
            }
            Action::Pull { reference } => {
                let request = PullImageRequest {
                    image: Some(spec(reference)),
                    ..PullImageRequest::default()
                };
                let answer = images.pull_image(request).await.map_err(told)?;
                writeln!(out, "{}", answer.into_inner().image_ref)?;
            }
            Action::Rm { references } => {
                for reference in references {
                    let image = Some(spec(reference));
                    images
                        .remove_image(RemoveImageRequest { image })
                        .await
                        .map_err(told)?;
                }
            }
        }
        Ok(())
    }
}

fn spec(reference: &str) -> ImageSpec {
    ImageSpec {
        image: reference.to_owned(),
        ..ImageSpec::default()
    }
}

/// What the runtime says, without the wrapping of the call.
fn told(status: tonic::Status) -> anyhow::Error {
    if status.code() == tonic::Code::Unimplemented {
        return anyhow::anyhow!(
            "this container runtime takes archives by a tool of its own, as containerd does: \
             `ctr --namespace k8s.io images import <file>`"
        );
    }
    anyhow::anyhow!("{}", status.message())
}
