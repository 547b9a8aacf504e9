use std::fs;
use std::path::Path;

use clap::Parser as _;

use super::NetworkSettings;
use super::flags::{Host, NetworkFlags};
use crate::host::ip_family::{Family, PerFamily};
use crate::host::machine::Route;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::lifecycle::{self, State};
use crate::state::settings::cluster_cidr::parse_ranges;
use crate::state::settings::wireguard;

const DUAL: &str = "10.244.0.0/16,fd00:10:244::/48 for 256";

#[derive(clap::Parser)]
struct Cli {
    #[command(flatten)]
    flags: NetworkFlags,
}

/// Routes as `NETWORK INTERFACE [via]`.
fn routes(lines: &[&str]) -> Vec<Route> {
    let route = |line: &&str| {
        let words: Vec<&str> = line.split(' ').collect();
        Route {
            network: words[0].parse().unwrap(),
            interface: words[1].to_owned(),
            has_gateway: words.len() > 2,
        }
    };
    lines.iter().map(route).collect()
}

fn settle(data_dir: &Path, flags: &str, host: &[&str]) -> String {
    let Cli { flags } = Cli::try_parse_from(format!("up {flags}").split_whitespace()).unwrap();
    let host = Host {
        families: PerFamily::single(Family::V4),
        routes: &routes(host),
        is_restart: false,
    };
    match flags.choose(data_dir, &host) {
        Ok(chosen) => flags.settle(data_dir, chosen).unwrap(),
        Err(error) => return error.to_string(),
    }
    flags.remember(data_dir);
    let pods = read(data_dir).pods;
    format!("{pods} for {}", pods.max_nodes())
}

/// The records, as another machine receives them.
fn read(data_dir: &Path) -> NetworkSettings {
    NetworkSettings::decode(&NetworkSettings::read(data_dir).unwrap().encode()).unwrap()
}

fn make_cluster(data_dir: &Path) {
    lifecycle::record(data_dir, State::Server).unwrap();
    fs::create_dir_all(data_dir.join("pki")).unwrap();
    fs::write(data_dir.join("pki/ca.crt"), "").unwrap();
}

#[test]
fn a_cluster_keeps_its_cidr_and_may_change_the_mask_size() {
    let directory = tempfile::tempdir().unwrap();
    let settle = |flags| settle(directory.path(), flags, &[]);
    for (flags, cause) in [
        (
            "--cluster-cidr=10.0.0.0/8",
            "overlaps the pod CIDR 10.0.0.0/8",
        ),
        ("--cluster-cidr=fd00:10::/32", "overlaps the pod CIDR"),
        (
            "--cluster-cidr=10.32.0.0/20 --node-cidr-mask-size=16",
            "from 20 to 28",
        ),
        (
            "--ip-family=ipv6 --node-cidr-mask-size-ipv6=40",
            "from 48 to 120",
        ),
        (
            "--ip-family=ipv4 --service-cidr=fd01::/112",
            "ranges are IPv6",
        ),
        (
            "--cluster-cidr=10.32.0.0/16 --service-cidr=fd01::/112",
            "same IP families",
        ),
    ] {
        assert!(settle(flags).contains(cause), "{flags}");
    }
    assert_eq!(settle(""), "10.244.0.0/16 for 256");
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    assert_eq!(
        settle("--cluster-cidr=10.32.0.0/12 --service-cidr=172.30.0.0/16"),
        "10.32.0.0/12 for 4096"
    );
    make_cluster(directory.path());
    assert_eq!(settle("--node-cidr-mask-size=25"), "10.32.0.0/12 for 8192");
    assert_eq!(settle(""), "10.32.0.0/12 for 8192");
    assert!(
        settle("--cluster-cidr=10.244.0.0/16").contains("is 10.32.0.0/12 and cannot be changed")
    );
    assert!(
        settle("--service-cidr=10.96.0.0/12").contains("is 172.30.0.0/16 and cannot be changed")
    );
}

#[test]
fn a_cluster_gains_a_family_and_never_loses_it() {
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (one, other) = (directories[0].path(), directories[1].path());
    make_cluster(one);
    make_cluster(other);
    assert_eq!(settle(one, "--ip-family=dual", &[]), DUAL);
    for flags in [
        "--ip-family=ipv4",
        "--ip-family=ipv6",
        "--cluster-cidr=10.244.0.0/16",
        "--cluster-cidr=fd00:10:244::/48,10.244.0.0/16",
    ] {
        assert!(
            settle(one, flags, &[]).contains("cannot be changed"),
            "{flags}"
        );
    }
    assert!(!read(other).adopt(one).unwrap());
    assert!(read(one).adopt(other).unwrap());
    assert_eq!(settle(other, "--cluster-cidr=10.244.0.0/16", &[]), DUAL);
}

