//! Where an image archive comes from: a file, a pipe, or Docker or Podman by the image's name.
//!
//! A runtime imports by path and reads an archive out of order, so a stream is first copied to a temporary file.

use std::fs::{self, File};
use std::io::{self, IsTerminal as _, Read};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use reconcile::call::array;
use runtime::image::qualified_name;
use serde_json::Value;
use tempfile::NamedTempFile;

use crate::host::caller::Caller;

/// The programs whose `save` writes an archive, in the order in which they are tried.
const ENGINES: [&str; 2] = ["docker", "podman"];
/// An argument with one of these endings is never taken for an image name.
const ARCHIVE_SUFFIXES: [&str; 6] = [".tar", ".tgz", ".gz", ".zst", ".xz", ".oci"];
/// As many as the engines print of an image's ID.
const MIN_ID_DIGITS: usize = 12;

/// Why an argument yields no archive.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to find {}", .0.display())]
    Find(PathBuf, #[source] io::Error),
    #[error("failed to copy {what} to a temporary file in {}", dir.display())]
    Copy {
        what: String,
        dir: PathBuf,
        source: io::Error,
    },
    #[error(
        "standard input is a terminal: pipe an archive into it, such as the output of `docker save IMAGE`"
    )]
    Terminal,
    #[error("{0} is empty: check the command that writes it")]
    Empty(String),
    #[error(
        "{0} is not a file, and neither docker nor podman is on PATH to provide an image of that name"
    )]
    NoEngine(String),
    #[error("{name} is not a file, and no image of that name could be saved: {}", causes.join("; "))]
    NotSaved { name: String, causes: Vec<String> },
}

/// An archive that a runtime can read by its absolute path. A temporary copy is removed on drop.
#[derive(Debug)]
pub(crate) enum Archive {
    Given(PathBuf),
    Copied(NamedTempFile),
    /// What Docker or Podman has saved for this name.
    Saved(NamedTempFile, String),
}

impl Archive {
    /// Resolves an argument: `-` for standard input, a path, or else the name of an image in Docker or Podman.
    /// Copies are made in `temp_dir`, which the runtime must be able to read.
    pub(crate) fn open(argument: &Path, temp_dir: &Path) -> Result<Self, Error> {
        if argument == Path::new("-") {
            if io::stdin().is_terminal() {
                return Err(Error::Terminal);
            }
            return copy("standard input", Ok(io::stdin().lock()), temp_dir);
        }
        match (fs::metadata(argument), image_name(argument)) {
            // `docker build -t app app` leaves a directory with the image's name.
            (Ok(found), Some(name)) if found.is_dir() && !is_layout(argument) => {
                save(name, engines(), temp_dir)
            }
            (Ok(found), _) => match stable_path(argument, &found) {
                Some(path) => Ok(Self::Given(path)),
                None => {
                    let what = argument.display().to_string();
                    copy(&what, File::open(argument), temp_dir)
                }
            },
            (Err(error), Some(name)) if error.kind() == io::ErrorKind::NotFound => {
                save(name, engines(), temp_dir)
            }
            (Err(error), _) => Err(Error::Find(argument.to_owned(), error)),
        }
    }

    /// The absolute path of the archive.
    pub(crate) fn path(&self) -> &Path {
        match self {
            Self::Given(path) => path,
            Self::Copied(file) | Self::Saved(file, _) => file.path(),
        }
    }

    /// The name that was typed, if the archive lacks it. Podman saves `app:1` as `localhost/app:1`, and neither engine
    /// saves a name with a digest.
    pub(crate) fn lost_name(&self) -> Option<String> {
        let Self::Saved(file, typed) = self else {
            return None;
        };
        let digits = typed.trim_start_matches("sha256:");
        if digits.len() >= MIN_ID_DIGITS && digits.bytes().all(|it| it.is_ascii_hexdigit()) {
            return None;
        }
        let mut archive = tar::Archive::new(file.reopen().ok()?);
        let mut entries = archive.entries_with_seek().ok()?.flatten();
        let manifest =
            entries.find(|it| it.path().is_ok_and(|path| path.ends_with("manifest.json")))?;
        let [image]: [Value; 1] = serde_json::from_reader(manifest).ok()?;
        let name = qualified_name(typed).ok()?;
        let mut tags = array(&image, "/RepoTags").iter().filter_map(Value::as_str);
        let is_kept = tags.any(|tag| qualified_name(tag).is_ok_and(|it| it == name));
        (!is_kept).then_some(name)
    }
}

