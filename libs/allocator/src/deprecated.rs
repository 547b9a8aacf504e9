//! Deprecated aliases of renamed public items.

/// Renamed to [`crate::start_background_thread`].
#[deprecated(note = "renamed to `start_background_thread`")]
pub fn give_back() {
    crate::start_background_thread();
}
