//! The files of a cluster's repositories: in the bucket if there is one, and otherwise in the snapshot directory.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use bytes::Bytes;

use crate::operations::backup::target::Target;
use snapshots::s3::S3;

/// Names are paths below the cluster's folder.
pub(super) struct Storage {
    place: Place,
    /// The cluster's folder, with a trailing slash.
    folder: String,
}

enum Place {
    Directory(PathBuf),
    Bucket(Box<S3>),
}

impl Storage {
    /// Without a `cluster`, names begin with that of a cluster.
    pub(super) fn new(target: &Target, data_dir: &Path, cluster: &str) -> anyhow::Result<Self> {
        let place = match target.s3()? {
            Some(s3) => Place::Bucket(Box::new(s3)),
            None => Place::Directory(target.dir(data_dir)),
        };
        Ok(Self {
            place,
            folder: format!("restic/{cluster}/").replace("//", "/"),
        })
    }

    /// The path or URL of a name.
    pub(super) fn location(&self, name: &str) -> String {
        match &self.place {
            Place::Directory(top) => top.join(self.key(name)).display().to_string(),
            Place::Bucket(s3) => s3.url(&self.key(name)),
        }
    }

    /// The same as restic's `--repo` takes it.
    pub(super) fn restic_location(&self, name: &str) -> String {
        match &self.place {
            Place::Directory(_) => self.location(name),
            Place::Bucket(s3) => format!("s3:{}", s3.path_style_url(&self.key(name))),
        }
    }

    /// The files at any depth in a folder, whose name ends with a slash: their paths from there, and their sizes.
    pub(super) async fn list(&self, folder: &str) -> anyhow::Result<Vec<(String, u64)>> {
        let start = self.key(folder);
        match &self.place {
            Place::Directory(top) => on_disk("read", top.join(start), files_below).await,
            Place::Bucket(s3) => {
                let objects = s3.objects(&start).await?.into_iter();
                let below = objects
                    .filter_map(|(name, size)| Some((name.strip_prefix(&start)?.to_owned(), size)));
                Ok(below
                    .filter(|it| !it.0.is_empty() && !it.0.ends_with('/'))
                    .collect())
            }
        }
    }

    /// `None` if the file does not exist.
    pub(super) async fn size(&self, name: &str) -> anyhow::Result<Option<u64>> {
        let key = self.key(name);
        match &self.place {
            Place::Directory(top) => {
                on_disk("examine", top.join(key), |path| {
                    Ok(Some(path.metadata()?.len()))
                })
                .await
            }
            Place::Bucket(s3) => Ok(s3
                .objects(&key)
                .await?
                .into_iter()
                .find(|it| it.0 == key)
                .map(|it| it.1)),
        }
    }

    /// A file, or as much of a range of it as there is. `None` if it does not exist.
    pub(super) async fn read(
        &self,
        name: &str,
        range: Option<Range<u64>>,
    ) -> anyhow::Result<Option<Bytes>> {
        let key = self.key(name);
        let top = match &self.place {
            Place::Directory(top) => top,
            Place::Bucket(s3) => return s3.read(&key, range).await,
        };
        let read = move |path: &Path| {
            let range = range.unwrap_or(0..u64::MAX);
            let mut file = File::open(path)?;
            let mut bytes = Vec::new();
            file.seek(io::SeekFrom::Start(range.start))?;
            file.take(range.end - range.start).read_to_end(&mut bytes)?;
            Ok(Some(bytes.into()))
        };
        on_disk("read", top.join(key), read).await
    }

    /// The file appears only when it is complete and durable.
    pub(super) async fn write(&self, name: &str, content: Bytes) -> anyhow::Result<()> {
        let key = self.key(name);
        let path = match &self.place {
            Place::Directory(top) => top.join(key),
            Place::Bucket(s3) => return s3.write(&key, content).await,
        };
        let failed = format!("failed to write {}", path.display());
        let write = move || {
            let parent = osutil::fs::parent(&path);
            osutil::fs::create_private_dir(parent)?;
            let mut file = tempfile::NamedTempFile::new_in(parent)?;
            file.write_all(&content)?;
            file.as_file().sync_all()?;
            file.persist(&path)?;
            osutil::fs::sync_name(&path)
        };
        tokio::task::spawn_blocking(write).await?.context(failed)
    }

    /// A file that does not exist is no error.
    pub(super) async fn delete(&self, name: &str) -> anyhow::Result<()> {
        let key = self.key(name);
        match &self.place {
            Place::Directory(top) => {
                on_disk("remove", top.join(key), |path| fs::remove_file(path)).await
            }
            Place::Bucket(s3) => s3.delete(&key).await,
        }
    }

    /// Deletes a folder, whose name ends with a slash.
    pub(super) async fn delete_all(&self, folder: &str) -> anyhow::Result<()> {
        if let Place::Directory(top) = &self.place {
            return on_disk("remove", top.join(self.key(folder)), |path| {
                fs::remove_dir_all(path)
            })
            .await;
        }
        let mut files = self.list(folder).await?;
        // What is left after an interruption is still found as a repository.
        files.sort_by_key(|it| (it.0 == "config", it.0.starts_with("keys/")));
        for (name, _) in files {
            self.delete(&format!("{folder}{name}")).await?;
        }
        Ok(())
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.folder)
    }
}

/// Runs `work` on a thread for blocking calls. A missing path gives the default.
async fn on_disk<T: Default + Send + 'static>(
    action: &'static str,
    path: PathBuf,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    let run = move || match work(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        done => done.with_context(|| format!("failed to {action} {}", path.display())),
    };
    tokio::task::spawn_blocking(run).await?
}

/// Temporary files are left out. A file that vanishes meanwhile must not make the directory seem empty.
fn files_below(directory: &Path) -> io::Result<Vec<(String, u64)>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let found = entry.metadata().and_then(|metadata| {
            if !metadata.is_dir() {
                return Ok(vec![(name.clone(), metadata.len())]);
            }
            let below = files_below(&entry.path())?.into_iter();
            Ok(below
                .map(|(path, size)| (format!("{name}/{path}"), size))
                .collect())
        });
        match found {
            Ok(found) if !name.starts_with('.') => files.extend(found),
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(files)
}
