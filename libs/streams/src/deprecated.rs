//! Deprecated aliases of renamed public items.

use crate::server::{End, Ending};

impl Ending {
    /// The former name of [`Ending::finish`].
    #[deprecated(note = "renamed to `finish`")]
    pub async fn tell(self, end: End) {
        self.finish(end).await;
    }
}
