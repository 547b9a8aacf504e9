//! The way of one layer from one endpoint into the store, through the layer cache if the node has one.

use std::fs::File;
use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use reqwest::Response;
use tokio::sync::mpsc;

use super::body;
use super::download::Download;
use super::remote::Remote;
use super::retry::{Cause, Failure};
use crate::image::digest::Digest;
use crate::image::layer::{Layer, Plain};
use crate::image::layer_cache::{Claim, Copying, Key, LayerCache, Lookup};
use crate::image::manifest::Descriptor;
use crate::image::{Error, Images, blocking};

/// Chunks of a layer that are buffered between network and disk.
const CHUNKS: usize = 32;

/// A layer that a pull needs.
pub(super) struct WantedLayer<'a> {
    pub(super) descriptor: &'a Descriptor,
    pub(super) diff_id: &'a Digest,
    /// The bytes that have been downloaded.
    pub(super) progress: &'a AtomicU64,
}

impl Images {
    /// Unpacks a layer that this endpoint lets the pull have.
    pub(super) async fn fetch_layer(
        &self,
        remote: Arc<Remote>,
        wanted: &WantedLayer<'_>,
    ) -> Result<Layer, Failure> {
        if let Some(host) = &self.inner.local_host
            && let Some(origin) = remote.origin()
        {
            let cache = LayerCache::new(host.layer_cache.clone());
            let key = Key::new(&origin, &wanted.descriptor.digest);
            match Box::pin(self.fetch_shared(&cache, &key, &remote, wanted)).await {
                Err(failure) if failure.error.is_disk_full() => {}
                result => return result,
            }
            if let Err(error) = cache.clear() {
                tracing::warn!(%error, "failed to empty the layer cache");
            }
        }
        self.download_layer(&remote, wanted, None).await
    }

    async fn fetch_shared(
        &self,
        cache: &LayerCache,
        key: &Key,
        remote: &Remote,
        wanted: &WantedLayer<'_>,
    ) -> Result<Layer, Failure> {
        let Descriptor { digest, size, .. } = wanted.descriptor;
        let mut lookup = cache.look_up(key, *size).await;
        if let Lookup::Read(file) = lookup {
            remote.check_access(digest).await?;
            match self.unpack_cached(file, wanted).await {
                Err(failure) if failure.cause == Cause::Content => {
                    tracing::warn!(%digest, error = %failure.error, "failed to unpack a cached layer");
                }
                result => return result,
            }
            cache.discard(key);
            lookup = cache.look_up(key, *size).await;
        }
        let Lookup::Download(Some(claim)) = lookup else {
            return self.download_layer(remote, wanted, None).await;
        };
        let layer = self.download_layer(remote, wanted, Some(&claim)).await?;
        claim.commit();
        Ok(layer)
    }

    async fn unpack_cached(&self, file: File, wanted: &WantedLayer<'_>) -> Result<Layer, Failure> {
        let this = self.clone();
        let packed = wanted.descriptor.digest.clone();
        let diff_id = wanted.diff_id.clone();
        let unpacked = blocking(move || {
            let staged = this.inner.store.stage_layer()?;
            staged.fill(file, Some(&packed), &diff_id)
        });
        Ok(unpacked.await?)
    }

    /// Downloads a layer from one endpoint, and unpacks it.
    async fn download_layer(
        &self,
        remote: &Remote,
        wanted: &WantedLayer<'_>,
        claim: Option<&Claim>,
    ) -> Result<Layer, Failure> {
        let Descriptor { digest, size, .. } = wanted.descriptor;
        let response = remote.open_blob(digest, 0).await?;
        if !body::is_encoded(&response) {
            return self.receive(remote, wanted, claim, response, false).await;
        }
        // Object stores also label a compressed blob as encoded, and send it as it is. The length is only a hint.
        let seems_encoded = response.content_length() != Some(*size);
        let first = match self
            .receive(remote, wanted, claim, response, seems_encoded)
            .await
        {
            Err(failure) if failure.cause == Cause::Content => failure,
            result => return result,
        };
        let response = remote.open_blob(digest, 0).await?;
        match self
            .receive(remote, wanted, claim, response, !seems_encoded)
            .await
        {
            // The less likely reading says nothing about what is wrong with the layer.
            Err(second) if matches!(second.cause, Cause::Content | Cause::Rejected) => Err(first),
            result => result,
        }
    }

    /// Streams a response into a new layer.
    async fn receive(
        &self,
        remote: &Remote,
        wanted: &WantedLayer<'_>,
        claim: Option<&Claim>,
        response: Response,
        is_encoded: bool,
    ) -> Result<Layer, Failure> {
        let (sender, receiver) = mpsc::channel(CHUNKS);
        let this = self.clone();
        let packed = wanted.descriptor.digest.clone();
        let size = wanted.descriptor.size;
        let diff_id = wanted.diff_id.clone();
        let copy = claim.and_then(|claim| claim.restart().ok());
        let unpacked = blocking(move || {
            let mut blob: Box<dyn Read> = Box::new(body::Chunks::new(receiver));
            if is_encoded {
                let decoded = Plain::of(blob).map_err(|source| Error::Layer {
                    digest: diff_id.to_string(),
                    source,
                })?;
                let limit = if size == 0 { u64::MAX } else { size };
                blob = Box::new(decoded.take(limit));
            }
            let staged = this.inner.store.stage_layer()?;
            staged.fill(Copying { source: blob, copy }, Some(&packed), &diff_id)
        });
        let download = Download {
            remote,
            descriptor: wanted.descriptor,
            is_encoded,
            sender,
            sent: 0,
            progress: wanted.progress,
        };
        let (sent, unpacked) = tokio::join!(download.run(response), unpacked);
        // A download error also fails the unpacking, so report it first.
        sent?;
        Ok(unpacked?)
    }
}
