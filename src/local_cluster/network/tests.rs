use super::*;
use crate::local_cluster::state::Spec;

const WITHOUT_FAMILY: &str = r#"{
    "isComplete": true, "subnet": "10.213.1.0", "apiPort": 6451, "published": [], "arguments": [],
    "workingDir": "/", "environment": {}, "images": [], "hasContext": true,
    "nodes": [{
        "name": "server-1", "isServer": true, "address": "10.213.1.2",
        "isStopped": false, "isDisconnected": false, "imported": 0
    }]
}"#;

fn node_ips(spec: &Spec) -> String {
    comma_separated(&spec.node_ips(&spec.nodes[0]))
}

#[test]
fn a_spec_without_a_family_is_ipv4() {
    let spec: Spec = serde_json::from_str(WITHOUT_FAMILY).unwrap();
    assert_eq!(node_ips(&spec), "10.213.1.2");
    assert_eq!(comma_separated(&spec.gateways()), "10.213.1.1");
    assert!(!spec.has_wireguard);
}

#[test]
fn node_ips_follow_the_families_and_their_order() {
    let mut spec: Spec = serde_json::from_str(WITHOUT_FAMILY).unwrap();
    spec.ip_family = IpFamily::Ipv6;
    assert_eq!(node_ips(&spec), "fd7c:91e5:ad5:1::2");
    assert_eq!(spec.name_server().to_string(), "fd7c:91e5:ad5:1::1");
    assert!(spec.gateways()[0].is_ipv4());

    spec.ip_family = IpFamily::Dual;
    assert_eq!(node_ips(&spec), "10.213.1.2,fd7c:91e5:ad5:1::2");
    spec.arguments = vec!["--service-cidr=fd00:1::/112,10.96.0.0/12".to_owned()];
    assert_eq!(node_ips(&spec), "fd7c:91e5:ad5:1::2,10.213.1.2");
}

#[test]
fn clusters_of_one_pool_have_separate_ipv6_subnets() {
    let [one, other] = [1, 2].map(|third| to_ipv6(Ipv4Addr::new(10, 213, third, 1)));
    assert!(!subnet_of(one).contains(other));
    assert_eq!(pool_of(one), pool_of(other));
}

#[test]
fn a_range_of_another_family_is_rejected() {
    let arguments = ["--cluster-cidr", "10.7.0.0/16,fd00:7::/48"].map(String::from);
    let error = |family: IpFamily| family.check_ranges(&arguments).unwrap_err().to_string();
    assert!(error(IpFamily::Ipv4).contains("--cluster-cidr fd00:7::/48"));
    assert!(error(IpFamily::Ipv6).contains("--cluster-cidr 10.7.0.0/16"));
    IpFamily::Dual.check_ranges(&arguments).unwrap();
}
