//! The backend for hand-written nftables rulesets, read and changed with the host's `nft`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io;

use nftables::{Family, FilterChain, Table};
use serde_json::Value;

use super::placement::{Action, Chains};
use super::policy::{Direction, Match, Owner, Policy};
use crate::command;

/// The table names that distributions use for the host's firewall. Other tables may belong to a program that must
/// not be overridden, such as a VPN's kill switch.
const HOST_FIREWALLS: [&str; 4] = ["filter", "firewall", "nftables_svc", "nixos-fw"];

/// One table.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) chains: Chains,
    /// The handles of each chain's rules, in the same order.
    handles: BTreeMap<String, Vec<u64>>,
}

pub(super) fn is_host_firewall(table: &Table) -> bool {
    HOST_FIREWALLS.contains(&table.name.as_str())
}

/// Family and name, as `nft` takes them.
pub(super) fn name(table: &Table) -> String {
    format!("{} {}", family(table), table.name)
}

/// Whether a table denies by default and has no rule about `interface`.
pub(super) async fn denies(table: &Table, base: &[FilterChain], interface: &str) -> bool {
    let Ok(text) = list(table).await else {
        return base.iter().any(|chain| chain.drops);
    };
    let chains = parse(&text).unwrap_or_default().chains;
    let denies = |chain: &FilterChain| chains.denies(&chain.name, chain.drops);
    !text.contains(interface) && base.iter().any(denies)
}

/// Adds or repairs our chains; `rewrite` replaces their rules even if their number is right.
pub(super) async fn reconcile(
    table: &Table,
    base: &[FilterChain],
    policy: &Policy,
    rewrite: bool,
) -> io::Result<()> {
    if command::find("nft").is_none() && !base.iter().any(|chain| chain.drops) {
        return Ok(());
    }
    let Listing { chains, handles } = parse(&list(table).await?)?;
    let (family, table, mut script) = (table.family, name(table), String::new());
    for chain in base {
        let Some(direction) = Direction::of(chain.hook) else {
            continue;
        };
        let (host, ours, rules) = (
            &chain.name,
            policy.owner().chain(direction),
            policy.rules(direction, family),
        );
        let current = !rewrite && chains.rules(ours).len() == rules.len();
        let Some(change) = chains.plan(policy.owner(), host, chain.drops, current) else {
            continue;
        };
        // Writing to a string cannot fail.
        let _ = writeln!(
            script,
            "add chain {table} {ours}\nflush chain {table} {ours}"
        );
        for rule in rules {
            let matches: Vec<String> = rule.iter().map(expression).collect();
            let _ = writeln!(
                script,
                "add rule {table} {ours} {} accept",
                matches.join(" ")
            );
        }
        let mut handles = handles.get(host).cloned().unwrap_or_default();
        for position in change.delete.into_iter().rev() {
            let handle = handles.remove(position);
            let _ = writeln!(script, "delete rule {table} {host} handle {handle}");
        }
        let _ = match handles.get(change.insert) {
            Some(next) => writeln!(
                script,
                "insert rule {table} {host} position {next} jump {ours}"
            ),
            None => writeln!(script, "add rule {table} {host} jump {ours}"),
        };
    }
    apply(&script).await
}

/// Removes an owner's chains and the jumps to them.
pub(super) async fn clear(table: &Table, owner: Owner) -> io::Result<()> {
    if !is_host_firewall(table) || command::find("nft").is_none() {
        return Ok(());
    }
    let Listing { chains, handles } = parse(&list(table).await?)?;
    let (table, mut script) = (name(table), String::new());
    for (chain, handles) in &handles {
        for position in chains.jumps(owner, chain) {
            script += &format!("delete rule {table} {chain} handle {}\n", handles[position]);
        }
    }
    for ours in chains
        .0
        .keys()
        .filter(|chain| Owner::of_chain(chain) == Some(owner))
    {
        script += &format!("flush chain {table} {ours}\ndelete chain {table} {ours}\n");
    }
    apply(&script).await
}

fn family(table: &Table) -> &'static str {
    match table.family {
        Family::Inet => "inet",
        Family::Ip => "ip",
        Family::Bridge => "bridge",
        Family::Ip6 => "ip6",
    }
}

async fn list(table: &Table) -> io::Result<String> {
    // Terse leaves out the elements of sets, of which a blocklist has many.
    let arguments = ["-j", "-t", "list", "table", family(table), &table.name];
    command::run(&command::require("nft")?, &arguments, "").await
}

async fn apply(script: &str) -> io::Result<()> {
    if !script.is_empty() {
        command::run(&command::require("nft")?, &["-f", "-"], script).await?;
    }
    Ok(())
}

fn expression(condition: &Match) -> String {
    let ip = if condition.family() == Some(Family::Ip6) {
        "ip6"
    } else {
        "ip"
    };
    match condition {
        Match::InputInterface(name) => format!("iifname \"{name}\""),
        Match::OutputInterface(name) => format!("oifname \"{name}\""),
        Match::Source(address) => format!("{ip} saddr {address}"),
        Match::Destination(address) => format!("{ip} daddr {address}"),
        Match::UdpSource(port) => format!("udp sport {port}"),
        Match::UdpDestination(port) => format!("udp dport {port}"),
        Match::Established => "ct state established,related".to_owned(),
        Match::Dnat => "ct status dnat".to_owned(),
    }
}

/// Parses the output of `nft -j list table`.
pub(super) fn parse(text: &str) -> io::Result<Listing> {
    let document: Value = serde_json::from_str(text)?;
    let mut listing = Listing::default();
    for object in document["nftables"].as_array().into_iter().flatten() {
        if let Some(chain) = object["chain"]["name"].as_str() {
            listing.chains.0.entry(chain.to_owned()).or_default();
        }
        let rule = &object["rule"];
        if let (Some(chain), Some(handle)) = (rule["chain"].as_str(), rule["handle"].as_u64()) {
            let statements = rule["expr"].as_array().map_or(&[][..], Vec::as_slice);
            let rules = listing.chains.0.entry(chain.to_owned()).or_default();
            rules.push(action(statements));
            listing
                .handles
                .entry(chain.to_owned())
                .or_default()
                .push(handle);
        }
    }
    Ok(listing)
}

fn action(statements: &[Value]) -> Action {
    let (mut unconditional, mut catch_all) = (true, true);
    for (kind, body) in statements.iter().filter_map(Value::as_object).flatten() {
        match kind.as_str() {
            "counter" | "log" => {}
            "limit" => unconditional = false,
            "match" => {
                unconditional = false;
                catch_all &= is_catch_all(body);
            }
            "drop" | "reject" if catch_all => return Action::Deny,
            "accept" | "return" if unconditional => return Action::Pass,
            "return" => return Action::Return,
            "jump" | "goto" if unconditional => {
                return Action::Jump(body["target"].as_str().unwrap_or_default().to_owned());
            }
            _ => return Action::Explicit,
        }
    }
    Action::Log
}

/// Whether a match selects ordinary traffic of any address, port and interface.
fn is_catch_all(body: &Value) -> bool {
    let left = &body["left"];
    let key = [
        &left["meta"]["key"],
        &left["ct"]["key"],
        &left["payload"]["field"],
    ];
    let key = key.into_iter().find_map(Value::as_str);
    body["op"] != "!="
        && matches!(
            (key, body["right"].as_str()),
            (Some("pkttype"), Some("host"))
                | (
                    Some("l4proto" | "protocol" | "nexthdr"),
                    Some("tcp" | "udp")
                )
                | (Some("nfproto"), Some("ipv4"))
                | (Some("state"), Some("new"))
        )
}
