//! Renews a running node's certificates after two thirds of their lifetime, and its serving certificate also when the
//! node's address has changed. Once its copy of the CA certificate is as old, it fetches the renewed one.
//!
//! Timers stand still while a machine is suspended, so the wall clock is read again at least once a minute.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use kube::Client;
use kubelet::certificate_metrics;
use reconcile::{Backoff, call};

use super::connection::{KeyPair, connect_as};
use super::csr::{Identity, Kind, Requester};
use super::failover::{Connector, Failover, Open};
use super::{credentials, discovery, wrong_clock};
use crate::operations::join_token::format::Pin;
use crate::operations::join_token::objects::CA_PATH;
use crate::state::certificates;

const MIN_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(60);
/// Each failed attempt may leave a CSR behind.
const MAX_BACKOFF: Duration = Duration::from_secs(30 * 60);

/// A node's certificates and the clients that use them.
pub(crate) struct Rotation {
    pub(crate) data_dir: PathBuf,
    pub(crate) node: Identity,
    pub(crate) failover: Arc<Failover>,
    pub(crate) kubelet: Arc<Connector>,
    pub(crate) proxy: Arc<Connector>,
}

/// Opens clients that authenticate with `pair`.
pub(crate) fn opener(ca: &str, kind: Kind, pair: KeyPair) -> Open {
    let ca = ca.to_owned();
    let component = match kind {
        Kind::Proxy => "kube-proxy",
        Kind::Kubelet | Kind::Serving => "kubelet",
    };
    Box::new(move |url| connect_as(component, url, &ca, pair.auth()))
}

impl Rotation {
    /// Runs for as long as it is polled.
    pub(crate) async fn run(&self) {
        let client = self.failover.client(&self.kubelet);
        let mut backoff = Backoff::new(MIN_DELAY, MAX_BACKOFF);
        let client_errors = certificate_metrics::client(self.expiry(Kind::Kubelet));
        let server_errors = certificate_metrics::server(self.expiry(Kind::Serving));
        loop {
            if self.is_ca_due()
                && let Err(error) = self.refresh_ca(&client).await
            {
                tracing::warn!("failed to take the renewed CA certificate: {error:#}");
            }
            let mut has_failed = false;
            for kind in Kind::ALL {
                if self.time_to_renewal(kind).is_zero()
                    && let Err(error) = self.renew(&client, kind).await
                {
                    let error = format!("{error:#}");
                    tracing::warn!(certificate = kind.stem(), %error, "failed to renew certificate");
                    has_failed = true;
                    match kind {
                        Kind::Serving => server_errors.inc(),
                        Kind::Kubelet | Kind::Proxy => client_errors.inc(),
                    }
                }
            }
            let delay = if has_failed {
                backoff.increase();
                // There must be several more attempts before the kubelet's certificate expires.
                let left = self.time_to_expiry();
                left.map_or(MAX_DELAY, |left| backoff.delay().min(left / 8))
            } else {
                backoff.reset();
                let times = Kind::ALL.map(|kind| self.time_to_renewal(kind));
                // A certificate that is due on arrival means a clock that is far ahead.
                let times = times.into_iter().filter(|time| !time.is_zero());
                times.fold(MAX_DELAY, Duration::min)
            };
            tokio::time::sleep(delay.max(MIN_DELAY)).await;
        }
    }

    /// Returns a function that reads when a certificate expires.
    fn expiry(&self, kind: Kind) -> impl Fn() -> Option<jiff::Timestamp> + use<> {
        let data_dir = self.data_dir.clone();
        move || {
            let pair = credentials::load(&data_dir, kind).ok()?;
            pair.info().ok()?.not_after().try_into().ok()
        }
    }

    /// Zero also for a certificate that is missing, damaged or for another address.
    fn time_to_renewal(&self, kind: Kind) -> Duration {
        let Ok(info) = credentials::load(&self.data_dir, kind).and_then(|pair| pair.info()) else {
            return Duration::ZERO;
        };
        if kind == Kind::Serving
            && self
                .node
                .addresses
                .values()
                .any(|it| !info.addresses.contains(&it))
        {
            return Duration::ZERO;
        }
        let left = info.renewal_time().duration_since(SystemTime::now());
        left.unwrap_or_default()
    }

    /// The node's own certificates may last so long that their renewal comes after the CA's expiry.
    fn is_ca_due(&self) -> bool {
        certificates::read(&credentials::ca_path(&self.data_dir))
            .is_ok_and(|ca| ca.renewal_time() <= SystemTime::now())
    }

    /// `None` if the kubelet's certificate has expired.
    fn time_to_expiry(&self) -> Option<Duration> {
        let pair = credentials::load(&self.data_dir, Kind::Kubelet).ok()?;
        let end = pair.info().ok()?.not_after();
        end.duration_since(SystemTime::now()).ok()
    }

    /// Obtains a new certificate, and has the clients use it.
    pub(super) async fn renew(&self, client: &Client, kind: Kind) -> anyhow::Result<()> {
        ensure!(
            self.time_to_expiry().is_some(),
            "this node's certificate has expired: if the clock is right, restart `pintle join` with a new --token"
        );
        // The kubelet reads its serving certificate from two files, which match at all times only if the key stays.
        let previous = credentials::load(&self.data_dir, kind).ok();
        let previous = previous.filter(|_| kind == Kind::Serving);
        let requester = Requester {
            client,
            node: &self.node,
            is_admin: false,
        };
        let pair = requester.obtain(kind, previous.as_ref()).await?;
        let (ca, (url, _)) = (self.refresh_ca(client).await?, self.failover.current());
        wrong_clock::keep_previous(&self.data_dir, kind)?;
        credentials::save(&self.data_dir, kind, &pair, &url, &ca)?;
        self.reopen(&ca, kind, pair);
        tracing::info!(certificate = kind.stem(), "renewed certificate");
        Ok(())
    }

    fn reopen(&self, ca: &str, kind: Kind, pair: KeyPair) {
        match kind {
            Kind::Kubelet => self.kubelet.replace(opener(ca, kind, pair)),
            Kind::Proxy => self.proxy.replace(opener(ca, kind, pair)),
            Kind::Serving => {}
        }
    }

    /// Takes over the cluster's CA certificate if that has been renewed with the same key, and returns the one to use.
    /// The kubelet's server needs no update: it trusts the CA's name and key, whatever the dates.
    async fn refresh_ca(&self, client: &Client) -> anyhow::Result<String> {
        let path = credentials::ca_path(&self.data_dir);
        let config_map = call::get(client, CA_PATH).await.unwrap_or_default();
        // A key rotation may replace the file during the request.
        let own = credentials::read(&path)?;
        let published = discovery::bundle(&config_map);
        let end = |pem| Some(pki::CertificateInfo::of(pem).ok()?.not_after());
        if end(published) <= end(&own)
            || Pin::of(published).ok() != Pin::of(&own).ok()
            || !pki::is_endorsed(published, &own, "")
        {
            return Ok(own);
        }
        credentials::write(&path, published).context("failed to update the CA")?;
        for kind in [Kind::Kubelet, Kind::Proxy] {
            // The client of a damaged pair is reopened by its renewal.
            if let Ok(pair) = credentials::load(&self.data_dir, kind) {
                self.reopen(published, kind, pair);
            }
        }
        tracing::info!("took the renewed CA certificate");
        Ok(published.to_owned())
    }
}
