//! Why the service was not installed or removed.

use std::io;
use std::path::PathBuf;

/// The error of `install` and `uninstall`.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("this machine does not run systemd: have its init system run `etcd`")]
    NoSystemd,
    #[error("managing the service requires root: run this with sudo")]
    NotRoot,
    #[error("{} was not written by Pintle: remove it first", .0.display())]
    ForeignUnit(PathBuf),
    #[error(
        "the package pintle-etcd provides this service: edit /etc/default/pintle-etcd, and enable or disable it with systemctl"
    )]
    Packaged,
    #[error("line {0} of /etc/default/pintle-etcd is not NAME=value on one line")]
    Syntax(usize),
    #[error("a service cannot use --{flag}: {reason}")]
    Flag {
        flag: &'static str,
        reason: &'static str,
    },
    #[error("the path {} is relative, and the service runs in /: make it absolute", .0.display())]
    Relative(PathBuf),
    #[error(
        "{} has the data of a cluster of one, so --initial-cluster would be ignored: for a new cluster give another --data-dir; \
         after `etcdctl member add` give --initial-cluster-state=existing",
        .0.display()
    )]
    Founded(PathBuf),
    #[error("the path {} is not UTF-8", .0.display())]
    NotUtf8(PathBuf),
    #[error("failed to read {}: {cause}", path.display())]
    Read { path: PathBuf, cause: io::Error },
    #[error("{0} needs a certificate and its key, or automatic TLS")]
    NoCertificate(String),
    #[error("failed to listen on {url}: {cause}; free that address, or choose another one")]
    Listen { url: String, cause: io::Error },
    #[error("the port of {0} belongs to pintle.service: choose another one")]
    Reserved(String),
    #[error("the service failed to start, and its files are as before: {0}")]
    Start(String),
    #[error("the service failed to start ({cause}), and so did the rollback: {rollback}")]
    Rollback {
        cause: String,
        rollback: osutil::systemd::Error,
    },
    #[error(
        "the service is installed and keeps trying, but is not ready after {0} s: see `journalctl -u pintle-etcd`"
    )]
    NotReady(u64),
    #[error(transparent)]
    Config(#[from] store::config::Error),
    #[error(transparent)]
    Cluster(#[from] store::cluster::InitialError),
    #[error(transparent)]
    DataDir(#[from] store::datadir::Error),
    #[error(transparent)]
    Tls(#[from] tls::Error),
    #[error(transparent)]
    Systemd(#[from] osutil::systemd::Error),
}

impl Error {
    pub(crate) fn read(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |cause| Self::Read { path, cause }
    }
}
