//! The firewalld backend: binds the pod bridge and the other nodes to the `trusted` zone, and opens WireGuard's port.
//!
//! firewalld owns its nftables table, so it is called over D-Bus. `busctl` does that at a small fraction of the cost of
//! starting `firewall-cmd`. Only the runtime configuration changes, and a binding that the administrator has made, to
//! any zone, is left alone: a file records the ones that are ours.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use super::policy::Policy;
use crate::command;

const ZONE: &str = "trusted";
const PORT: &str = "Port";
const RECORD: &str = "firewalld.json";

/// `Interface` or `Source`, as in the names of firewalld's methods, and the interface or address. Or `Port`, and
/// a zone and a UDP port as `public:51880`.
type Binding = (String, String);

/// Binds what the policy needs, and unbinds what it no longer needs.
pub(super) async fn reconcile(policy: &Policy, state_dir: &Path) -> io::Result<()> {
    let mut sources: Vec<String> = policy.peers.iter().map(ToString::to_string).collect();
    if !sources.is_empty() {
        sources.extend(policy.cluster.iter().map(ToString::to_string));
    }
    let sources = sources.into_iter().map(|one| ("Source".to_owned(), one));
    let bridge = ("Interface".to_owned(), policy.interface.clone());
    let mut wanted: BTreeSet<Binding> = sources.chain([bridge]).collect();
    if let Some((device, port)) = &policy.wireguard {
        wanted.insert(("Interface".to_owned(), device.clone()));
        for zone in uplink_zones(&call("getActiveZones", &[]).await?) {
            wanted.insert((PORT.to_owned(), format!("{zone}:{port}")));
        }
    }
    set(&wanted, state_dir).await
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
        let mut arguments = arguments(binding);
        let is_missing = if kind == PORT {
            !is_open(&arguments).await?
        } else {
            !is_trusted(name)
                && call(&format!("getZoneOf{kind}"), &[name]).await?.trim() == "s \"\""
        };
        if is_missing {
            ours.insert(binding.clone());
            fs::write(&path, serde_json::to_vec(&ours)?)?;
            // A port has a timeout, of which 0 is none.
            arguments.extend((kind == PORT).then_some("0"));
            call(&format!("add{kind}"), &arguments).await?;
        }
    }
    for binding in &ours - wanted {
        let (kind, name) = &binding;
        let arguments = arguments(&binding);
        if is_trusted(name) || kind == PORT && is_open(&arguments).await? {
            call(&format!("remove{kind}"), &arguments).await?;
        }
        ours.remove(&binding);
        fs::write(&path, serde_json::to_vec(&ours)?)?;
    }
    Ok(())
}

fn arguments((kind, name): &Binding) -> Vec<&str> {
    match name.split_once(':') {
        Some((zone, port)) if kind == PORT => vec![zone, port, "udp"],
        _ => vec![ZONE, name.as_str()],
    }
}

async fn is_open(port: &[&str]) -> io::Result<bool> {
    Ok(call("queryPort", port).await?.trim() == "b true")
}

/// The default zone, which has no name here, and the zones with interfaces in a reply such as
/// `a{sa{sas}} 1 "public" 1 "interfaces" 1 "eth0"`.
fn uplink_zones(reply: &str) -> Vec<&str> {
    let words: Vec<&str> = reply.split('"').skip(1).step_by(2).collect();
    let zones = words
        .windows(2)
        .filter(|it| it[1] == "interfaces" && it[0] != ZONE);
    zones.map(|it| it[0]).chain([""]).collect()
}

/// Calls a method of firewalld's zone interface.
async fn call(method: &str, arguments: &[&str]) -> io::Result<String> {
    let signature = match method {
        "addPort" => "sssi".to_owned(),
        _ => "s".repeat(arguments.len()),
    };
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
