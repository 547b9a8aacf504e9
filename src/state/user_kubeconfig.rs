//! The invoking user's kubeconfig, into which commands merge a cluster's context.
//!
//! A context `NAME` of Pintle's refers to a cluster and a user that are both called `pintle-NAME`. Nothing else in the
//! file is changed, apart from references to them and the current context. As with kubectl, comments are not kept, but
//! a backup has them.

mod document;
mod lookup;

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use document::{Access, Document, entry_name};

use crate::host::caller::{self, Caller};
use crate::host::progress::warn;
use crate::host::shell;

/// How long another program may hold the file's lock.
const LOCK_TIMEOUT: Duration = Duration::from_secs(20);
const BACKUP_SUFFIX: &str = ".pintle-backup";

/// Why a kubeconfig was left as it is.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to find the home directory; set KUBECONFIG to the file that kubectl reads")]
    NoHome,
    #[error("{} is damaged ({cause}); repair or move it, or set KUBECONFIG to another file", path.display())]
    Damaged {
        path: PathBuf,
        cause: document::Invalid,
    },
    #[error(
        "{} already has a context {name:?} that Pintle did not write; choose another name, or run \
         `kubectl config rename-context {} NEW`",
        path.display(),
        osutil::shell::word(name)
    )]
    Taken { path: PathBuf, name: String },
    #[error("{} exists; remove it if no kubectl or pintle command is running", .0.display())]
    Locked(PathBuf),
    #[error("failed to update {}: {cause}; check its owner and mode, or set KUBECONFIG to another file", path.display())]
    Io { path: PathBuf, cause: io::Error },
    #[error("the cluster's own kubeconfig is damaged ({0})")]
    Source(document::Invalid),
}

/// The file that the invoking user's kubectl reads. It need not exist.
pub(crate) struct UserKubeconfig {
    path: PathBuf,
    /// Under sudo, the user whose rights all file operations have.
    caller: Option<&'static Caller>,
    /// The further files in `$KUBECONFIG`. For kubectl, the first entry of each name counts.
    later: Vec<Self>,
}

/// What to tell the user after the context `name` was merged into `path`. Its command reaches that cluster or none.
pub(crate) fn next_step(name: &str, path: &Path) -> String {
    let shown = path.display();
    let text =
        format!("It is the current context in {shown}.\n\n    kubectl get nodes --context {name}");
    let is_guessed = Caller::get().is_some_and(|caller| !caller.has_environment())
        && std::env::var_os("KUBECONFIG").is_none();
    if !is_guessed {
        return text;
    }
    format!(
        "{text} --kubeconfig {}\n\nsudo hides your KUBECONFIG and proxy variables. Run pintle without it to use them.",
        shell::path(path)
    )
}

impl UserKubeconfig {
    /// The first existing file in `$KUBECONFIG` (or its first, if none exists), or else the caller's `~/.kube/config`.
    pub(crate) fn locate() -> Result<Self, Error> {
        let listed = std::env::var_os("KUBECONFIG").unwrap_or_default();
        let listed = std::env::split_paths(&listed).filter(|it| !it.as_os_str().is_empty());
        if let Some(found) = Self::of_list(listed) {
            return Ok(found);
        }
        let home = caller::home().ok_or(Error::NoHome)?;
        Ok(Self::at(home.join(".kube/config"), Caller::get()))
    }

    fn of_list(paths: impl IntoIterator<Item = PathBuf>) -> Option<Self> {
        let file = |path: PathBuf| {
            // A file of root's that was named explicitly to sudo stays root's.
            let is_roots = fs::metadata(&path).is_ok_and(|it| it.uid() == 0);
            let caller = Caller::get().filter(|caller| caller.has_environment() || !is_roots);
            Self::at(std::path::absolute(&path).unwrap_or(path), caller)
        };
        let files: Vec<Self> = paths.into_iter().map(file).collect();
        let exists = |file: &Self| file.as_caller(|| Ok(file.path.exists())).unwrap_or(false);
        let missing = files.iter().position(exists).unwrap_or(0);
        let mut files = files.into_iter().skip(missing);
        let mut first = files.next()?;
        first.later = files.collect();
        Some(first)
    }

