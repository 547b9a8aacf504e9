//! Health of the control plane's components, for the deprecated `componentstatuses` resource.
//!
//! The scheduler and the controller manager are probed at their default ports on loopback, as in Kubernetes, unless
//! they run in this process.

use std::time::Duration;

use bytes::Bytes;
use http::Request;
use http_body_util::{BodyExt as _, Empty, Limited};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tower::BoxError;

use crate::cache::Cache;
use crate::connect::pass::{self, Way};
use crate::connect::{authority, dial};
use crate::storage::StoreError;

/// The names of the components, in the order in which they are listed.
pub(crate) const NAMES: [&str; 3] = ["controller-manager", "scheduler", "etcd-0"];
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// The most that is read of a health response.
const RESPONSE_MAX: usize = 10 * 1024;

type Check = Box<dyn Fn() -> bool + Send + Sync>;

/// The components that run in this process.
#[derive(Default)]
pub struct Components {
    in_process: Mutex<Vec<(&'static str, Check)>>,
}

/// Why a component is unhealthy.
#[derive(Debug, thiserror::Error)]
enum ProbeError {
    #[error("context deadline exceeded")]
    Timeout,
    #[error("{0} has stopped")]
    Stopped(String),
    #[error(transparent)]
    Store(StoreError),
    #[error("Get \"https://127.0.0.1:{0}/healthz\": {1}")]
    Get(u16, BoxError),
    #[error("HTTP probe failed with statuscode: {0}")]
    Status(u16),
}

impl Components {
    /// Declares that `scheduler` or `controller-manager` runs in this process, and how to see that it still does.
    pub fn register(
        &self,
        name: &'static str,
        is_running: impl Fn() -> bool + Send + Sync + 'static,
    ) {
        self.in_process.lock().push((name, Box::new(is_running)));
    }

    /// Probes one of [`NAMES`], and returns its ComponentStatus.
    pub(crate) async fn status(&self, cache: &Cache, name: &str) -> Value {
        let probed = tokio::time::timeout(PROBE_TIMEOUT, self.probe(cache, name)).await;
        let condition = match probed.unwrap_or(Err(ProbeError::Timeout)) {
            Ok(()) => json!({"type": "Healthy", "status": "True", "message": "ok"}),
            Err(error) => {
                json!({"type": "Healthy", "status": "False", "message": error.to_string()})
            }
        };
        json!({"metadata": {"name": name}, "conditions": [condition]})
    }

    async fn probe(&self, cache: &Cache, name: &str) -> Result<(), ProbeError> {
        let is_running = {
            let in_process = self.in_process.lock();
            let found = in_process.iter().find(|(known, _)| *known == name);
            found.map(|(_, is_running)| is_running())
        };
        match (is_running, name) {
            (Some(true), _) => Ok(()),
            (Some(false), _) => Err(ProbeError::Stopped(name.to_owned())),
            (None, "controller-manager") => probe_port(10257).await,
            (None, "scheduler") => probe_port(10259).await,
            (None, _) => {
                let key = format!("{}health", cache.prefix());
                let read = cache.store().get(key.as_bytes()).await;
                read.map(drop).map_err(ProbeError::Store)
            }
        }
    }
}

async fn probe_port(port: u16) -> Result<(), ProbeError> {
    match get_healthz(port).await {
        Ok(200..400) => Ok(()),
        Ok(code) => Err(ProbeError::Status(code)),
        Err(error) => Err(ProbeError::Get(port, error)),
    }
}

/// Returns the status code of `/healthz` on loopback. The components' certificates are self-signed by default, and are
/// not verified.
async fn get_healthz(port: u16) -> Result<u16, BoxError> {
    const HOST: &str = "127.0.0.1";
    let client = tls::Client::new(&tls::Settings::default(), tls::Trust::Anybody)?;
    let socket = dial::socket(HOST, port).await?;
    let way = Way {
        io: dial::secured(&client, HOST, socket).await?,
        authority: authority(HOST, port),
        target: "/healthz".to_owned(),
    };
    let (parts, ()) = Request::new(()).into_parts();
    let response = pass::send(way, parts, Empty::<Bytes>::new()).await?;
    let code = response.status().as_u16();
    // Read to the end, so that the component does not log a reset connection.
    let body = Limited::new(response.into_body(), RESPONSE_MAX);
    drop(body.collect().await);
    Ok(code)
}
