//! Session affinity rules (`sessionAffinity: ClientIP`).
//!
//! Each endpoint has a dynamic set of client IPs, whose timeout is refreshed by every connection, and a chain that adds
//! the client and DNATs to the endpoint. A Service's chain first checks these sets, then picks a random endpoint. A set
//! is deleted with its endpoint, so that its clients are balanced again.
//!
//! A single map from clients to endpoints would work in the kernel, but `nft list` crashes on rules that use the result
//! of one lookup in another.

use std::net::SocketAddr;
use std::time::Duration;

use nftables::{Element, Field, Rule, Set, SetUse, Type, Verdict};

use super::{ServiceRules, count};

/// Writes sets and chains of the endpoints, and returns the rules of the Service's chain.
pub(super) fn rules(
    service_rules: &mut ServiceRules,
    name: &str,
    protocol: u8,
    targets: &[SocketAddr],
    time: Duration,
    ipv6: bool,
) -> Vec<Rule> {
    let (client, address) = if ipv6 {
        (Field::Ip6Source, Type::Ip6)
    } else {
        (Field::Ip4Source, Type::Ip4)
    };
    let mut rules = Vec::new();
    let mut verdicts = Vec::new();
    let mut first_chain = None;
    for (number, target) in (0_u32..).zip(targets) {
        // nft takes no colons in names.
        let ip = target.ip().to_string().replace(':', ".");
        let endpoint = format!("{name}/{ip}/{}", target.port());
        // A set's timeout cannot be changed, so it is part of the name.
        let clients = format!("affinity-{}-{endpoint}", time.as_secs());
        let chain = format!("endpoint-{endpoint}");
        rules.push(Rule::new().is_in(&[client], &*clients).goto(&chain));
        let chosen = Element::new(number).to(Verdict::Goto(chain.clone()));
        verdicts.push(chosen);
        first_chain.get_or_insert_with(|| chain.clone());
        let steps = vec![
            Rule::new().update_set(&[client], &clients, None),
            Rule::new().is(Field::Protocol, protocol).dnat(*target),
        ];
        service_rules.chains.insert(chain, steps);
        let set = Set::new(&clients, &[address]).dynamic(time);
        service_rules.dynamic_sets.insert(clients, set);
    }
    let drawn = Set::verdicts("", &[Type::Number]);
    let drawn = SetUse::Inline(Box::new(drawn), verdicts);
    rules.push(Rule::new().verdict_by(&[Field::Random(count(targets.len()))], drawn));
    // For packets that find the map empty; see `super::spread`.
    rules.extend(first_chain.map(|chain| Rule::new().goto(chain)));
    rules
}