    fn at(path: PathBuf, caller: Option<&'static Caller>) -> Self {
        let later = Vec::new();
        Self {
            path,
            caller,
            later,
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Checks, without writing, that [`Self::merge`] would accept the file and the name.
    pub(crate) fn check(&self, name: &str) -> Result<(), Error> {
        self.check_later(name)?;
        self.as_caller(|| {
            self.check_name(&self.read()?, name)?;
            let target = self.target();
            let directory = target.ancestors().skip(1).find(|it| it.exists());
            let access = rustix::fs::access(
                directory.unwrap_or(Path::new(".")),
                rustix::fs::Access::WRITE_OK,
            );
            access.map_err(|errno| self.failed(errno.into()))
        })
    }

    /// Adds the current context of the kubeconfig text `source` as `name`, and makes it the current one. `server`
    /// replaces the URL in `source`. An earlier context of Pintle's with this name keeps its namespace, or gets another
    /// name if it is another cluster's.
    pub(crate) fn merge(
        &self,
        name: &str,
        source: &str,
        server: Option<&str>,
    ) -> Result<(), Error> {
        let access = access_in(source, server)?;
        self.check_later(name)?;
        let listed: Vec<Document> = self.documents().flatten().collect();
        let mut kept_as = None;
        self.update(|document| {
            self.check_name(document, name)?;
            if document.has_namesake(name, &access) {
                kept_as = Some(document.set_aside(name, &listed));
            }
            document.insert(name, access);
            Ok(())
        })?;
        if let Some(kept_as) = kept_as {
            let path = self.path.display();
            warn(&format!(
                "{path} had another cluster as {name}, and keeps it as {kept_as}"
            ));
        }
        Ok(())
    }

    /// As [`Self::merge`], but a context that the user has renamed keeps its name.
    pub(crate) fn select(&self, name: &str, source: &str) -> Result<(), Error> {
        if let Some(context) = self.renamed_context(name)
            && self.renew(name, source)?
        {
            return self.update(|document| {
                document.set_current(&context);
                Ok(())
            });
        }
        self.merge(name, source, None)
    }

    /// Replaces this cluster's credentials that were merged as `name`, and returns whether there are any. It changes no
    /// context, since the user may have renamed it.
    pub(crate) fn renew(&self, name: &str, source: &str) -> Result<bool, Error> {
        let access = access_in(source, None)?;
        let entry = entry_name(name);
        for (file, before) in self.files().zip(self.documents()) {
            let Some(before) = before.filter(|it| it.find("clusters", &entry).is_some()) else {
                continue;
            };
            if before.has_namesake(name, &access) {
                return Ok(false);
            }
            file.update(|document| {
                document.set_access(name, access);
                Ok(())
            })?;
            return Ok(true);
        }
        Ok(false)
    }

    /// Removes the context that [`Self::merge`] added. One of that name in a later file may be another cluster's.
    pub(crate) fn remove(&self, name: &str) -> Result<(), Error> {
        for file in self.files() {
            if file.as_caller(|| file.read())?.has_own(name) {
                return file.update(|document| {
                    document.remove(name);
                    Ok(())
                });
            }
        }
        Ok(())
    }

    fn files(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.later)
    }

    /// Refuses a name that would hide a context in a later file. Those files are not written, so they may be damaged.
    fn check_later(&self, name: &str) -> Result<(), Error> {
        for file in &self.later {
            if let Ok(document) = file.as_caller(|| file.read()) {
                file.check_name(&document, name)?;
            }
        }
        Ok(())
    }

    fn check_name(&self, document: &Document, name: &str) -> Result<(), Error> {
        match document.has_foreign(name) {
            true => Err(Error::Taken {
                path: self.path.clone(),
                name: name.to_owned(),
            }),
            false => Ok(()),
        }
    }

    fn update(
        &self,
        change: impl FnOnce(&mut Document) -> Result<(), Error> + Send,
    ) -> Result<(), Error> {
        self.as_caller(|| {
            osutil::fs::create_private_dir(osutil::fs::parent(&self.path))
                .map_err(|cause| self.failed(cause))?;
            let _lock = self.lock()?;
            let before = self.read()?;
            let mut document = before.clone();
            change(&mut document)?;
            if document == before {
                return Ok(());
            }
            self.back_up(&before)?;
            replace(&self.target(), &document.text()).map_err(|cause| self.failed(cause))
        })
    }

    /// Copies the file, unless only Pintle has changed it since the last copy, which may still have the user's comments.
    fn back_up(&self, document: &Document) -> Result<(), Error> {
        let bytes = self.bytes()?;
        let backup = Self::at(self.beside(BACKUP_SUFFIX), self.caller);
        let is_covered = bytes == document.text().as_bytes()
            && backup
                .read()
                .is_ok_and(|old| old.foreign_part() == document.foreign_part());
        if bytes.is_empty() || is_covered {
            return Ok(());
        }
        osutil::fs::write_private(&backup.path, &bytes).map_err(|cause| backup.failed(cause))
    }

    fn beside(&self, suffix: &str) -> PathBuf {
        let mut path = self.path.clone();
        path.as_mut_os_string().push(suffix);
        path
    }

    fn read(&self) -> Result<Document, Error> {
        Document::parse(&self.bytes()?).map_err(|cause| self.damaged(cause))
    }

    fn bytes(&self) -> Result<Vec<u8>, Error> {
        match osutil::fs::read(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
            read => read.map_err(|cause| self.failed(cause)),
        }
    }

    /// The file to replace: a symlink stays one.
    fn target(&self) -> PathBuf {
        let dangling =
            || fs::read_link(&self.path).map(|to| osutil::fs::parent(&self.path).join(to));
        let target = self.path.canonicalize().or_else(|_| dangling());
        target.unwrap_or_else(|_| self.path.clone())
    }

    /// Takes the lock that kubectl takes: a file beside the kubeconfig.
    fn lock(&self) -> Result<Lock, Error> {
        let path = self.beside(".lock");
        let began = Instant::now();
        loop {
            match File::create_new(&path) {
                Ok(_) => return Ok(Lock(path)),
                Err(error) if error.kind() != ErrorKind::AlreadyExists => {
                    return Err(self.failed(error));
                }
                Err(_) if began.elapsed() > LOCK_TIMEOUT => return Err(Error::Locked(path)),
                Err(_) => std::thread::sleep(Duration::from_millis(10)),
            }
        }
    }

    fn as_caller<T: Send>(
        &self,
        work: impl FnOnce() -> Result<T, Error> + Send,
    ) -> Result<T, Error> {
        match self.caller {
            Some(caller) => caller.run(work).map_err(|cause| self.failed(cause))?,
            None => work(),
        }
    }

    fn failed(&self, cause: io::Error) -> Error {
        let path = self.path.clone();
        Error::Io { path, cause }
    }

    fn damaged(&self, cause: document::Invalid) -> Error {
        let path = self.path.clone();
        Error::Damaged { path, cause }
    }
}

fn access_in(source: &str, server: Option<&str>) -> Result<Access, Error> {
    let document = Document::parse(source.as_bytes()).map_err(Error::Source)?;
    document.current(server).map_err(Error::Source)
}

struct Lock(PathBuf);

impl Drop for Lock {
    fn drop(&mut self) {
        // If it stays, the next command names it.
        let _ = fs::remove_file(&self.0);
    }
}

/// Replaces a file atomically. It keeps its owner and mode; a new one is private.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    let mut file = tempfile::NamedTempFile::new_in(osutil::fs::parent(path))?;
    if let Ok(old) = fs::metadata(path) {
        if !old.is_file() {
            return Err(io::Error::other("it is not a regular file"));
        }
        // Only root can give a file away, and only root needs to.
        let _ = std::os::unix::fs::fchown(file.as_file(), Some(old.uid()), Some(old.gid()));
        file.as_file().set_permissions(old.permissions())?;
    }
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    osutil::fs::sync_name(path)
}

#[cfg(test)]
mod tests;
