//! The images directory: its archives are imported at start and when they change.

use std::path::PathBuf;

use tonic::transport::Endpoint;

use super::container_runtime::RUNTIME_POLL_INTERVAL;

const EXTENSIONS: [&str; 5] = [".tar", ".tar.gz", ".tgz", ".tar.zst", ".tzst"];

/// Imports archives through the runtime's socket, for as long as it is polled.
pub(super) async fn follow(directory: PathBuf, endpoint: String) {
    let connect = || async { Endpoint::from_shared(endpoint.clone())?.connect().await };
    while connect().await.is_err() {
        tokio::time::sleep(RUNTIME_POLL_INTERVAL).await;
    }
    let import = |file: PathBuf| async move {
        let images =
            crate::clients::image_import::import_archive(&connect().await?, &file, "").await?;
        tracing::info!(file = %file.display(), ?images, "imported images");
        Ok(())
    };
    addons::directory::follow(&directory, &EXTENSIONS, "import images", import).await;
}
