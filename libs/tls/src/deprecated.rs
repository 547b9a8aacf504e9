//! Deprecated aliases of renamed public items.

pub(crate) mod in_root {
    /// The former name of [`go_error_text`](crate::go_error_text).
    #[deprecated(note = "renamed to `go_error_text`")]
    #[must_use]
    pub fn told(error: &std::io::Error) -> Option<String> {
        crate::go_error_text(error)
    }
}
