//! The imported images of a store as files to back up, and their return to a store. No registry has these images.
//!
//! The files keep the layout of [the store](super::store), with `imported.json` as their table. All functions block.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::Error;
use super::digest::Digest;
use super::store::Store;
use super::table::{ImageRecord, Table};

const TABLE: &str = "imported.json";

/// The imported images of a store. Their layers are not deleted until this is dropped.
#[derive(Debug)]
pub struct Imported {
    store: Store,
    table: Table,
}

impl Imported {
    /// Reads the store at `root`.
    ///
    /// # Errors
    /// If it cannot be opened.
    pub fn open(root: &Path) -> Result<Self, Error> {
        let store = Store::open(root)?;
        let mut table = Table::clone(&store.table());
        table.images.retain(|_, it| it.is_pinned() && !it.removed);
        let images = &table.images;
        table
            .layers
            .retain(|digest, _| images.values().any(|it| it.layers.contains(digest)));
        Ok(Self { store, table })
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.table.images.is_empty()
    }

    /// Writes their table, and returns the paths below the root that a backup has to hold.
    ///
    /// # Errors
    /// If the table cannot be written.
    pub fn files(&self) -> Result<Vec<PathBuf>, Error> {
        let path = self.store.root().join(TABLE);
        let bytes = serde_json::to_vec(&self.table).expect("a table is plain data");
        fs::write(&path, bytes).map_err(Error::io("write", &path))?;
        let configs = self
            .table
            .images
            .keys()
            .map(|id| Path::new("configs").join(id.hex()));
        let layers = self.table.layers.values().map(|it| layer_path(it.number));
        Ok([TABLE.into()]
            .into_iter()
            .chain(configs)
            .chain(layers)
            .collect())
    }
}

/// Moves the images of a backup that is unpacked in `source` into the store at `root`, on the same file system. A name
/// that another image has by now stays with that. Returns how many were added.
///
/// # Errors
/// If the backup is incomplete, or the store cannot be written.
pub fn adopt(root: &Path, source: &Path) -> Result<usize, Error> {
    let store = Store::open(root)?;
    let path = source.join(TABLE);
    let table: Table = fs::read(&path)
        .and_then(|bytes| Ok(serde_json::from_slice(&bytes)?))
        .map_err(Error::io("read", &path))?;
    let mut added = 0;
    for (id, mut image) in table.images {
        let present = store.table();
        image
            .names
            .retain(|name| present.images.values().all(|it| !it.names.contains(name)));
        image.imported_tags.retain(|tag| image.names.contains(tag));
        if image.names.is_empty() {
            continue;
        }
        let file = source.join("configs").join(id.hex());
        let config = fs::read(&file).map_err(Error::io("read", &file))?;
        Error::compare(&Digest::of(&config), &id)?;
        let mut layers: Vec<Arc<super::layer::Layer>> = Vec::new();
        for digest in &image.layers {
            let repeated = layers.iter().find(|it| it.digest == *digest).cloned();
            if let Some(known) = repeated.or_else(|| store.layer(digest)) {
                layers.push(known);
                continue;
            }
            let missing = || Error::io("find a layer in", &path)(io::ErrorKind::NotFound.into());
            let record = *table.layers.get(digest).ok_or_else(missing)?;
            let directory = source.join(layer_path(record.number));
            layers.push(Arc::new(
                store.stage_layer()?.adopt(&directory, digest, record)?,
            ));
        }
        store.add(
            &config,
            &layers,
            ImageRecord {
                imported: true,
                ..image
            },
        )?;
        added += 1;
    }
    Ok(added)
}

fn layer_path(number: u64) -> PathBuf {
    Path::new("layers").join(number.to_string())
}
