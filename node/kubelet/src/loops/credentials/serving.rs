//! The serving certificate of `serverTLSBootstrap`: requested for the Node's addresses, and again when those change or
//! most of its lifetime is over. While there is no valid one, the server presents its usual certificate.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;
use reconcile::Backoff;
use reconcile::process::Failure;
use tokio::sync::watch;

use super::certificate::{Certificate, Purpose};
use super::{MIN_DELAY, csr};
use crate::state::shared::Shared;

/// How often the certificate is compared with the clock and the Node.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Every attempt leaves a CertificateSigningRequest behind.
const MAX_BACKOFF: Duration = Duration::from_secs(300);

/// The acceptor with the issued certificate, and when that expires.
pub(crate) type Issued = Option<(tls::Server, Timestamp)>;

/// Keeps a certificate in `dir` and publishes it, for as long as it is polled. `tls` has the versions and suites.
pub(crate) async fn rotate(
    shared: &Shared,
    dir: &Path,
    mut tls: tls::Settings,
    issued: watch::Sender<Issued>,
) {
    (tls.cert, tls.key) = (Purpose::Server.current(dir), Purpose::Server.current(dir));
    let current = issued.subscribe();
    let errors =
        crate::base::certificate_metrics::server(move || Some(current.borrow().as_ref()?.1));
    let publish = |certificate: Certificate| -> Result<Certificate, Failure> {
        issued.send_replace(Some((
            tls::Server::with_unverified_client_cert(&tls)?,
            certificate.not_after,
        )));
        Ok(certificate)
    };
    let stored = Certificate::load(dir, Purpose::Server)
        .and_then(publish)
        .ok();
    let mut covered = stored.map(|it| (it.renewal_time(rand::random()), it.names));
    let node = &shared.config.node_name;
    let mut backoff = Backoff::new(MIN_DELAY, MAX_BACKOFF);
    loop {
        let wanted = names(shared);
        let is_current = covered
            .as_ref()
            .is_some_and(|(due, names)| Timestamp::now() < *due && wanted.is_subset(names));
        if is_current || wanted.is_empty() {
            tokio::time::sleep(CHECK_INTERVAL).await;
            continue;
        }
        let requested = tokio::select! {
            requested = csr::request(&shared.client, node, Purpose::Server, Vec::from_iter(wanted.clone())) => requested,
            () = names_change(shared, &wanted) => continue,
        };
        let stored = requested.and_then(|it| it.store(dir, Purpose::Server).map(|()| it));
        backoff.increase();
        match stored.and_then(publish) {
            Ok(certificate) => {
                tracing::info!(expires = %certificate.not_after, "obtained a new serving certificate");
                let due = certificate.renewal_time(rand::random());
                if due > Timestamp::now() {
                    backoff.reset();
                }
                // A signer that drops a name would drop it again.
                covered = Some((due, wanted));
            }
            Err(error) => {
                errors.inc();
                shared
                    .failures
                    .warn("obtain a serving certificate", node, error);
            }
        }
        tokio::time::sleep(backoff.delay()).await;
    }
}

async fn names_change(shared: &Shared, known: &BTreeSet<String>) {
    while names(shared) == *known {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// The Node's host names, and its IP addresses in their canonical form.
fn names(shared: &Shared) -> BTreeSet<String> {
    let addresses = shared
        .node()
        .and_then(|node| node.status.as_ref()?.addresses.clone());
    let names = addresses.into_iter().flatten().map(|it| it.address);
    let canonical = |name: String| name.parse::<IpAddr>().map_or(name, |ip| ip.to_string());
    names.filter(|it| !it.is_empty()).map(canonical).collect()
}
