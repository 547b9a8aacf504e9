//! The rules that fail over from a node's own DNS server to those of other nodes; see [`crate::local_dns`].

use std::net::{IpAddr, SocketAddr};

use nftables::{Field, Rule, Set, Type, UDP, Verdict};

use super::{Entry, ServiceRules, spread};
use crate::layout::Map;
use crate::local_dns::{HEARTBEAT_PORT, HEARTBEAT_TIMEOUT};

const ALIVE: &str = "local-dns-alive";
const HEARTBEAT: &str = "local-dns-heartbeat";

/// Writes the set and the chain of the heartbeat, and returns the rule that applies while it is missing.
pub(super) fn failover(
    service_rules: &mut ServiceRules,
    cluster_ip: IpAddr,
    protocol: u8,
    others: &[SocketAddr],
) -> Rule {
    let ipv6 = cluster_ip.is_ipv6();
    let (destination, kind) = match ipv6 {
        true => (Field::Ip6Destination, Type::Ip6),
        false => (Field::Ip4Destination, Type::Ip4),
    };
    let alive = Set::new(ALIVE, &[kind]).dynamic(HEARTBEAT_TIMEOUT);
    service_rules.dynamic_sets.insert(ALIVE.to_owned(), alive);
    let own = Rule::new().from_this_host();
    let refresh = own.update_set(&[destination], ALIVE, None).drop();
    service_rules
        .chains
        .insert(HEARTBEAT.to_owned(), vec![refresh]);
    let entry = Entry {
        map: Map::ServiceIps,
        key: (cluster_ip, UDP, HEARTBEAT_PORT).into(),
    };
    let verdict = Verdict::Goto(HEARTBEAT.to_owned());
    service_rules.entries.insert(entry, Some(verdict.into()));
    let silent = Rule::new()
        .is(destination, cluster_ip)
        .is_not_in(&[destination], ALIVE);
    spread(silent, protocol, others, ipv6)
}
