//! The lifetime of an upgraded connection, which outlasts its response.

use tokio::sync::watch;

/// An extension of a 101 response.
#[derive(Clone)]
pub(crate) struct Tunnel(watch::Receiver<()>);

impl Tunnel {
    /// Returns the extension, and a guard to hold while the connection is open.
    pub(crate) fn open() -> (Self, watch::Sender<()>) {
        let (guard, receiver) = watch::channel(());
        (Self(receiver), guard)
    }

    pub(crate) async fn closed(mut self) {
        // Nothing is ever sent, so this fails when the guard is dropped.
        let _ = self.0.changed().await;
    }
}
