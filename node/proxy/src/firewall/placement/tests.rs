use super::{Change, Owner};
use crate::firewall::{iptables, nft};

/// The plan for `FORWARD`, given rules as `iptables -S` prints them.
fn plan(rules: &[&str]) -> Option<Change> {
    let listing = iptables::parse(&rules.join("\n"));
    let drops = !listing.dropping.is_empty();
    listing.chains.plan(Owner::Node, "FORWARD", drops, true)
}

fn position(rules: &[&str]) -> Option<usize> {
    plan(rules).map(|change| change.insert)
}

#[test]
fn a_chain_that_does_not_deny_by_default_is_left_alone() {
    for rules in [
        &[][..],
        &["-A FORWARD -s 10.244.0.0/16 -d 192.0.2.7/32 -j DROP"],
        &["-A FORWARD -p tcp -m tcp --dport 25 -j REJECT --reject-with tcp-reset"],
        &["-A FORWARD -m conntrack --ctstate INVALID -j DROP"],
        &["-A FORWARD ! -p tcp -j DROP"],
        &["-A FORWARD -i eth1 -m comment --comment \"a \\\" -j ACCEPT\" -j DROP"],
        &["-P FORWARD DROP", "-A FORWARD -j ACCEPT"],
        &["-A FORWARD -j own", "-A own -j RETURN", "-A own -j DROP"],
    ] {
        assert_eq!(plan(rules), None, "{rules:?}");
    }
}

#[test]
fn the_jump_follows_explicit_rules_and_precedes_the_default_deny() {
    assert_eq!(position(&["-P FORWARD DROP"]), Some(0));
    let docker = [
        "-P FORWARD DROP",
        "-N DOCKER-USER",
        "-A FORWARD -j DOCKER-USER",
    ];
    assert_eq!(position(&docker), Some(1));
    let by_protocol = [
        "-A FORWARD -d 192.0.2.7/32 -j DROP",
        "-A FORWARD -m limit --limit 3/min -j LOG --log-prefix \"denied: \"",
        "-A FORWARD -p tcp -j REJECT --reject-with tcp-reset",
        "-A FORWARD -m comment --comment \"all the rest\" -j DROP",
    ];
    assert_eq!(position(&by_protocol), Some(1));
    let nested = [
        "-P FORWARD DROP",
        "-N empty",
        "-A FORWARD -j rules",
        "-A FORWARD -j logging",
        "-A FORWARD -j reject",
        "-A FORWARD -j empty",
        "-A rules -i eth1 -j ACCEPT",
        "-A logging -m limit --limit 3/min --limit-burst 10 -j LOG",
    ];
    assert_eq!(position(&nested), Some(1));
    let rejecting = [&nested[..], &["-A reject -j REJECT"]].concat();
    assert_eq!(position(&rejecting), Some(1));
}

/// ufw drops packets that are not for this host in such a chain, ahead of the user's rules.
#[test]
fn a_deny_behind_conditional_returns_is_not_the_default() {
    let rules = [
        "-P FORWARD DROP",
        "-A FORWARD -j before",
        "-A before -j sanity",
        "-A before -s 10.244.0.0/16 -j DROP",
        "-A sanity -m addrtype --dst-type LOCAL -j RETURN",
        "-A sanity -j DROP",
    ];
    assert_eq!(position(&rules), Some(1));
}

#[test]
fn a_jump_is_moved_only_when_it_is_misplaced() {
    let (ours, explicit) = ("-A FORWARD -j PINTLE-FORWARD", "-A FORWARD -i eth1 -j DROP");
    assert_eq!(plan(&["-P FORWARD DROP", explicit, ours]), None);
    assert_eq!(plan(&[ours, explicit]), None);
    let moved = |delete: &[usize], insert| {
        let delete = delete.to_vec();
        Some(Change { delete, insert })
    };
    assert_eq!(plan(&["-P FORWARD DROP", ours, explicit]), moved(&[0], 1));
    assert_eq!(plan(&["-A FORWARD -j DROP", ours, ours]), moved(&[1, 2], 0));
}

#[test]
fn the_jumps_of_a_node_and_of_local_clusters_stay_in_either_order() {
    let node = "-A FORWARD -j PINTLE-FORWARD\n-A PINTLE-FORWARD -i pintle0 -j ACCEPT";
    let local =
        "-A FORWARD -j PINTLE-LOCAL-FORWARD\n-A PINTLE-LOCAL-FORWARD -i pintle-local -j ACCEPT";
    for rules in [[node, local], [local, node]] {
        let chains = iptables::parse(&rules.join("\n")).chains;
        for owner in [Owner::Node, Owner::LocalClusters] {
            assert_eq!(chains.plan(owner, "FORWARD", true, true), None);
        }
    }
    assert!(plan(&["-P FORWARD DROP", local]).unwrap().delete.is_empty());
}

#[test]
fn a_rate_limited_reject_of_nftables_is_part_of_the_default_deny() {
    let rule = |handle: u64, statements: &str| {
        format!(r#"{{"rule": {{"chain": "input", "handle": {handle}, "expr": [{statements}]}}}}"#)
    };
    let matching = |left: &str, right: &str| {
        format!(r#"{{"match": {{"op": "==", "left": {left}, "right": "{right}"}}}}"#)
    };
    let invalid = matching(r#"{"ct": {"key": "state"}}"#, "invalid");
    let unicast = matching(r#"{"meta": {"key": "pkttype"}}"#, "host");
    let rules = [
        rule(4, &format!(r#"{invalid}, {{"drop": null}}"#)),
        rule(
            5,
            &format!(r#"{unicast}, {{"limit": {{}}}}, {{"reject": null}}"#),
        ),
        rule(6, r#"{"counter": {}}"#),
    ];
    let listing = nft::parse(&format!(r#"{{"nftables": [{}]}}"#, rules.join(","))).unwrap();
    let change = listing
        .chains
        .plan(Owner::Node, "input", true, true)
        .unwrap();
    assert_eq!(change.insert, 1);
}
