//! Deprecated aliases of renamed public items.

pub(crate) mod in_root {
    /// The former name of [`go_error_text`](crate::go_error_text).
    #[deprecated(note = "renamed to `go_error_text`")]
    #[must_use]
    pub fn told(error: &std::io::Error) -> Option<String> {
        crate::go_error_text(error)
    }
}

impl crate::Server {
    /// Renamed to [`Self::with_unverified_client_cert`].
    #[deprecated(note = "renamed to `with_unverified_client_cert`")]
    pub fn asking(settings: &crate::Settings) -> Result<Self, crate::Error> {
        Self::with_unverified_client_cert(settings)
    }

    /// Renamed to [`Self::peer_chain`].
    #[deprecated(note = "renamed to `peer_chain`")]
    pub fn shown<S>(
        stream: &crate::ServerStream<S>,
    ) -> Vec<rustls::pki_types::CertificateDer<'static>> {
        Self::peer_chain(stream)
    }
}
