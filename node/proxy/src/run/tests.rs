#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use super::*;

fn parse(flags: &[&str]) -> Result<Flags, clap::Error> {
    Flags::try_parse_from([&["kube-proxy"], flags].concat())
}

#[test]
fn flags_are_upstreams() {
    let flags = parse(&[
        "--hostname-override=n1",
        "--cluster-cidr=10.244.0.0/16,fd00::/56",
        "--nodeport-addresses=192.0.2.0/24",
        "--masquerade-all",
        "--proxy-mode=nftables",
        "-v=2",
    ]);
    let proxy = flags.unwrap().proxy();
    assert_eq!(proxy.node, "n1");
    assert_eq!(proxy.pods.len(), 2);
    assert_eq!(proxy.node_ports_at[0].to_string(), "192.0.2.0/24");
    assert!(proxy.masquerade_all);
    assert!(!parse(&["--masquerade-all=false"]).unwrap().masquerade_all);
    for wrong in [
        "--proxy-mode=ipvs",
        "--cluster-cidr=10.244.0.0",
        "--nonsense",
    ] {
        assert!(parse(&[wrong]).is_err(), "{wrong}");
    }
}
