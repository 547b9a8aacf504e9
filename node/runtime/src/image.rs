//! Image management: the on-disk store of image configs and unpacked layers, pull and import, and the CRI image service.
//!
//! - [`Images`] is the store's API; several processes may have the store open at once.
//! - `archive` reads image archives and `registry` pulls from registries. Both feed `layer`, which unpacks layer
//!   tarballs into directories, and `store`, which assembles those into an image.
//! - [`Service`] implements CRI's `ImageService`.
//!
//! An image exists once the image table lists it, which happens only after all of it is verified and on disk.

mod archive;
pub mod backup;
mod digest;
mod error;
mod import;
mod layer;
pub mod layer_cache;
pub mod local_host;
mod manifest;
mod own;
mod progress;
mod reference;
mod registry;
mod service;
mod store;
mod table;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use archive::{Archive, ArchivedImage, ArchivedLayer};
use digest::Digest;
pub use error::Error;
use layer::Layer;
use local_host::LocalHost;
use manifest::Platform;
pub use own::OwnImage;
pub use progress::Progress;
use progress::Pulls;
pub use reference::qualified_name;
use reference::{Reference, is_digest};
pub(crate) use registry::ignored::check as check_registries;
pub(crate) use service::Service;
use store::Store;
use table::ImageRecord;

/// Layers of an archive that are unpacked at once.
const MAX_CONCURRENT_LAYERS: usize = 2;

/// The settings of the image store.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// A directory in the format of containerd's `certs.d`: `<host>/hosts.toml` configures a registry's endpoints.
    pub registries: Option<PathBuf>,
    /// References of images that are reported as pinned, so that the kubelet never garbage collects them.
    pub pinned: Vec<String>,
    /// An image that is built here instead of pulled.
    pub own: Option<OwnImage>,
}

/// The node's image store. Clones share it.
#[derive(Clone, Debug)]
pub struct Images {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    store: Store,
    settings: Settings,
    local_host: Option<LocalHost>,
    machine: Platform,
    pending_layers: Mutex<PendingLayer>,
    pulls: Pulls,
    /// The ID of [`Settings::own`], once this process has built it.
    own_id: tokio::sync::Mutex<Option<String>>,
}

/// Layers that are being unpacked, or wait for the rest of their image, by digest and source. Concurrent pulls wait for
/// the one in flight only if it has the same source: an image that merely claims a layer cannot hold up others.
type PendingLayer = HashMap<(Digest, String), Arc<OnceCell<Arc<Layer>>>>;

/// The parts of an image that a container needs. Holding one keeps its layers on disk.
#[derive(Clone, Debug, Default)]
pub struct Image {
    /// `sha256:…` of its configuration.
    pub id: String,
    /// Directories for overlayfs, lowest first.
    ///
    /// A layer that the image repeats is listed once, at its topmost position.
    pub layers: Vec<PathBuf>,
    /// The image's execution parameters.
    pub config: Config,
    /// The download size in bytes.
    pub size: u64,
    held: Vec<Arc<Layer>>,
}

/// The image's default run configuration; unset fields are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// `user`, `uid`, `user:group` or `uid:gid`.
    pub user: String,
    /// `NAME=value`.
    pub env: Vec<String>,
    /// The program, before the arguments.
    pub entrypoint: Vec<String>,
    /// Arguments, or the program if there is no entry point.
    pub cmd: Vec<String>,
    /// The working directory.
    pub working_dir: String,
    /// Such as `SIGTERM` or `15`.
    pub stop_signal: String,
    /// The `VOLUME` paths, which are outside the container's writable layer.
    pub volumes: Vec<String>,
    /// Labels of the image.
    pub labels: BTreeMap<String, String>,
}

/// An entry of the image list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// `sha256:…` of its configuration.
    pub id: String,
    /// Fully qualified references: tags and digests.
    pub names: Vec<String>,
    /// The download size in bytes.
    pub size: u64,
}

