//! The standalone kubelet's API credentials: TLS bootstrap and client certificate rotation.
//!
//! ```text
//! bootstrap kubeconfig ─▶ CSR ─▶ <cert-dir>/kubelet-client-current.pem ─▶ kubeconfig
//!                          ▲                  │
//!                          └──────────────────┘ after 70% to 90% of its lifetime
//! ```
//!
//! The kubelet runs during the bootstrap, because the API server may be one of its static pods; its requests wait for
//! the certificate. The files are those of Kubernetes' kubelet, on which kubeadm relies.

mod certificate;
mod csr;
pub(crate) mod serving;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use kube::client::Body;
use kube::config::{Kubeconfig, KubeconfigError};
use kube::{Client, Config};
use reconcile::Backoff;
use reconcile::client::REQUEST_TIMEOUT;
use reconcile::process::Failure;
use serde_json::json;
use tokio::sync::watch;

use certificate::{Certificate, Purpose};

/// The delay after a renewal, and the initial backoff after a failed one.
const MIN_DELAY: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// How often the renewal time is compared with the wall clock, which may jump.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(300);

/// Where the credentials come from.
pub(crate) struct Sources {
    pub(crate) node: String,
    pub(crate) kubeconfig: PathBuf,
    pub(crate) bootstrap: Option<PathBuf>,
    /// An absolute path.
    pub(crate) cert_dir: PathBuf,
    pub(crate) rotates: bool,
}

/// Why the kubelet has no credentials.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{}: {}", .0.display(), .1)]
    Kubeconfig(PathBuf, Failure),
    #[error("{0}; and --bootstrap-kubeconfig {1}")]
    Neither(Box<Error>, Box<Error>),
}

/// A client with the current credentials.
#[derive(Clone)]
struct Connection {
    config: Config,
    client: Client,
    /// When the client certificate expires; `None` for other credentials.
    expires: Option<Timestamp>,
}

/// Returns the kubelet's client, and spawns the task that obtains or renews its certificate if one is needed. Call it
/// once in a process.
pub(crate) async fn connect(sources: Sources) -> Result<Client, Error> {
    let (own, certificate) = match (sources.load_own().await, &sources.bootstrap) {
        (Ok((own, certificate)), _) => (Some(own), certificate),
        (Err(error), None) => return Err(error),
        (Err(error), Some(bootstrap)) => {
            if let Err(also) = read(bootstrap).await {
                return Err(Error::Neither(Box::new(error), Box::new(also)));
            }
            tracing::info!(
                cause = %error,
                "requesting a client certificate with the bootstrap kubeconfig"
            );
            (None, None)
        }
    };
    if let Some(own) = &own
        && !sources.rotates
        && sources.bootstrap_for(Some(own)).is_none()
    {
        return Ok(own.client.clone());
    }
    let renewal = certificate
        .filter(|_| sources.rotates)
        .map(|it| it.renewal_time(rand::random()));
    let (sender, receiver) = watch::channel(own);
    tokio::spawn(sources.rotate(sender, renewal));
    let service = tower::service_fn(move |request| send(receiver.clone(), request));
    Ok(Client::new(service, "default"))
}

impl Sources {
    /// Connects with `--kubeconfig`, or with a newer certificate from an earlier rotation.
    async fn load_own(&self) -> Result<(Connection, Option<Certificate>), Error> {
        let (_, config) = read(&self.kubeconfig).await?;
        let failed = |error: Failure| Error::Kubeconfig(self.kubeconfig.clone(), error);
        let mut certificate = Certificate::of_kubeconfig(&config.auth_info).ok();
        if self.rotates {
            match (
                Certificate::load(&self.cert_dir, Purpose::Client),
                &certificate,
            ) {
                (Ok(stored), own)
                    if own
                        .as_ref()
                        .is_none_or(|own| own.not_before <= stored.not_before) =>
                {
                    certificate = Some(stored);
                }
                // kubeadm points the kubeconfig at the stored certificate once that exists.
                (_, Some(own)) => own.store(&self.cert_dir, Purpose::Client).map_err(failed)?,
                (_, None) => {}
            }
        }
        let connection = Connection::new(config, certificate.as_ref()).map_err(failed)?;
        Ok((connection, certificate))
    }

    /// The bootstrap kubeconfig, if there is one and the kubelet's own credentials are missing or expired.
    fn bootstrap_for(&self, own: Option<&Connection>) -> Option<&Path> {
        let is_valid = own.is_some_and(|own| own.expires.is_none_or(|end| Timestamp::now() < end));
        self.bootstrap.as_deref().filter(|_| !is_valid)
    }

