//! Errors of reading, writing and generating certificates and keys.

use std::io;
use std::path::{Path, PathBuf};

/// Why certificates cannot be issued or stored.
#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    /// A file cannot be read.
    #[error("cannot read {}: {why}", .path.display())]
    Read {
        /// The file that could not be read.
        path: PathBuf,
        /// The underlying I/O error.
        why: io::Error,
    },
    /// A file or directory cannot be written.
    #[error("cannot write {}: {why}", .path.display())]
    Write {
        /// The file that could not be written.
        path: PathBuf,
        /// The underlying I/O error.
        why: io::Error,
    },
    /// A CA file is malformed. It is never replaced, since that would invalidate all certificates that it signed.
    #[error("{}: {why}", .path.display())]
    Malformed {
        /// The malformed file.
        path: PathBuf,
        /// A description of the problem.
        why: String,
    },
    /// Only one of a CA's certificate and key exists.
    #[error("{} exists, but {} is missing", .found.display(), .missing.display())]
    Half {
        /// The existing file.
        found: PathBuf,
        /// The missing file.
        missing: PathBuf,
    },
    /// A certificate or key cannot be made.
    #[error("cannot generate {what}: {why}")]
    Make {
        /// The name of the certificate or key.
        what: String,
        /// The cause of the failure.
        why: String,
    },
}

/// Why a PEM text does not hold what it should. The messages hold nothing of a key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PemError {
    /// The parser's complaint about a certificate.
    #[error("{0}")]
    Malformed(String),
    /// The first block has this label.
    #[error("found {0} instead of a certificate")]
    NoCertificate(String),
    /// No block is a private key that the signer takes.
    #[error(
        "no supported private key: expected an unencrypted RSA key of 2048 to 4096 bits, an ECDSA key on P-256 or \
         P-384, or an Ed25519 key, in PEM"
    )]
    NoKey,
}

impl PkiError {
    pub(crate) fn read(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |why| Self::Read { path, why }
    }

    pub(crate) fn write(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |why| Self::Write { path, why }
    }

    pub(crate) fn malformed(path: &Path, why: impl ToString) -> Self {
        Self::Malformed {
            path: path.to_owned(),
            why: why.to_string(),
        }
    }

    pub(crate) fn make<E: ToString>(what: &str) -> impl FnOnce(E) -> Self {
        move |why| Self::Make {
            what: what.to_owned(),
            why: why.to_string(),
        }
    }
}