/// Docker or Podman, and the user who runs it unless that is this process's.
struct Engine {
    command: Command,
    user: Option<&'static Caller>,
}

impl From<Command> for Engine {
    fn from(command: Command) -> Self {
        Self {
            command,
            user: None,
        }
    }
}

impl Engine {
    fn save(mut self, name: &str, archive: File) -> io::Result<Output> {
        self.command.args(["save", name]);
        self.command.stdin(Stdio::null()).stdout(archive);
        match self.user {
            Some(user) => user.run(|| self.command.output())?,
            None => self.command.output(),
        }
    }
}

/// The argument, if it can be meant as the name of an image.
fn image_name(argument: &Path) -> Option<&str> {
    argument.to_str().filter(|text| {
        !text.starts_with(['/', '.', '-'])
            && !ARCHIVE_SUFFIXES.iter().any(|end| text.ends_with(end))
            && qualified_name(text).is_ok()
    })
}

fn is_layout(dir: &Path) -> bool {
    dir.join("oci-layout").exists()
}

/// The path under which another process finds the same file; none for a pipe or a deleted file.
fn stable_path(argument: &Path, found: &fs::Metadata) -> Option<PathBuf> {
    let path = fs::canonicalize(argument).ok()?;
    let there = fs::metadata(&path).ok()?;
    let is_same = (there.dev(), there.ino()) == (found.dev(), found.ino());
    (is_same && (found.is_file() || found.is_dir())).then_some(path)
}

fn copy(what: &str, stream: io::Result<impl Read>, dir: &Path) -> Result<Archive, Error> {
    let copied = stream.and_then(|mut stream| {
        let mut file = temp_file(dir)?;
        Ok((osutil::disk::copy(&mut stream, file.as_file_mut())?, file))
    });
    match copied.map_err(copy_error(what, dir))? {
        (0, _) => Err(Error::Empty(what.to_owned())),
        (_, file) => Ok(Archive::Copied(file)),
    }
}

/// The engines to try. The caller's Docker context and rootless Podman have images that root's do not.
fn engines() -> Vec<Engine> {
    let mut engines = Vec::new();
    for program in ENGINES {
        if let Some(caller) = Caller::get() {
            let mut command = caller.command(program);
            command.current_dir("/");
            engines.push(Engine {
                command,
                user: Some(caller),
            });
        }
        engines.push(Command::new(program).into());
    }
    engines
}

/// Runs `save` of each engine until one has the image.
fn save(name: &str, engines: Vec<Engine>, dir: &Path) -> Result<Archive, Error> {
    let mut causes = Vec::new();
    for engine in engines {
        let file = temp_file(dir).map_err(copy_error(name, dir))?;
        let output = file.as_file().try_clone().map_err(copy_error(name, dir))?;
        let program = engine.command.get_program().display().to_string();
        let cause = match engine.save(name, output) {
            Ok(ended) if ended.status.success() => {
                return Ok(Archive::Saved(file, name.to_owned()));
            }
            Ok(ended) => {
                let stderr = String::from_utf8_lossy(&ended.stderr);
                let last = stderr.trim().lines().last();
                last.map_or_else(|| ended.status.to_string(), str::to_owned)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => error.to_string(),
        };
        causes.push(format!("{program}: {cause}"));
    }
    causes.dedup();
    let name = name.to_owned();
    Err(match causes.is_empty() {
        true => Error::NoEngine(name),
        false => Error::NotSaved { name, causes },
    })
}

fn temp_file(dir: &Path) -> io::Result<NamedTempFile> {
    NamedTempFile::with_prefix_in(".pintle-image", std::path::absolute(dir)?)
}

fn copy_error(what: &str, dir: &Path) -> impl FnOnce(io::Error) -> Error {
    let (what, dir) = (what.to_owned(), dir.to_owned());
    |source| Error::Copy { what, dir, source }
}

#[cfg(test)]
mod tests;
