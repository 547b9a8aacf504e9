//! A Kubernetes control plane for tests: the API server and its store, started by `pintle up --no-node`.

use std::path::PathBuf;

use crate::{ControlPlane, Error};

/// A running control plane, which is stopped and removed on drop. It uses the default ports, so each network namespace
/// can have only one: see [`crate::netns`].
pub struct Kubernetes {
    plane: ControlPlane,
}

impl Kubernetes {
    /// Starts the control plane and waits until it is ready.
    ///
    /// # Errors
    /// [`Error::NoBinary`] if `pintle` is not built; [`Error::Exited`] or [`Error::NotReady`] with the end of its log.
    pub fn start() -> Result<Self, Error> {
        // The tests write the status of Services and bind volumes themselves.
        let flags = ["--disable=gateway-api,ingress,load-balancer,local-storage"];
        ControlPlane::try_start(&flags).map(|plane| Self { plane })
    }

    /// The path of the admin kubeconfig.
    #[must_use]
    pub fn kubeconfig(&self) -> PathBuf {
        self.plane.kubeconfig()
    }
}
