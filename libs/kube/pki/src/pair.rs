//! A certificate with its key.

use std::path::PathBuf;

/// The paths and PEM contents of a certificate and its key.
#[derive(Clone, PartialEq, Eq)]
pub struct Pair {
    /// The certificate's path.
    pub cert: PathBuf,
    /// The key's path.
    pub key: PathBuf,
    /// The certificate, PEM-encoded.
    pub cert_pem: String,
    /// The key, PKCS #8.
    pub key_pem: String,
}

impl std::fmt::Debug for Pair {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut shown = f.debug_struct("Pair");
        shown.field("cert", &self.cert).finish_non_exhaustive()
    }
}
