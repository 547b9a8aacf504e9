//! The cluster's newest snapshot at hand, from which a new machine learns what has changed since the restored one.

use std::path::Path;

use tokio::sync::OnceCell;

use super::Source;
use crate::commands::snapshot::list;
use crate::host::progress::warn;
use crate::operations::backup::directory;
use crate::operations::backup::name::Name;
use crate::operations::backup::target::Target;

/// A search that runs at most once, since a bucket may take long to fail.
pub(super) struct Later<'a> {
    data_dir: &'a Path,
    source: &'a Source,
    target: &'a Target,
    found: OnceCell<Option<Newest>>,
}

pub(super) struct Newest {
    name: Name,
    pub(super) location: String,
    /// The digest of the cluster's keys.
    pub(super) keys: Option<String>,
    pub(super) recipients: Vec<String>,
}

impl<'a> Later<'a> {
    pub(super) fn new(data_dir: &'a Path, source: &'a Source, target: &'a Target) -> Self {
        Self {
            data_dir,
            source,
            target,
            found: OnceCell::new(),
        }
    }

    /// `None` unless it is later than the source.
    pub(super) async fn newest(&self) -> Option<&Newest> {
        self.found.get_or_init(|| self.search()).await.as_ref()
    }

    async fn search(&self) -> Option<Newest> {
        let beside = osutil::fs::parent(&self.source.file).to_owned();
        let dirs = self.target.dirs(self.data_dir).into_iter().chain([beside]);
        let local = dirs.flat_map(|dir| directory::list(&dir).unwrap_or_default());
        let mut found = Vec::from_iter(local.map(|it| Newest {
            name: it.manifest.name(),
            location: it.path.display().to_string(),
            recipients: directory::recipients(&it.path).unwrap_or_default(),
            keys: it.manifest.standing.keys,
        }));
        // A bucket that is lost too must not prevent the restore of a local file.
        match self.uploaded().await {
            Ok(newest) => found.extend(newest),
            Err(error) => warn(&format!("failed to look for later keys: {error:#}")),
        }
        found.retain(|it| self.is_later(&it.name));
        found.into_iter().max_by_key(|it| it.name.created)
    }

    async fn uploaded(&self) -> anyhow::Result<Option<Newest>> {
        let Some(s3) = self.target.s3()? else {
            return Ok(None);
        };
        let names = s3.list().await?.into_iter().map(|it| it.0);
        let Some(name) = names
            .filter(|it| self.is_later(it))
            .max_by_key(|it| it.created)
        else {
            return Ok(None);
        };
        let text = name.to_string();
        let header = list::header(&s3, &text).await;
        let (recipients, keys) = header
            .map(|it| (it.recipients, it.manifest.standing.keys))
            .unwrap_or_default();
        Ok(Some(Newest {
            name,
            location: s3.url(&text),
            keys,
            recipients,
        }))
    }

    fn is_later(&self, name: &Name) -> bool {
        name.cluster == self.source.manifest.cluster && name.created > self.source.time
    }
}
