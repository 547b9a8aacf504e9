//! Image management: the on-disk store of image configs and unpacked layers, pull and import, and the CRI image service.
//!
//! - [`Images`] is the store's API; several processes may have the store open at once.
//! - `archive` reads image archives and `registry` pulls from registries. Both feed `layer`, which unpacks layer
//!   tarballs into directories, and `store`, which assembles those into an image.
//! - [`Service`] implements CRI's `ImageService`.
//!
//! An image exists once the image table lists it, which happens only after all of it is verified and on disk.

mod archive;
mod digest;
mod error;
mod import;
mod layer;
mod manifest;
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

use archive::{Archive, Found, Packed};
use digest::Digest;
pub use error::Error;
use layer::Layer;
use manifest::Platform;
pub use progress::Progress;
use progress::Pulls;
pub use reference::qualified_name;
use reference::{Reference, is_digest};
pub(crate) use registry::ignored::check as check_registries;
pub use service::Service;
use store::Store;
use table::ImageRecord;

/// Layers of an archive that are unpacked at once.
const MAX_CONCURRENT_LAYERS: usize = 2;

/// What can be chosen about the store of images.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// A directory in the format of containerd's `certs.d`: `<host>/hosts.toml` configures a registry's endpoints.
    pub registries: Option<PathBuf>,
    /// References of images that are reported as pinned, so that the kubelet never garbage collects them.
    pub pinned: Vec<String>,
}

/// The images of this machine. Clones are the same store.
#[derive(Clone, Debug)]
pub struct Images {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    store: Store,
    settings: Settings,
    machine: Platform,
    arriving: Mutex<Arriving>,
    pulls: Pulls,
}

/// Layers that are being unpacked, or wait for the rest of their image, by digest and source. Concurrent pulls wait for
/// the one in flight only if it has the same source: an image that merely claims a layer cannot hold up others.
type Arriving = HashMap<(Digest, String), Arc<OnceCell<Arc<Layer>>>>;

/// The parts of an image that a container needs. Holding one keeps its layers on disk.
#[derive(Clone, Debug, Default)]
pub struct Image {
    /// `sha256:…` of its configuration.
    pub id: String,
    /// Directories for overlayfs, lowest first.
    ///
    /// A layer that the image repeats is listed once, at its topmost position.
    pub layers: Vec<PathBuf>,
    /// How its author wants it to be run.
    pub config: Config,
    /// Bytes as they were pulled.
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
    /// Where the program starts.
    pub working_dir: String,
    /// Such as `SIGTERM` or `15`.
    pub stop_signal: String,
    /// Paths that are no part of the container's own layer.
    pub volumes: Vec<String>,
    /// Labels of the image.
    pub labels: BTreeMap<String, String>,
}

/// An image as lists show it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// `sha256:…` of its configuration.
    pub id: String,
    /// Complete references: tags and digests.
    pub names: Vec<String>,
    /// Bytes as they were pulled.
    pub size: u64,
}

