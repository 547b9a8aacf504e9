use super::*;

#[test]
fn a_table_gets_only_the_rules_of_its_family() {
    let mut policy = Policy {
        interface: "pintle0".to_owned(),
        cluster: vec!["10.244.0.0/16".parse().unwrap()],
        peers: BTreeSet::from([IpAddr::from([192, 0, 2, 2])]),
        wireguard: None,
    };
    assert!(!policy.concerns(Family::Ip6));
    policy.wireguard = Some(("pintle-wg".to_owned(), 7));
    assert!(
        policy
            .rules(Direction::Input, Family::Ip6)
            .contains(&vec![Match::UdpDestination(7)])
    );

    policy.cluster.push("fd44::/56".parse().unwrap());
    policy.peers.insert("2001:db8::2".parse().unwrap());
    for direction in Direction::ALL {
        let both = policy.rules(direction, Family::Inet);
        for table in [Family::Ip, Family::Ip6] {
            let rules = policy.rules(direction, table);
            let found: BTreeSet<Family> =
                rules.iter().flatten().filter_map(Match::family).collect();
            assert_eq!(found, BTreeSet::from([table]));
            assert!(rules.iter().all(|it| both.contains(it)));
        }
    }
}
