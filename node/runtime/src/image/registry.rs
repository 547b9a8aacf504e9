//! Image pull from OCI registries.
//!
//! Layers are streamed from the network straight into their directories, a few in parallel, and hashed on the way.
//! Only the chunks in flight are held in memory. An interrupted download resumes at the
//! offset that it reached. An image that is present and unchanged costs one HEAD request.
//!
//! `sources` chooses the endpoint for each manifest and blob, `remote` knows the API's paths, and `transport` handles
//! redirects and authentication.

mod access;
mod body;
mod download;
mod fetch;
mod hosts;
pub(super) mod ignored;
mod local;
mod loopback;
mod redirect;
mod remote;
mod resolve;
mod retry;
mod route;
mod sources;
mod transport;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};
use proto::cri::AuthConfig;

use super::digest::Digest;
use super::layer::Layer;
use super::local_host::{HostThread, is_bare};
use super::manifest::{Descriptor, Manifest, Search};
use super::reference::{Reference, Version};
use super::table::ImageRecord;
use super::{Error, Images, blocking};
use fetch::WantedLayer;
use resolve::{Resolved, resolve};
pub(super) use retry::Failure;
use sources::Sources;

/// Layers of one image that are fetched at once, as many as containerd fetches.
const MAX_CONCURRENT_LAYERS: usize = 3;

impl Images {
    /// Pulls an image's missing layers, and returns its ID. Concurrent pulls share the downloads of common layers.
    ///
    /// # Errors
    ///
    /// If no registry has the image for this platform, access is denied, a digest does not match, or on an I/O error.
    pub async fn pull(&self, reference: &str, auth: &AuthConfig) -> Result<String, Error> {
        let pulled = self.try_pull(reference, auth).await;
        pulled.map_err(|failure| failure.error)
    }

    /// As [`Images::pull`], with the cause of a failure.
    pub(super) async fn try_pull(
        &self,
        reference: &str,
        auth: &AuthConfig,
    ) -> Result<String, Failure> {
        if let Some(id) = self.own(reference).await? {
            return Ok(id);
        }
        let reference = Reference::parse(reference)?;
        match self.pull_parsed(&reference, auth).await {
            Ok(id) => Ok(id.to_string()),
            Err(failure) => Err(failure.map(|error| Error::Pull {
                reference: reference.to_string(),
                source: Box::new(error),
            })),
        }
    }

    async fn pull_parsed(
        &self,
        reference: &Reference,
        auth: &AuthConfig,
    ) -> Result<Digest, Failure> {
        let local_host = self.inner.local_host.as_ref();
        let loaded = local_host.and_then(|_| local::loaded_latest(&self.inner.store, reference));
        if let Some(id) = &loaded
            && is_bare(&reference.to_string())
        {
            return Ok(id.clone());
        }
        let sources = self.sources(reference, auth).await?;
        match resolve(&self.inner.store, reference, &sources).await {
            Ok(Resolved::Present(image)) => {
                let (this, name) = (self.clone(), reference.to_string());
                Ok(blocking(move || this.inner.store.add_name(&image, name)).await?)
            }
            Ok(Resolved::Document(document)) => self.download(reference, &sources, document).await,
            Err(failure) => loaded.ok_or(failure),
        }
    }

    async fn sources(&self, reference: &Reference, auth: &AuthConfig) -> Result<Sources, Error> {
        let directory = self.inner.settings.registries.as_deref();
        let Some(host) = &self.inner.local_host else {
            let endpoints = hosts::endpoints(directory, &reference.host)?;
            return Ok(Sources::new(reference, endpoints, auth, None));
        };
        let thread = HostThread::start(host).await?;
        let endpoints = local::endpoints(&thread, directory, &reference.host).await?;
        Ok(Sources::new(reference, endpoints, auth, Some(thread)))
    }

    /// Downloads the missing blobs of the image that a manifest or index describes.
    async fn download(
        &self,
        reference: &Reference,
        sources: &Sources,
        document: Vec<u8>,
    ) -> Result<Digest, Failure> {
        let target = Digest::of(&document);
        let (mut manifest, manifest_size) = self.manifest(sources, document).await?;
        let config = self.config(sources, &manifest.config).await?;
        let digests = manifest.select_layers(&config)?;
        let sizes = manifest.layers.iter().map(|layer| layer.size);
        let total = sizes.fold(0, u64::saturating_add);
        let size = total.saturating_add(manifest_size + config.len() as u64);

        let pull = self.inner.pulls.start(reference, digests.len(), total);
        // Unordered, so that a large layer does not keep those after it waiting.
        let layers: BTreeMap<usize, Arc<Layer>> = stream::iter(0..digests.len())
            .map(|index| {
                let wanted = WantedLayer {
                    descriptor: &manifest.layers[index],
                    diff_id: &digests[index],
                    progress: &pull.layers[index],
                };
                self.pull_layer(reference, sources, wanted)
                    .map_ok(move |layer| (index, layer))
            })
            .buffer_unordered(MAX_CONCURRENT_LAYERS)
            .try_collect()
            .await?;
        let layers = layers.into_values().collect();
        let mut names = vec![reference.at(&target).to_string()];
        if let Version::Tag(_) = reference.version {
            names.push(reference.to_string());
        }
        let record = ImageRecord {
            names: names.into_iter().collect(),
            size,
            ..ImageRecord::default()
        };
        Ok(self.record(config, layers, record).await?)
    }

    /// The manifest for this platform, and its size.
    async fn manifest(
        &self,
        sources: &Sources,
        mut document: Vec<u8>,
    ) -> Result<(Manifest, u64), Failure> {
        let mut search = Search::new(&self.inner.machine);
        loop {
            if let Some(manifest) = search.visit(&document)? {
                return Ok((manifest, document.len() as u64));
            }
            let Some(digest) = search.next_candidate() else {
                return Err(Error::Missing("no match for platform in manifest".to_owned()).into());
            };
            let version = &Version::Digest(digest.clone());
            let fetched = sources.fetch(&[], |remote| async move { remote.get(version).await });
            document = fetched.await.map_err(fetching("manifest", &digest))?;
        }
    }

    async fn config(&self, sources: &Sources, descriptor: &Descriptor) -> Result<Vec<u8>, Failure> {
        let Descriptor { digest, urls, .. } = descriptor;
        if let Ok(known) = std::fs::read(self.inner.store.config(digest))
            && Digest::of(&known) == *digest
        {
            return Ok(known);
        }
        let fetched = sources.fetch(urls, |remote| async move { remote.blob(digest).await });
        fetched.await.map_err(fetching("config", digest))
    }

    /// Returns a layer from the store, from another pull in flight, or from the first source that has it.
    async fn pull_layer(
        &self,
        reference: &Reference,
        sources: &Sources,
        wanted: WantedLayer<'_>,
    ) -> Result<Arc<Layer>, Failure> {
        let Descriptor { digest, urls, .. } = wanted.descriptor;
        let source = format!("{}@{digest} {urls:?}", reference.host);
        let fetch_layer = || sources.fetch(urls, |remote| self.fetch_layer(remote, &wanted));
        let layer = self.layer(wanted.diff_id, source, fetch_layer).await;
        wanted
            .progress
            .store(wanted.descriptor.size, Ordering::Relaxed);
        layer.map_err(fetching("layer", digest))
    }
}

/// Adds the content's name to a failure, for `map_err`.
fn fetching(what: &str, digest: &Digest) -> impl FnOnce(Failure) -> Failure {
    move |failure| failure.map(|error| error.fetching(what, digest))
}
