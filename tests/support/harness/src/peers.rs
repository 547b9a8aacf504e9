//! Paths of the reference etcd binaries, for differential and interoperability tests.
//!
//! `cargo xtask peers` builds them into `target/peers/bin`; the environment variable
//! `PINTLE_PEERS_DIR` names another directory.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::{Error, target_dir};

/// The real etcd server.
///
/// # Errors
/// [`Error::NoBinary`] when it has not been built yet.
pub fn etcd() -> Result<PathBuf, Error> {
    find("etcd")
}

/// The real etcdctl.
///
/// # Errors
/// [`Error::NoBinary`] when it has not been built yet.
pub fn etcdctl() -> Result<PathBuf, Error> {
    find("etcdctl")
}

/// The real etcdutl.
///
/// # Errors
/// [`Error::NoBinary`] when it has not been built yet.
pub fn etcdutl() -> Result<PathBuf, Error> {
    find("etcdutl")
}

/// kubectl of the version whose API is served.
///
/// # Errors
/// [`Error::NoBinary`] when it has not been built yet.
pub fn kubectl() -> Result<PathBuf, Error> {
    find("kubectl")
}

/// Older versions of kubectl that tests use if they are installed.
const OLDER_KUBECTLS: std::ops::RangeInclusive<u32> = 27..=33;

/// kubectl of the version whose API is served, then the older versions that are installed beside the `kubectl` on
/// `PATH` as `kubectl.1.27` and so on. Missing versions are reported on stderr as skipped.
///
/// # Errors
/// As [`kubectl`].
pub fn kubectls() -> Result<Vec<PathBuf>, Error> {
    let mut found = vec![kubectl()?];
    let path = std::env::var("PATH").unwrap_or_default();
    let machines = path
        .split(':')
        .find_map(|dir| Path::new(dir).join("kubectl").canonicalize().ok());
    let dir = machines.and_then(|file| file.parent()?.read_dir().ok());
    for entry in dir.into_iter().flatten().filter_map(Result::ok) {
        if entry
            .file_name()
            .to_string_lossy()
            .starts_with("kubectl.1.")
        {
            found.push(entry.path());
        }
    }
    found[1..].sort();
    let names = OLDER_KUBECTLS.map(|minor| format!("kubectl.1.{minor}"));
    let missing: Vec<String> = names
        .filter(|name| !found.iter().any(|path| path.ends_with(name)))
        .collect();
    if !missing.is_empty() {
        crate::skipped(&format!("not installed: {}", missing.join(", ")));
    }
    Ok(found)
}

/// Debian's etcd, which still serves the v2 API.
///
/// # Errors
/// [`Error::NoBinary`] when it has not been unpacked yet.
pub fn etcd_of_api_2() -> Result<PathBuf, Error> {
    find("debian/etcd")
}

/// Debian's etcdctl, which still supports the v2 API.
///
/// # Errors
/// [`Error::NoBinary`] when it has not been unpacked yet.
pub fn etcdctl_of_api_2() -> Result<PathBuf, Error> {
    find("debian/etcdctl")
}

/// A `PATH` that has the servers and runtimes which the gate unpacks, such as containerd and busybox, before the machine's.
#[must_use]
pub fn path() -> OsString {
    let own = std::env::var_os("PATH").unwrap_or_default();
    let unpacked = directory().map(|it| it.join("debian"));
    std::env::join_paths(unpacked.into_iter().chain(std::env::split_paths(&own))).unwrap_or(own)
}

/// The static busybox of [`path`].
#[must_use]
pub fn busybox() -> PathBuf {
    which::which_in("busybox", Some(path()), ".").unwrap_or_else(|_| "busybox".into())
}

fn directory() -> Result<PathBuf, Error> {
    match std::env::var_os("PINTLE_PEERS_DIR") {
        Some(dir) => Ok(PathBuf::from(dir)),
        None => Ok(target_dir()?.join("peers/bin")),
    }
}

fn find(name: &str) -> Result<PathBuf, Error> {
    let path = directory()?.join(name);
    if path.is_file() {
        return Ok(path);
    }
    let hint = "build it by `cargo xtask peers`, or set PINTLE_PEERS_DIR".to_owned();
    Err(Error::NoBinary { path, hint })
}
