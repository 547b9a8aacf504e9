//! The server's identity Lease in `kube-system`, by which tools count the live API servers, and the collection of those
//! that dead servers have left.

use std::time::{Duration, Instant};

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::fault::Result;
use crate::retry::Retry;
use crate::server::{Gvr, Server, Write};

const LEASES: Gvr<'static> = Gvr::new("coordination.k8s.io", "v1", "leases");
const COMPONENT: &str = "kube-apiserver";
const COMPONENT_LABEL: &str = "apiserver.kubernetes.io/identity";

const DURATION_SECONDS: i64 = 3600;
/// Kubernetes renews at every check, which would be half of an idle cluster's disk writes.
const RENEW_INTERVAL: Duration = Duration::from_secs(300);
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Runs forever. The Lease outlives the server, and a restart takes it over.
pub(crate) async fn run(server: &Server) {
    let system = rustix::system::uname();
    let hostname = system.nodename().to_string_lossy().into_owned();
    let name = lease_name(&hostname);
    let holder = format!("{name}_{}", uuid::Uuid::new_v4());
    let mut retry = Retry::new("maintain the identity Leases");
    server.cache.filled().await;
    let mut renewed: Option<Instant> = None;
    loop {
        let outcome = async {
            let stored = server.cache.bucket(LEASES.plural);
            let stored = stored.get(&format!("kube-system/{name}"));
            let stored = stored.and_then(|entry| entry.tree().ok());
            let is_held = stored
                .as_ref()
                .is_some_and(|it| it["spec"]["holderIdentity"] == holder);
            if !is_held || renewed.is_none_or(|at| at.elapsed() >= RENEW_INTERVAL) {
                renew(server, stored, &name, &holder, &hostname).await?;
                renewed = Some(Instant::now());
            }
            collect_expired(server, &name).await
        };
        let delay = match outcome.await {
            Ok(()) => {
                retry.succeeded();
                CHECK_INTERVAL
            }
            Err(status) => retry.failed(&status),
        };
        tokio::time::sleep(delay).await;
    }
}

async fn renew(
    server: &Server,
    stored: Option<Value>,
    name: &str,
    holder: &str,
    hostname: &str,
) -> Result<()> {
    let (write, mut lease) = match stored {
        Some(lease) => (Write::Update, lease),
        None => (
            Write::Create,
            json!({"metadata": {"name": name, "namespace": "kube-system"}}),
        ),
    };
    let labels = &mut lease["metadata"]["labels"];
    labels[COMPONENT_LABEL] = COMPONENT.into();
    if api::validate::name::label_value(hostname).is_empty() {
        labels["kubernetes.io/hostname"] = hostname.into();
    }
    let spec = &mut lease["spec"];
    spec["holderIdentity"] = holder.into();
    spec["leaseDurationSeconds"] = DURATION_SECONDS.into();
    spec["renewTime"] = format!("{:.6}", Timestamp::now()).into();
    server.write_as(COMPONENT, LEASES, write, &lease).await
}

async fn collect_expired(server: &Server, own: &str) -> Result<()> {
    let snapshot = server.cache.snapshot(LEASES.plural);
    let expired: Vec<Value> = snapshot
        .from("kube-system/", "")
        .filter(|entry| entry.label(COMPONENT_LABEL) == Some(COMPONENT) && entry.name() != own)
        .filter_map(|entry| entry.tree().ok())
        .filter(is_expired)
        .collect();
    for lease in expired {
        match server
            .write_as(COMPONENT, LEASES, Write::Delete, &lease)
            .await
        {
            // Its server came back, or another one was faster.
            Err(status) if matches!(status.code, 404 | 409) => {}
            outcome => outcome?,
        }
    }
    Ok(())
}

fn is_expired(lease: &Value) -> bool {
    let spec = &lease["spec"];
    let renewed = spec["renewTime"].as_str().and_then(|it| it.parse().ok());
    let (Some(renewed), Some(seconds)) = (renewed, spec["leaseDurationSeconds"].as_i64()) else {
        return true;
    };
    Timestamp::now().duration_since(renewed) > SignedDuration::from_secs(seconds)
}

/// The name that Kubernetes gives the Lease of a host: 128 bits of a hash, in base32.
fn lease_name(hostname: &str) -> String {
    const ALPHABET: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
    let mut hash = Sha256::new();
    for part in [hostname, COMPONENT] {
        hash.update((part.len() as u16).to_be_bytes());
        hash.update(part);
    }
    let hash = hash.finalize();
    let bytes = hash[..16].iter();
    let bits = bytes.fold(0_u128, |bits, byte| (bits << 8) | u128::from(*byte));
    let digits = (0..26).map(|at| char::from(ALPHABET[((bits << (5 * at)) >> 123) as usize]));
    format!("apiserver-{}", digits.collect::<String>())
}

#[cfg(test)]
mod tests;
