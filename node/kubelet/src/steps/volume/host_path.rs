//! Paths of the host that pods mount. Their file system may have stopped responding, so the async functions wait for it
//! on a thread of their own.

use std::fs;
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use k8s_openapi::api::core::v1::HostPathVolumeSource;

use super::Error;

/// As [`check`], for async code.
pub(super) async fn set_up(source: HostPathVolumeSource) -> Result<PathBuf, Error> {
    let checked = faults::detached(move || check(&source).map(|()| source.path.into()));
    checked.await?
}

/// As [`fs::metadata`].
pub(super) async fn metadata(path: PathBuf) -> std::io::Result<fs::Metadata> {
    faults::detached(move || fs::metadata(path)).await?
}

/// Checks a `hostPath` against its `type`, or creates it.
pub(super) fn check(source: &HostPathVolumeSource) -> Result<(), Error> {
    let path = Path::new(&source.path);
    let kind = source.type_.as_deref().unwrap_or_default();
    let failed = |error: std::io::Error| Error::HostPath(source.path.clone(), error);
    match kind {
        "DirectoryOrCreate" if !path.exists() => {
            fs::create_dir_all(path).map_err(failed)?;
            return fs::set_permissions(path, fs::Permissions::from_mode(0o755)).map_err(failed);
        }
        "FileOrCreate" if !path.exists() => {
            fs::File::create(path).map_err(failed)?;
            return fs::set_permissions(path, fs::Permissions::from_mode(0o644)).map_err(failed);
        }
        _ => {}
    }
    let found = fs::metadata(path).ok().map(|metadata| metadata.file_type());
    let fits = |check: fn(&fs::FileType) -> bool| found.as_ref().is_some_and(check);
    let (fits, what) = match kind {
        "" => (true, ""),
        "Directory" | "DirectoryOrCreate" => (fits(fs::FileType::is_dir), "directory"),
        "File" | "FileOrCreate" => (fits(fs::FileType::is_file), "file"),
        "Socket" => (fits(|it| it.is_socket()), "socket"),
        "CharDevice" => (fits(|it| it.is_char_device()), "character device"),
        "BlockDevice" => (fits(|it| it.is_block_device()), "block device"),
        other => return Err(Error::Invalid(format!("{other} is an invalid volume type"))),
    };
    if fits {
        return Ok(());
    }
    let text = format!(
        "hostPath type check failed: {} is not a {what}",
        source.path
    );
    Err(Error::Invalid(text))
}
