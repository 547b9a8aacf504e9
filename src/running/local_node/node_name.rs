//! The node's name, which stays when the host name changes: the Node object, its pod CIDR and its pods are bound to it.

#[cfg(test)]
mod tests;

use std::fs;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use kube::Client;
use reconcile::call::{self, array, text};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::state::data_dir::NODE_NAME as NAME;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
/// A kubelet renews its Lease every 10 s, or every 20 in a large cluster.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(25);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The name is also the value of the label `kubernetes.io/hostname`.
const MAX_LENGTH: usize = 63;

/// A name that the API server would refuse.
#[derive(Debug, thiserror::Error)]
#[error(
    "{0:?} is not a valid node name: pass --node-name with up to {MAX_LENGTH} letters, digits, '-' and '.', and a \
     letter or digit at both ends and beside each '.'"
)]
pub(crate) struct Invalid(String);

/// Checks that a Node can have this name.
pub(super) fn check(name: &str) -> Result<(), Invalid> {
    match name.len() <= MAX_LENGTH && api::validate::name::subdomain(name).is_empty() {
        true => Ok(()),
        false => Err(Invalid(name.to_owned())),
    }
}

/// The valid name nearest to a host name in lower case, or that itself if there is none.
pub(super) fn from_host(host: &str) -> String {
    let is_invalid = |letter: char| !letter.is_ascii_alphanumeric() && letter != '.';
    let mut name = host.replace(is_invalid, "-");
    name.truncate(MAX_LENGTH);
    let labels = name.split('.').map(|label| label.trim_matches('-'));
    let labels: Vec<&str> = labels.filter(|label| !label.is_empty()).collect();
    match labels.is_empty() {
        true => host.to_owned(),
        false => labels.join("."),
    }
}

/// The name under which the node in `data_dir` last ran. Earlier releases also recorded names that never registered.
pub(crate) fn recorded(data_dir: &Path) -> Option<String> {
    in_record(data_dir).or_else(|| in_certificate(data_dir).filter(|name| check(name).is_ok()))
}

/// Records the name of a node that starts.
pub(super) fn record(data_dir: &Path, name: &str) -> anyhow::Result<()> {
    match in_record(data_dir) {
        Some(old) if old == name => return Ok(()),
        Some(old) => tracing::warn!(
            "this machine was the node {old} and registers as the new node {name}: unless another machine is \
             {old} now, run `kubectl delete node {old}` to replace its pods"
        ),
        None => {}
    }
    let path = data_dir.join(NAME);
    osutil::fs::write_private(&path, format!("{name}\n").as_bytes())
        .with_context(|| format!("failed to write {}", path.display()))
}

/// Checks, for a machine that joins with an administrator's rights, that no other machine's Node has its name. Both
/// would run that Node's pods.
pub(crate) async fn check_free(
    client: &Client,
    data_dir: &Path,
    name: &str,
    address: IpAddr,
) -> anyhow::Result<()> {
    let find = async |collection: &str| {
        let found = call::within(REQUEST_TIMEOUT, call::find(client, collection, name)).await;
        found.map_err(|error| anyhow!("failed to get {collection}/{name}: {error}"))
    };
    let node = find("/api/v1/nodes").await?;
    if node.is_none_or(|node| has_address(&node, address)) {
        return Ok(());
    }
    // The machine may have a new address. A cloned disk has the record of the name too, and then the Node is alive.
    let ran_here = recorded(data_dir).is_some_and(|it| it == name);
    let heartbeat = async || {
        Ok(find(LEASES)
            .await?
            .map(|it| it["spec"]["renewTime"].clone()))
    };
    ensure!(
        ran_here && is_silent(heartbeat).await?,
        "a node named {name} already exists: pass another --node-name, or, if this machine replaces it, first run \
         `pintle server remove {name}` if `pintle server list` shows it, and else `kubectl delete node {name}`"
    );
    Ok(())
}

fn has_address(node: &Value, address: IpAddr) -> bool {
    let mut addresses = array(node, "/status/addresses").iter();
    addresses.any(|it| text(it, "/address").parse() == Ok(address))
}

/// Whether the time of the last heartbeat stays the same for [`HEARTBEAT_TIMEOUT`].
async fn is_silent(
    mut heartbeat: impl AsyncFnMut() -> anyhow::Result<Option<Value>>,
) -> anyhow::Result<bool> {
    let (first, deadline) = (heartbeat().await?, Instant::now() + HEARTBEAT_TIMEOUT);
    while Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        if heartbeat().await? != first {
            return Ok(false);
        }
    }
    Ok(true)
}

fn in_record(data_dir: &Path) -> Option<String> {
    let text = fs::read_to_string(data_dir.join(NAME)).ok()?;
    Some(text.trim().to_owned()).filter(|name| check(name).is_ok())
}

/// Release 565fbf1 kept no record, but its kubelet's certificate has the name. A `pki` directory that was copied to
/// another machine has no kubelet directory beside it.
fn in_certificate(data_dir: &Path) -> Option<String> {
    if !data_dir.join("kubelet").is_dir() {
        return None;
    }
    let text = fs::read(data_dir.join("pki/kubelet.crt")).ok()?;
    let (_, pem) = x509_parser::pem::parse_x509_pem(&text).ok()?;
    let certificate = pem.parse_x509().ok()?;
    let subject = certificate.subject().iter_common_name().next()?;
    let name = subject.as_str().ok()?.strip_prefix("system:node:")?;
    Some(name.to_owned())
}
