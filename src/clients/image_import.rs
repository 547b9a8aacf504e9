//! Imports image archives through a container runtime's socket.

use std::path::Path;

use anyhow::Context as _;
use proto::archives::ImportRequest;
use proto::archives::archives_client::ArchivesClient;
use tonic::transport::Channel;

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

/// Converts a gRPC status to an error that shows only the runtime's message.
pub(crate) fn runtime_error(status: tonic::Status) -> anyhow::Error {
    if status.code() == tonic::Code::Unimplemented {
        return anyhow::anyhow!(
            "this container runtime does not support importing archives: use its own tool, for containerd \
             `ctr --namespace k8s.io images import <file>`"
        );
    }
    anyhow::anyhow!("{}", status.message())
}