impl Images {
    /// Opens or creates the store in `root`.
    ///
    /// # Errors
    ///
    /// If the directory cannot be read or written.
    pub async fn open(root: &Path, settings: Settings) -> Result<Self, Error> {
        let root = root.to_owned();
        let store = blocking(move || Store::open(&root)).await?;
        Ok(Self {
            inner: Arc::new(Inner {
                store,
                settings,
                local_host: LocalHost::of_process()?,
                machine: manifest::host_platform(),
                pending_layers: Mutex::default(),
                pulls: Pulls::default(),
                own_id: tokio::sync::Mutex::default(),
            }),
        })
    }

    /// Looks up an image by reference or ID. A removed image that containers still use is found only by its full ID.
    #[must_use]
    pub fn find(&self, reference_or_id: &str) -> Option<Arc<Image>> {
        let id = self.inner.store.table().resolve(reference_or_id).cloned()?;
        self.inner.store.image(&id)
    }

    /// Lists the images that have not been removed.
    #[must_use]
    pub fn list(&self) -> Vec<Listed> {
        let table = self.inner.store.table();
        let images = table.images.iter().filter(|(_, image)| !image.removed);
        images
            .map(|(id, image)| Listed {
                id: id.to_string(),
                names: image.names.iter().cloned().collect(),
                size: image.size,
            })
            .collect()
    }

    /// The first tag and the first digest of an image, if it has any.
    pub(crate) fn names(&self, id: &str) -> (Option<String>, Option<String>) {
        let table = self.inner.store.table();
        let image = Digest::parse(id).and_then(|id| table.images.get(&id));
        let first = |wanted: bool| {
            let mut names = image?.names.iter();
            names.find(|name| is_digest(name) == wanted).cloned()
        };
        (first(false), first(true))
    }

    /// An image's unmodified config.
    async fn raw_config(&self, id: &str) -> Result<String, Error> {
        let digest = Digest::parse(id).ok_or_else(|| Error::NotFound(id.to_owned()))?;
        let path = self.inner.store.config(&digest);
        blocking(move || {
            let bytes = std::fs::read(&path).map_err(Error::io("read", &path))?;
            Ok(String::from_utf8_lossy(&bytes).into_owned())
        })
        .await
    }

    /// Imports an archive's images for this platform: an OCI layout or the output of `docker save`, as a tar archive,
    /// compressed or not, or as a directory. Returns their names, or the ID of an unnamed one.
    ///
    /// # Errors
    ///
    /// If the archive is invalid or corrupt, or on an I/O error.
    pub async fn import(&self, path: &Path) -> Result<Vec<String>, Error> {
        self.import_selected(path, true, Archive::images).await
    }

    /// Imports an archive's only image under this name. An archive without an image is imported as a root file system,
    /// such as `docker export` writes.
    ///
    /// # Errors
    ///
    /// As [`Images::import`], and if the name is invalid or there are several images.
    pub(crate) async fn import_as(&self, path: &Path, name: &str) -> Result<Vec<String>, Error> {
        let name = Reference::parse(name)?;
        self.import_selected(path, true, move |archive, machine| {
            Ok(vec![archive.image(machine, name)?])
        })
        .await
    }

    /// Imports the images that `find` selects from an archive. Garbage collection spares them if `is_pinned`.
    async fn import_selected(
        &self,
        path: &Path,
        is_pinned: bool,
        find: impl FnOnce(&Archive, &Platform) -> Result<Vec<ArchivedImage>, Error> + Send + 'static,
    ) -> Result<Vec<String>, Error> {
        let this = self.clone();
        let path = path.to_owned();
        let (archive, images) = blocking(move || {
            let archive = Archive::open(&path, this.inner.store.root())?;
            let images = find(&archive, &this.inner.machine)?;
            Ok((Arc::new(archive), images))
        })
        .await?;
        let mut names = Vec::new();
        for image in images {
            names.extend(self.take(&archive, image, is_pinned).await?);
        }
        Ok(names)
    }

