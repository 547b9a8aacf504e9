//! The image that the program around the runtime makes of itself, when it is first asked for.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;

use super::archive::Archive;
use super::{Error, Images, blocking, qualified_name};

/// An image that needs no registry.
#[derive(Clone, Debug)]
pub struct OwnImage {
    /// Fully qualified tags.
    pub names: Vec<String>,
    /// Writes an archive of the image with the given names.
    pub write: fn(&File, &[String]) -> io::Result<()>,
}

impl Images {
    /// The ID of the [`OwnImage`], if `reference` names it. An image that the user has imported under that name wins.
    ///
    /// Each process builds it once, since a stored one may be of another binary.
    pub(super) async fn own(&self, reference: &str) -> Result<Option<String>, Error> {
        let (Some(own), Ok(name)) = (&self.inner.settings.own, qualified_name(reference)) else {
            return Ok(None);
        };
        if !own.names.contains(&name) {
            return Ok(None);
        }
        let mut built = self.inner.own_id.lock().await;
        let id = || self.find(&name).map(|it| it.id.clone());
        let is_imported = |name: &str| self.inner.store.table().imported_as(name).is_some();
        if is_imported(&name) || (built.is_some() && *built == id()) {
            return Ok(id());
        }
        let mut own = own.clone();
        own.names.retain(|it| !is_imported(it));
        let root = self.inner.store.root().to_owned();
        let file = blocking(move || {
            let file = tempfile::tempfile_in(&root);
            let written = file.and_then(|file| (own.write)(&file, &own.names).map(|()| file));
            written.map_err(Error::io("write an image to", &root))
        })
        .await?;
        let path = PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()));
        self.import_selected(&path, false, Archive::images).await?;
        *built = id();
        Ok(built.clone())
    }
}
