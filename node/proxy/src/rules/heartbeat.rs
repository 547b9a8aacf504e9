//! The rules that fail over from a node's own server to those of other nodes; see [`crate::heartbeat`].

use std::net::{IpAddr, SocketAddr};

use nftables::{Field, Rule, Set, Type, UDP, Verdict};

use super::{Entry, ServiceRules, spread};
use crate::heartbeat;
use crate::layout::Map;

/// Writes the set and the chain of the heartbeat, and returns the rules that apply while it is missing.
pub(super) fn failover(
    service_rules: &mut ServiceRules,
    server: &str,
    cluster_ip: IpAddr,
    protocol: u8,
    others: &[SocketAddr],
) -> Vec<Rule> {
    let set = format!("local-{server}-alive");
    let chain = format!("local-{server}-heartbeat");
    let ipv6 = cluster_ip.is_ipv6();
    let (destination, kind) = match ipv6 {
        true => (Field::Ip6Destination, Type::Ip6),
        false => (Field::Ip4Destination, Type::Ip4),
    };
    let alive = Set::new(&set, &[kind]).dynamic(heartbeat::TIMEOUT);
    service_rules.dynamic_sets.insert(set.clone(), alive);
    let own = Rule::new().from_this_host();
    let refresh = own.update_set(&[destination], &set, None).drop();
    service_rules.chains.insert(chain.clone(), vec![refresh]);
    let entry = Entry {
        map: Map::ServiceIps,
        key: (cluster_ip, UDP, heartbeat::PORT).into(),
    };
    let verdict = Verdict::Goto(chain);
    service_rules.entries.insert(entry, Some(verdict.into()));
    let silent = Rule::new()
        .is(destination, cluster_ip)
        .is_not_in(&[destination], set.as_str());
    spread(silent, protocol, others, ipv6)
}