    async fn take(
        &self,
        archive: &Arc<Archive>,
        image: ArchivedImage,
        is_pinned: bool,
    ) -> Result<Vec<String>, Error> {
        let layers: Vec<Arc<Layer>> = stream::iter(image.layers)
            .map(|packed| {
                let (this, archive) = (self.clone(), Arc::clone(archive));
                async move { this.unpack(&archive, &packed).await }
            })
            .buffered(MAX_CONCURRENT_LAYERS)
            .try_collect()
            .await?;
        let mut names: Vec<String> = image.names.iter().map(ToString::to_string).collect();
        // Make it resolvable by digest too.
        let target = image.target.as_ref();
        let at_target = |name: &Reference| Some(name.at(target?).to_string());
        let digests = image.names.iter().filter_map(at_target);
        let record = ImageRecord {
            names: names.iter().cloned().chain(digests).collect(),
            size: image.size,
            imported: is_pinned,
            imported_tags: names.iter().filter(|_| is_pinned).cloned().collect(),
            ..ImageRecord::default()
        };
        let id = self.record(image.config, layers, record).await?;
        if names.is_empty() {
            names.push(id.to_string());
        }
        Ok(names)
    }

    async fn unpack(
        &self,
        archive: &Arc<Archive>,
        packed: &ArchivedLayer,
    ) -> Result<Arc<Layer>, Error> {
        let unpack = || {
            let (this, archive, packed) = (self.clone(), Arc::clone(archive), packed.clone());
            blocking(move || {
                let staged = this.inner.store.stage_layer()?;
                let source = archive.read(&packed.file)?;
                staged.fill(source, packed.packed.as_ref(), &packed.digest)
            })
        };
        self.layer(&packed.digest, String::new(), unpack).await
    }

    /// Returns an existing layer, waits for one in flight, or fetches it with `fetch_layer`.
    async fn layer<F, E>(
        &self,
        digest: &Digest,
        source: String,
        fetch_layer: impl FnOnce() -> F,
    ) -> Result<Arc<Layer>, E>
    where
        F: Future<Output = Result<Layer, E>>,
    {
        if let Some(layer) = self.inner.store.layer(digest) {
            return Ok(layer);
        }
        let cell = Arc::clone(
            self.inner
                .pending_layers
                .lock()
                .entry((digest.clone(), source))
                .or_default(),
        );
        let fetch_layer = async || fetch_layer().await.map(Arc::new);
        cell.get_or_try_init(fetch_layer).await.cloned()
    }

    /// Adds an image of unpacked layers to the store.
    async fn record(
        &self,
        config: Vec<u8>,
        layers: Vec<Arc<Layer>>,
        mut record: ImageRecord,
    ) -> Result<Digest, Error> {
        let this = self.clone();
        blocking(move || {
            let stored: Vec<Digest> = layers.iter().map(|l| l.digest.clone()).collect();
            let layers = this.inner.store.fit(layers)?;
            record.layers = layers.iter().map(|layer| layer.digest.clone()).collect();
            let id = this.inner.store.add(&config, &layers, record)?;
            // The store now owns the layers.
            let mut pending_layers = this.inner.pending_layers.lock();
            pending_layers.retain(|(digest, _), _| !stored.contains(digest));
            Ok(id)
        })
        .await
    }

    /// Removes an image with all its names, and returns whether it existed. While containers use it, it stays on disk;
    /// see [`Images::collect`].
    ///
    /// # Errors
    ///
    /// On an I/O error.
    pub async fn remove(&self, reference_or_id: &str) -> Result<bool, Error> {
        let Some(id) = self.inner.store.table().resolve(reference_or_id).cloned() else {
            return Ok(false);
        };
        let this = self.clone();
        blocking(move || this.inner.store.remove(&id)).await
    }

    /// Deletes the files that neither a stored image nor a live [`Image`] handle references.
    ///
    /// Only the process that runs containers may call this, and only after it has looked up the images of the recovered
    /// containers: no other process knows which images are in use.
    ///
    /// # Errors
    ///
    /// On an I/O error.
    pub async fn collect(&self) -> Result<(), Error> {
        let this = self.clone();
        blocking(move || {
            // The layers of a failed pull are kept for its retry, but only until this collection.
            this.inner.pending_layers.lock().retain(|_, cell| {
                Arc::strong_count(cell) > 1
                    || cell.get().is_some_and(|layer| Arc::strong_count(layer) > 1)
            });
            this.inner.store.sweep()
        })
        .await
    }
}

/// Runs disk I/O on a blocking thread.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    match faults::blocking(work).await {
        Ok(outcome) => outcome,
        Err(_) => Err(Error::Unusable("runtime is shutting down".to_owned())),
    }
}