    /// Obtains a certificate at `renewal`, or at once, and renews it for as long as the kubelet runs.
    async fn rotate(
        self,
        current: watch::Sender<Option<Connection>>,
        mut renewal: Option<Timestamp>,
    ) {
        let connection = current.subscribe();
        let errors =
            crate::base::certificate_metrics::client(move || connection.borrow().as_ref()?.expires);
        let mut backoff = Backoff::new(MIN_DELAY, MAX_BACKOFF);
        loop {
            while let Some(left) = renewal.and_then(time_until) {
                tokio::time::sleep(left.min(CLOCK_CHECK_INTERVAL)).await;
            }
            let own = current.borrow().clone();
            match self.renew(own).await {
                Ok((connection, certificate)) => {
                    tracing::info!(expires = %certificate.not_after, "obtained a new client certificate");
                    current.send_replace(Some(connection));
                    if !self.rotates {
                        return;
                    }
                    renewal = Some(certificate.renewal_time(rand::random()));
                    backoff.reset();
                }
                Err(error) => {
                    errors.inc();
                    tracing::warn!(%error, "failed to obtain a client certificate, retrying");
                    backoff.increase();
                }
            }
            tokio::time::sleep(backoff.delay()).await;
        }
    }

    async fn renew(&self, own: Option<Connection>) -> Result<(Connection, Certificate), Failure> {
        let (file, requester) = match self.bootstrap_for(own.as_ref()) {
            Some(path) => {
                let (file, config) = read(path).await?;
                (Some(file), Connection::new(config, None)?)
            }
            None => (None, own.ok_or("the kubelet has no credentials")?),
        };
        let certificate =
            csr::request(&requester.client, &self.node, Purpose::Client, Vec::new()).await?;
        let connection = Connection::new(requester.config, Some(&certificate))?;
        certificate.store(&self.cert_dir, Purpose::Client)?;
        if let Some(file) = file {
            let path = self.kubeconfig.display();
            self.write_kubeconfig(&file)
                .map_err(|error| format!("failed to write {path}: {error}"))?;
        }
        Ok((connection, certificate))
    }

    /// Writes `--kubeconfig`, with the cluster of the bootstrap kubeconfig and the stored certificate.
    fn write_kubeconfig(&self, bootstrap: &Kubeconfig) -> Result<(), Failure> {
        let mut contexts = bootstrap.contexts.iter();
        let context = contexts.find(|it| Some(&it.name) == bootstrap.current_context.as_ref());
        let name = context
            .and_then(|it| it.context.as_ref())
            .map(|it| &it.cluster);
        let cluster = bootstrap.clusters.iter().find(|it| Some(&it.name) == name);
        let cluster = cluster.ok_or("the bootstrap kubeconfig has no current cluster")?;
        let stored = Purpose::Client.current(&self.cert_dir);
        let file = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "default-cluster", "cluster": cluster.cluster}],
            "users": [{"name": "default-auth", "user": {"client-certificate": stored, "client-key": stored}}],
            "contexts": [{
                "name": "default-context",
                "context": {"cluster": "default-cluster", "user": "default-auth", "namespace": "default"},
            }],
            "current-context": "default-context",
        });
        std::fs::create_dir_all(osutil::fs::parent(&self.kubeconfig))?;
        Ok(osutil::fs::write_private(
            &self.kubeconfig,
            api::wire::yaml::write(&file).as_bytes(),
        )?)
    }
}

impl Connection {
    /// Connects with `certificate`, or else with the credentials of `config`.
    fn new(mut config: Config, certificate: Option<&Certificate>) -> Result<Self, Failure> {
        if let Some(certificate) = certificate {
            config.auth_info = certificate.auth_info()?;
        }
        reconcile::client::set_user_agent(&mut config, "kubelet");
        Ok(Self {
            client: reconcile::client::connect(config.clone())?,
            config,
            expires: certificate.map(|it| it.not_after),
        })
    }
}

async fn read(path: &Path) -> Result<(Kubeconfig, Config), Error> {
    let failed = |error: KubeconfigError| Error::Kubeconfig(path.to_owned(), Box::new(error));
    // Relative paths in the file are resolved against its directory, and may be copied to another file.
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let file = reconcile::client::read_kubeconfig(&absolute).map_err(failed)?;
    let config = reconcile::client::config(file.clone()).await;
    Ok((file, config.map_err(failed)?))
}

/// Sends a request with the current credentials, once there are any.
async fn send(
    mut current: watch::Receiver<Option<Connection>>,
    request: http::Request<Body>,
) -> Result<http::Response<Body>, Failure> {
    let client = async {
        let connection = current.wait_for(Option::is_some).await.ok()?;
        connection.as_ref().map(|it| it.client.clone())
    };
    let client = tokio::time::timeout(REQUEST_TIMEOUT, client)
        .await
        .ok()
        .flatten();
    let client = client.ok_or("the TLS bootstrap has not finished")?;
    Ok(client.send(request).await?)
}

/// `None` if the time has come.
fn time_until(time: Timestamp) -> Option<Duration> {
    let left = Duration::try_from(time.duration_since(Timestamp::now()));
    left.ok().filter(|left| !left.is_zero())
}
