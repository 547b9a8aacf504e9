//! A worker's certificates under a clock that is ahead.
//!
//! - If only the worker's clock is ahead, its certificates seem to have expired, and so does the server's. It waits.
//!   It also waits while no server responds, or while one still accepts the certificates.
//! - If the server's is ahead too, the worker renews early, and gets certificates that are not valid yet once the
//!   clocks are corrected. It cannot authenticate to get others, so each renewal keeps the pair that it replaces.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use futures::future::join_all;
use jiff::Timestamp;
use pki::CertificateInfo;

use super::connection::{KeyPair, unverified_chain};
use super::credentials;
use super::csr::Kind;
use super::own_node::{self, OwnNode};
use super::servers::Known;
use crate::operations::admin::block_on;

/// The extension of the file with a replaced key and, after it, its certificate.
const PREVIOUS: &str = "previous";
const CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----";
const TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A token may lead to other servers than the known ones. Each failed attempt may leave a CSR behind.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// By this machine's clock, even the certificate of a running server has expired.
#[derive(Debug, thiserror::Error)]
#[error(
    "the clock reads {}, when the certificates of this node and of its server have expired: waiting until the clock of \
     either machine is corrected",
    .0.strftime("%F %T UTC")
)]
pub(crate) struct Ahead(Timestamp);

/// Whether the node's certificate has only expired because the clock is ahead of its servers'.
pub(crate) async fn ahead(data_dir: &Path) -> Option<Ahead> {
    if !seems_expired(data_dir) {
        return None;
    }
    let found = server_certificates(data_dir).await;
    let is_ahead = !found.is_empty() && found.iter().all(|pem| has_expired(pem));
    is_ahead.then(|| Ahead(Timestamp::now()))
}

/// Runs `enroll`, and repeats it for as long as it fails and the expiry of the node's certificate is in doubt.
pub(crate) fn retry_while_in_doubt<T>(
    data_dir: &Path,
    enroll: impl Fn() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let is_in_doubt = || block_on(async { Ok(is_expiry_in_doubt(data_dir).await) });
    loop {
        // This comes first, because the clock may be corrected during the attempt.
        if !is_in_doubt()? {
            return enroll();
        }
        let error = match enroll() {
            Ok(enrolled) => return Ok(enrolled),
            Err(error) => error,
        };
        tracing::warn!(
            "the clock reads {}, and no server confirms an expiry, so the node waits: {error:#}",
            Timestamp::now().strftime("%F %T UTC")
        );
        if let Some(reason) = block_on(async { Ok(ahead(data_dir).await) })? {
            tracing::warn!("{reason}");
        }
        let failed = Instant::now();
        while failed.elapsed() < RETRY_INTERVAL && is_in_doubt()? {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

/// Whether the node's certificate has expired by this clock, while no server rejects it.
async fn is_expiry_in_doubt(data_dir: &Path) -> bool {
    if !seems_expired(data_dir) {
        return false;
    }
    let response = own_node::read(data_dir, TIMEOUT).await;
    !matches!(response, Ok((_, OwnNode::Rejected))) && !has_missed_rotation(data_dir).await
}

/// Whether all servers that respond have an unknown CA. No correction of a clock lets the node return then.
async fn has_missed_rotation(data_dir: &Path) -> bool {
    let Ok(bundle) = credentials::read(&credentials::ca_path(data_dir)) else {
        return false;
    };
    let is_known = |pem: &String| pki::certificates(&bundle).any(|ca| pki::is_signed(pem, ca));
    let found = server_certificates(data_dir).await;
    !found.is_empty() && !found.iter().any(is_known)
}

fn seems_expired(data_dir: &Path) -> bool {
    credentials::load(data_dir, Kind::Kubelet).is_ok_and(|pair| has_expired(&pair.cert))
}

fn has_expired(pem: &str) -> bool {
    CertificateInfo::of(pem).is_ok_and(|info| info.not_after() <= SystemTime::now())
}

/// The unverified certificates of the known servers that respond.
async fn server_certificates(data_dir: &Path) -> Vec<String> {
    let presented = async |url: &String| {
        let chain = tokio::time::timeout(TIMEOUT, unverified_chain(url)).await;
        chain.ok()??.into_iter().next()
    };
    let urls = Known::read(data_dir).unwrap_or_default().urls;
    let found = join_all(urls.iter().map(presented)).await;
    found.into_iter().flatten().collect()
}

/// Returns to the previous certificates, if the present ones are not valid yet, and a server agrees by rejecting them.
pub(crate) async fn fall_back(data_dir: &Path) -> anyhow::Result<()> {
    // The kubelet's is last, so that an interruption is made up for.
    let kinds = [Kind::Serving, Kind::Proxy, Kind::Kubelet];
    let better = kinds.map(|kind| Some((kind, better_pair(data_dir, kind)?)));
    let [.., Some(_)] = &better else {
        return Ok(());
    };
    let response = own_node::read(data_dir, TIMEOUT).await;
    if !matches!(response, Ok((_, OwnNode::Rejected))) {
        return Ok(());
    }
    let url = credentials::url(data_dir)?;
    let ca = credentials::read(&credentials::ca_path(data_dir))?;
    for (kind, pair) in better.into_iter().flatten() {
        credentials::save(data_dir, kind, &pair, &url, &ca)?;
        tracing::warn!(
            certificate = kind.stem(),
            "the certificate is not valid yet, returning to the previous one"
        );
    }
    Ok(())
}

/// Keeps a pair that is about to be replaced.
pub(super) fn keep_previous(data_dir: &Path, kind: Kind) -> anyhow::Result<()> {
    // A damaged one is of no use later.
    let Ok(KeyPair { cert, key }) = credentials::load(data_dir, kind) else {
        return Ok(());
    };
    let path = credentials::path(data_dir, kind, PREVIOUS);
    credentials::write(&path, &format!("{key}{cert}"))
}

/// The previous pair, if that is valid and the present one is not valid yet.
fn better_pair(data_dir: &Path, kind: Kind) -> Option<KeyPair> {
    let now = SystemTime::now();
    let present = credentials::load(data_dir, kind).ok()?.info().ok()?;
    let text = credentials::read(&credentials::path(data_dir, kind, PREVIOUS)).ok()?;
    let (key, cert) = text.split_at(text.find(CERTIFICATE)?);
    let previous = KeyPair {
        cert: cert.to_owned(),
        key: key.to_owned(),
    };
    let info = previous.info().ok()?;
    let is_valid = (info.issued()..info.not_after()).contains(&now);
    (is_valid && present.issued() > now).then_some(previous)
}
