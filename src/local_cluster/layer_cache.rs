//! `pintle cluster cache`, and the upkeep of the downloaded layers that all clusters of a state directory share.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use indicatif::HumanBytes;
use runtime::image::layer_cache::{LayerCache, Usage};

/// In the state directory. No cluster can have this name.
pub(crate) const DIRECTORY: &str = ".layer-cache";
const TRIM_INTERVAL: Duration = Duration::from_secs(5);

#[derive(clap::Args)]
pub(crate) struct Cache {
    /// Remove all layers from it; nodes keep their images
    #[arg(long)]
    clear: bool,
}

impl Cache {
    pub(crate) fn run(&self, state_dir: &Path, out: &mut dyn Write) -> anyhow::Result<()> {
        let path = state_dir.join(DIRECTORY);
        let cache = LayerCache::new(path.clone());
        let path = path.display();
        if self.clear {
            let removed = cache
                .clear()
                .with_context(|| format!("failed to empty {path}"))?;
            writeln!(out, "Removed {} from the cache.", describe(removed))?;
        } else {
            let usage = cache
                .usage()
                .with_context(|| format!("failed to read {path}"))?;
            writeln!(out, "The cache holds {}.", describe(usage))?;
        }
        Ok(())
    }
}

/// Removes the layers for which the disk has no room to spare.
pub(crate) fn trim(state_dir: &Path) {
    if let Err(error) = LayerCache::new(state_dir.join(DIRECTORY)).trim() {
        tracing::warn!(%error, "failed to trim the layer cache");
    }
}

/// Makes the cache give way while other programs fill the disk.
pub(crate) async fn keep_trimmed(state_dir: PathBuf) {
    loop {
        trim(&state_dir);
        tokio::time::sleep(TRIM_INTERVAL).await;
    }
}

fn describe(usage: Usage) -> String {
    let noun = if usage.layers == 1 { "layer" } else { "layers" };
    format!("{} {noun} ({})", usage.layers, HumanBytes(usage.bytes))
}
