//! The firewalld backend: binds the pod bridge and the other nodes to the `trusted` zone.
//!
//! firewalld owns its nftables table, so it is called over D-Bus. `busctl` does that at a small fraction of the cost of
//! starting `firewall-cmd`. Only the runtime configuration changes, and a binding that the administrator has made, to
//! any zone, is left alone: a file records the ones that are ours.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use super::command;
use super::policy::Policy;

const ZONE: &str = "trusted";
const RECORD: &str = "firewalld.json";

/// `Interface` or `Source`, as in the names of firewalld's methods, and the interface or address.
type Binding = (String, String);

/// Binds what the policy needs, and unbinds what it no longer needs.
pub(super) async fn reconcile(policy: &Policy, state_dir: &Path) -> io::Result<()> {
    let mut sources: Vec<String> = policy.peers.iter().map(ToString::to_string).collect();
    if !sources.is_empty() {
        sources.push(policy.cluster_cidr.to_string());
    }
    let sources = sources.into_iter().map(|one| ("Source".to_owned(), one));
    let bridge = ("Interface".to_owned(), policy.interface.clone());
    set(&sources.chain([bridge]).collect(), state_dir).await
}

/// Removes the bindings that are ours.
pub(super) async fn clear(state_dir: &Path) -> io::Result<()> {
    set(&BTreeSet::new(), state_dir).await
}

async fn set(wanted: &BTreeSet<Binding>, state_dir: &Path) -> io::Result<()> {
    let path = state_dir.join(RECORD);
    let recorded = fs::read(&path).unwrap_or_default();
    let mut ours: BTreeSet<Binding> = serde_json::from_slice(&recorded).unwrap_or_default();
    if ours.is_empty() && wanted.is_empty() {
        return Ok(());
    }
    osutil::fs::create_private_dir(state_dir)?;
    let trusted = call("getInterfaces", &[ZONE]).await? + &call("getSources", &[ZONE]).await?;
    let is_trusted = |name: &str| trusted.contains(&format!("\"{name}\""));
    for binding @ (kind, name) in wanted {
        if !is_trusted(name) && call(&format!("getZoneOf{kind}"), &[name]).await?.trim() == "s \"\""
        {
            ours.insert(binding.clone());
            fs::write(&path, serde_json::to_vec(&ours)?)?;
            call(&format!("add{kind}"), &[ZONE, name]).await?;
        }
    }
    for binding in &ours - wanted {
        let (kind, name) = &binding;
        if is_trusted(name) {
            call(&format!("remove{kind}"), &[ZONE, name]).await?;
        }
        ours.remove(&binding);
        fs::write(&path, serde_json::to_vec(&ours)?)?;
    }
    Ok(())
}

/// Calls a method of firewalld's zone interface, all of whose arguments are strings.
async fn call(method: &str, arguments: &[&str]) -> io::Result<String> {
    let signature = "s".repeat(arguments.len());
    let call = [
        "--system",
        "--auto-start=no",
        "call",
        "org.fedoraproject.FirewallD1",
        "/org/fedoraproject/FirewallD1",
        "org.fedoraproject.FirewallD1.zone",
        method,
        &signature,
    ];
    let arguments = [&call[..], arguments].concat();
    command::run(&command::require("busctl")?, &arguments, "").await
}