#[test]
fn only_a_later_flag_turns_wireguard_off() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    make_cluster(path);
    settle(path, "--wireguard", &[]);
    settle(path, "--wireguard=false", &[]);
    let outdated = read(path);
    settle(path, "--wireguard", &[]);
    settle(path, "", &[]);
    assert!(!outdated.adopt(path).unwrap());
    assert!(!NetworkSettings::default().adopt(path).unwrap());
    assert!(wireguard::is_enabled(path).unwrap());
    settle(path, "--wireguard=false", &[]);
    assert!(!wireguard::is_enabled(path).unwrap());
}

#[test]
fn a_stale_flag_leaves_wireguard_on() {
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let stale = directories[0].path();
    let other = directories[1].path();
    make_cluster(stale);
    make_cluster(other);
    settle(other, "--wireguard", &[]);
    // The first two starts have not learned of that yet.
    settle(stale, "--wireguard=false", &[]);
    settle(stale, "--wireguard=false", &[]);
    assert!(!read(stale).adopt(other).unwrap());
    assert!(read(other).adopt(stale).unwrap());
    settle(stale, "--wireguard=false", &[]);
    assert!(wireguard::is_enabled(stale).unwrap());

    settle(stale, "", &[]);
    settle(stale, "--wireguard=false", &[]);
    assert!(read(stale).adopt(other).unwrap());
    assert!(!wireguard::is_enabled(other).unwrap());
}

#[test]
fn a_restore_keeps_the_later_wireguard_setting() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    make_cluster(path);
    let without: ClusterFiles = std::iter::empty().collect();
    assert_eq!(
        wireguard::keep_later(without.clone(), path).get("wireguard"),
        None
    );
    fs::write(path.join("pki/wireguard"), "enabled 5\n").unwrap();
    let kept = wireguard::keep_later(without, path);
    assert_eq!(kept.get("wireguard"), Some("enabled 5\n"));
    fs::write(path.join("pki/wireguard"), "disabled 4\n").unwrap();
    assert_eq!(
        wireguard::keep_later(kept, path).get("wireguard"),
        Some("enabled 5\n")
    );
}

#[test]
fn only_a_new_cluster_avoids_the_hosts_networks() {
    for (host, expected) in [
        (&["0.0.0.0/0 eth0 via", "0.0.0.0/1 tun0 via"][..], "10.244"),
        (&["10.244.0.0/24 eth0"], "10.245"),
        (&["10.244.7.0/24 tun0 via", "10.245.0.0/16 eth1"], "10.246"),
        (&["10.0.0.0/8 tun0 via"], "172.31"),
        (
            &["10.244.0.0/24 pintle0", "10.244.1.0/24 eth0 via"],
            "10.244",
        ),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let chosen = settle(directory.path(), "", host);
        assert_eq!(chosen, format!("{expected}.0.0/16 for 256"), "{host:?}");
    }
    let directory = tempfile::tempdir().unwrap();
    make_cluster(directory.path());
    let chosen = settle(directory.path(), "", &["10.244.0.0/24 eth0"]);
    assert_eq!(chosen, "10.244.0.0/16 for 256");
}

#[test]
fn unusable_cidrs_are_refused() {
    for text in [
        "10.0.0.0/7",
        "10.1.0.0/25",
        "fd00::/16",
        "fe80::/48",
        "127.0.0.0/8",
        "x",
    ] {
        assert!(parse_ranges(text).is_err(), "{text}");
    }
}

#[test]
fn a_new_cluster_keeps_its_services_out_of_the_hosts_networks() {
    for (flags, network, expected) in [
        ("", "192.168.1.0/24 eth0", "10.96.0.0/12"),
        ("", "10.100.0.0/24 eth0", "10.96.0.0/16"),
        ("", "10.96.0.0/24 eth0", "10.97.0.0/16"),
        ("", "10.0.0.0/8 tun0 via", "172.30.0.0/16"),
        (
            "--cluster-cidr=172.30.0.0/17",
            "10.0.0.0/8 eth0",
            "172.29.0.0/16",
        ),
        (
            "--service-cidr=10.96.0.0/12",
            "10.100.0.0/24 eth0",
            "10.96.0.0/12",
        ),
    ] {
        let directory = tempfile::tempdir().unwrap();
        settle(directory.path(), flags, &[network]);
        assert_eq!(
            read(directory.path()).services.to_string(),
            expected,
            "{network}"
        );
    }
}
