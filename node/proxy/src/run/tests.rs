#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use super::*;

fn parse(flags: &[&str]) -> Result<Flags, clap::Error> {
    Flags::try_parse_from([&["kube-proxy"], flags].concat())
}

#[test]
fn flags_match_kube_proxy() {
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

fn with_file(fields: &str, flags: &[&str]) -> anyhow::Result<(Proxy, Warnings)> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let head = "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\n";
    std::fs::write(&file, format!("{head}{fields}")).unwrap();
    let config = format!("--config={}", file.path().display());
    let arguments = [&["kube-proxy", &config], flags].concat();
    configure(arguments.into_iter().map(str::to_owned).collect())
}

#[test]
fn the_config_file_applies_unless_a_flag_is_given() {
    let fields = "clusterCIDR: 10.244.0.0/16,fd00::/56
hostnameOverride: file
mode: ipvs
iptables: {masqueradeAll: true, masqueradeBit: null, syncPeriod: 0s}
conntrack: {maxPerCore: 0, min: 5, tcpBeLiberal: false}
nodePortAddresses: null
typo: 1
";
    let (proxy, warnings) = with_file(fields, &["--hostname-override=flag"]).unwrap();
    assert_eq!(
        (&*proxy.node, proxy.pods.len(), proxy.masquerade_all),
        ("flag", 2, true)
    );
    let subjects = warnings
        .lines()
        .iter()
        .map(|it| it.split(' ').nth(2).unwrap());
    assert_eq!(
        subjects.collect::<Vec<_>>(),
        ["conntrack.min", "typo", "mode=ipvs"]
    );
    for (fields, cause) in [
        ("clusterCIDR: 10.0.0.0", "clusterCIDR: "),
        ("mode: fast", "\"fast\""),
        ("iptables:\nnodePortAddresses: primary", "line 4: "),
    ] {
        let error = with_file(fields, &[]).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_bind_address_may_lack_its_port() {
    let default = "127.0.0.1:10249".parse().unwrap();
    let address = |text| ports::address(text, default).map(|it| it.map(|it| it.to_string()));
    assert_eq!(address(None).unwrap().unwrap(), "127.0.0.1:10249");
    assert_eq!(address(Some("::")).unwrap().unwrap(), "[::]:10249");
    assert_eq!(address(Some("0.0.0.0:1")).unwrap().unwrap(), "0.0.0.0:1");
    assert_eq!(address(Some("")).unwrap(), None);
    assert!(address(Some("localhost:1")).is_err());
}

#[test]
fn primary_means_the_same_in_the_file_and_as_a_flag() {
    let (of_file, warnings) = with_file("nodePortAddresses: [primary]", &[]).unwrap();
    let of_flag = parse(&["--nodeport-addresses=primary"]).unwrap().proxy();
    assert_eq!(of_file.node_ports_at, of_flag.node_ports_at);
    assert!(warnings.lines().is_empty());
    assert!(with_file("nodePortAddresses: [first]", &[]).is_err());
    assert!(with_file("clusterCIDR: primary", &[]).is_err());
}