impl Images {
    /// Opens the store below `root`, or makes one.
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
                machine: manifest::host_platform(),
                arriving: Mutex::default(),
                pulls: Pulls::default(),
            }),
        })
    }

    /// What a container needs of an image, by reference or id. A removed image that containers still use is
    /// found by its whole id only.
    #[must_use]
    pub fn find(&self, reference_or_id: &str) -> Option<Arc<Image>> {
        let id = self.inner.store.table().resolve(reference_or_id).cloned()?;
        self.inner.store.image(&id)
    }

    /// All images, but for removed ones.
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

    /// The configuration of an image as its author wrote it.
    async fn raw_config(&self, id: &str) -> Result<serde_json::Value, Error> {
        let digest = Digest::parse(id).ok_or_else(|| Error::NotFound(id.to_owned()))?;
        let path = self.inner.store.config(&digest);
        blocking(move || {
            let bytes = std::fs::read(&path).map_err(Error::io("read", &path))?;
            serde_json::from_slice(&bytes)
                .map_err(|error| Error::Unusable(format!("failed to read image config: {error}")))
        })
        .await
    }

    /// Takes the images of an archive that this machine can run: an OCI layout or what `docker save` writes, in
    /// a tar archive, compressed or not, or in a directory. Returns their names, or the id of one without.
    ///
    /// # Errors
    ///
    /// If the archive is none, is damaged, or the disk fails.
    pub async fn import(&self, path: &Path) -> Result<Vec<String>, Error> {
        self.import_found(path, Archive::images).await
    }

    /// Takes the one image of an archive under this name, whatever the archive calls it. An archive that holds none
    /// is taken as a root file system, such as `docker export` writes.
    ///
    /// # Errors
    ///
    /// As [`Images::import`], and if the name is none or there are several images.
    pub async fn import_as(&self, path: &Path, name: &str) -> Result<Vec<String>, Error> {
        let name = Reference::parse(name)?;
        self.import_found(path, move |archive, machine| {
            Ok(vec![archive.image(machine, name)?])
        })
        .await
    }

    /// Takes what `find` finds in an archive.
    async fn import_found(
        &self,
        path: &Path,
        find: impl FnOnce(&Archive, &Platform) -> Result<Vec<Found>, Error> + Send + 'static,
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
            names.extend(self.take(&archive, image).await?);
        }
        Ok(names)
    }

    async fn take(&self, archive: &Arc<Archive>, image: Found) -> Result<Vec<String>, Error> {
        let layers: Vec<Arc<Layer>> = stream::iter(image.layers)
            .map(|packed| {
                let (this, archive) = (self.clone(), Arc::clone(archive));
                async move { this.unpack(&archive, &packed).await }
            })
            .buffered(MAX_CONCURRENT_LAYERS)
            .try_collect()
            .await?;
        let mut names: Vec<String> = image.names.iter().map(ToString::to_string).collect();
        // Who asks for it by digest shall find it as well.
        let target = image.target.as_ref();
        let at_target = |name: &Reference| Some(name.at(target?).to_string());
        let digests = image.names.iter().filter_map(at_target);
        let record = ImageRecord {
            names: names.iter().cloned().chain(digests).collect(),
            size: image.size,
            imported: true,
            ..ImageRecord::default()
        };
        let id = self.record(image.config, layers, record).await?;
        if names.is_empty() {
            names.push(id.to_string());
        }
        Ok(names)
    }

    async fn unpack(&self, archive: &Arc<Archive>, packed: &Packed) -> Result<Arc<Layer>, Error> {
        let unpack = || {
            let (this, archive, packed) = (self.clone(), Arc::clone(archive), packed.clone());
            blocking(move || {
                let vacant = this.inner.store.vacant()?;
                let source = archive.read(&packed.file)?;
                vacant.fill(source, packed.packed.as_ref(), &packed.digest)
            })
        };
        self.layer(&packed.digest, String::new(), unpack).await
    }

    /// Returns an existing layer, waits for one in flight, or fetches it with `bring`.
    async fn layer<F>(
        &self,
        digest: &Digest,
        source: String,
        bring: impl FnOnce() -> F,
    ) -> Result<Arc<Layer>, Error>
    where
        F: Future<Output = Result<Layer, Error>>,
    {
        if let Some(layer) = self.inner.store.layer(digest) {
            return Ok(layer);
        }
        let cell = Arc::clone(
            self.inner
                .arriving
                .lock()
                .entry((digest.clone(), source))
                .or_default(),
        );
        let bring = async || bring().await.map(Arc::new);
        cell.get_or_try_init(bring).await.cloned()
    }

    /// Makes an image of complete layers.
    async fn record(
        &self,
        config: Vec<u8>,
        layers: Vec<Arc<Layer>>,
        mut record: ImageRecord,
    ) -> Result<Digest, Error> {
        let this = self.clone();
        blocking(move || {
            let arrived: Vec<Digest> = layers.iter().map(|l| l.digest.clone()).collect();
            let layers = this.inner.store.fit(layers)?;
            record.layers = layers.iter().map(|layer| layer.digest.clone()).collect();
            let id = this.inner.store.add(&config, &layers, record)?;
            // From here on the store has them.
            let mut arriving = this.inner.arriving.lock();
            arriving.retain(|(digest, _), _| !arrived.contains(digest));
            Ok(id)
        })
        .await
    }

    /// Removes an image with all its names. While containers use it, it stays on disk; see [`Images::collect`].
    /// Returns whether there was one.
    ///
    /// # Errors
    ///
    /// If the disk fails.
    pub async fn remove(&self, reference_or_id: &str) -> Result<bool, Error> {
        let Some(id) = self.inner.store.table().resolve(reference_or_id).cloned() else {
            return Ok(false);
        };
        let this = self.clone();
        blocking(move || this.inner.store.remove(&id)).await
    }

    /// Takes off the disk what neither an image nor a holder of an [`Image`] needs.
    ///
    /// For the process that runs containers alone, and only after it has found the images of those that an
    /// earlier one has left: no other knows what is in use.
    ///
    /// # Errors
    ///
    /// If the disk fails.
    pub async fn collect(&self) -> Result<(), Error> {
        let this = self.clone();
        blocking(move || {
            // What a failed pull has left is of use to the next try, but no longer than until now.
            this.inner.arriving.lock().retain(|_, cell| {
                Arc::strong_count(cell) > 1
                    || cell.get().is_some_and(|layer| Arc::strong_count(layer) > 1)
            });
            this.inner.store.sweep()
        })
        .await
    }
}

/// Runs what waits for the disk where waiting is allowed.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    match containment::blocking(work).await {
        Ok(outcome) => outcome,
        Err(_) => Err(Error::Unusable("runtime is shutting down".to_owned())),
    }
}
