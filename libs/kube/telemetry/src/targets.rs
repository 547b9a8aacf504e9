//! Scrape targets of the components that have no port, because they share a process with an API server or a kubelet.
//!
//! Those two serve them as `/metrics?component=NAME`, to every client that may get their own `/metrics`. A path would
//! need an RBAC rule that monitoring charts do not have.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use http::StatusCode;
use parking_lot::Mutex;

/// The query parameter that selects a target.
pub const PARAMETER: &str = "component";

/// The prefixes of the metrics in the process-wide registry that only the kubelet exports.
const OF_NODE: [&str; 8] = [
    "kubelet_",
    "kubeproxy_",
    "pintle_floating_",
    "pintle_volume_problem",
    "pintle_volumes_",
    "rest_client_",
    "storage_operation_",
    "volume_manager_",
];
/// Those that both export, since a process may have either alone.
const OF_PROCESS: [&str; 2] = ["pintle_certificate_", "pintle_panics_"];

static TARGETS: Mutex<BTreeMap<(Host, &'static str), Render>> = Mutex::new(BTreeMap::new());

type Render = Arc<dyn Fn() -> BoxFuture<'static, io::Result<String>> + Send + Sync>;

/// A component that serves the metrics of others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Host {
    /// For the control plane.
    ApiServer,
    /// For a node's components.
    Kubelet,
}

/// Why a target has no metrics.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ScrapeError {
    /// With the requested name and the known ones.
    #[error("no component {0:?} runs here: expected one of {1:?}")]
    Unknown(String, Vec<&'static str>),
    /// With the component's name and the cause.
    #[error("failed to collect the metrics of {0}: {1}")]
    Failed(String, io::Error),
}

impl ScrapeError {
    /// The status of the response.
    #[must_use]
    pub fn status(&self) -> StatusCode {
        match self {
            Self::Unknown(..) => StatusCode::NOT_FOUND,
            Self::Failed(..) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

impl Host {
    /// Adds or replaces a target.
    pub fn register<F>(
        self,
        component: &'static str,
        render: impl Fn() -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = io::Result<String>> + Send + 'static,
    {
        let render: Render = Arc::new(move || render().boxed());
        TARGETS.lock().insert((self, component), render);
    }

    /// Renders a target.
    ///
    /// # Errors
    /// This host has none of that name, or the component does not respond.
    pub async fn scrape(self, component: &str) -> Result<String, ScrapeError> {
        let rendering = self.find(component)?();
        rendering
            .await
            .map_err(|error| ScrapeError::Failed(component.to_owned(), error))
    }

    /// Whether this host's plain `/metrics` has a metric of the process-wide registry.
    #[must_use]
    pub fn exports(self, metric: &str) -> bool {
        let is_in = |prefixes: &[&str]| prefixes.iter().any(|it| metric.starts_with(it));
        is_in(&OF_PROCESS) || is_in(&OF_NODE) == (self == Self::Kubelet)
    }

    fn find(self, component: &str) -> Result<Render, ScrapeError> {
        let targets = TARGETS.lock();
        let own = targets.iter().filter(|((host, _), _)| *host == self);
        if let Some((_, render)) = own.clone().find(|((_, name), _)| *name == component) {
            return Ok(render.clone());
        }
        let known = own.map(|((_, name), _)| *name).collect();
        Err(ScrapeError::Unknown(component.to_owned(), known))
    }
}
