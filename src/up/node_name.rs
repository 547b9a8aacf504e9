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

use crate::data_dir::NODE_NAME as NAME;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The name under which the node in `data_dir` last ran.
pub(crate) fn recorded(data_dir: &Path) -> Option<String> {
    in_record(data_dir).or_else(|| in_certificate(data_dir))
}

/// Records the name of a node that starts.
pub(super) fn record(data_dir: &Path, name: &str) -> anyhow::Result<()> {
    match in_record(data_dir) {
        Some(old) if old == name => return Ok(()),
        Some(old) => tracing::warn!(
            "this machine was the node {old} and registers as the new node {name}: run \
             `kubectl delete node {old}` to replace its pods"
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
    let node = call::within(REQUEST_TIMEOUT, call::find(client, "/api/v1/nodes", name)).await;
    let node = node.map_err(|error| anyhow!("failed to get the Node {name}: {error}"))?;
    let ran_here = recorded(data_dir).is_some_and(|it| it == name);
    ensure!(
        node.is_none_or(|node| is_own(&node, address, ran_here)),
        "a node named {name} already exists: pass another --node-name, or, if this machine replaces it, run \
         `pintle server remove {name}` for a server or `kubectl delete node {name}` for a worker first"
    );
    Ok(())
}

/// A Node is this machine's if it has its address, or if it last ran here and nothing keeps it ready: a cloned disk has
/// the record of the name, too.
fn is_own(node: &Value, address: IpAddr, ran_here: bool) -> bool {
    let mut addresses = array(node, "/status/addresses").iter();
    let mut conditions = array(node, "/status/conditions").iter();
    addresses.any(|it| text(it, "/address").parse() == Ok(address))
        || (ran_here && !conditions.any(|it| it["type"] == "Ready" && it["status"] != "Unknown"))
}

fn in_record(data_dir: &Path) -> Option<String> {
    let text = fs::read_to_string(data_dir.join(NAME)).ok()?;
    Some(text.trim().to_owned()).filter(|name| !name.is_empty())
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
