//! The flags for floating addresses: bad values, an existing cluster, and a restored copy on the same link.

use std::time::Duration;

use harness::{eventually, wait_until};

use super::lan::{API, API_IPV6, Lan, ROUTER_MAC, await_text};
use crate::servers::await_voters;

#[test]
fn an_address_that_is_in_use_or_on_no_link_is_refused() {
    let Some(lan) = Lan::isolated(&["one"]) else {
        return;
    };
    let own_mac = lan
        .first()
        .shell("ip -br link show eth0 | awk '{print $3}'");
    for (flag, expected) in [
        ("--api-address=10.99.0.254", ROUTER_MAC),
        ("--api-address=2001:db8::fe", ROUTER_MAC),
        ("--api-address=10.99.0.1", &own_mac),
        (
            "--api-address=10.99.1.100",
            "eth0 (10.99.0.0/24), eth0 (2001:db8::/64)",
        ),
        ("--api-address=10.99.0.255", "no host address"),
        (
            "--address-pool=10.99.0.200-10.99.1.5",
            "eth0 (10.99.0.0/24)",
        ),
        ("--address-pool=", "`none`"),
    ] {
        let error = lan.first().try_pintle(&["up", flag]).unwrap_err();
        assert!(error.contains(expected), "{flag}: {error}");
        assert!(!lan.first().data_dir().exists());
    }
}

#[test]
fn one_servers_flag_gives_an_existing_cluster_its_address_and_another_removes_it() {
    let Some(mut lan) = Lan::isolated(&["one", "two", "three"]) else {
        return;
    };
    let flag = format!("--api-address={API},{API_IPV6}");
    lan.machines[0].start(&["up", "--no-node", "--bind-address=0.0.0.0"]);
    let token = lan.first().pintle(&["token", "create", "--role=server"]);
    lan.machines[1].start(&["join", "--no-node", "--token", token.trim()]);
    await_voters(lan.first(), &["one", "two"]);
    assert!(
        !lan.first()
            .kubectl("-n kube-system get configmaps,secrets")
            .contains("pintle-addresses")
    );

    lan.machines[1].stop();
    lan.machines[1].start(&["up", "--no-node", &flag]);
    lan.save_kubeconfig(1);
    wait_until(|| lan.first().log().contains("does not listen on, restarting"));
    lan.await_health();
    // Of the token's URLs, the new server reaches only the floating ones.
    let token = lan.first().pintle(&["token", "create", "--role=server"]);
    lan.machines[2].shell("nft 'table ip test { chain out { type filter hook output priority 0; ip daddr 10.99.0.0/30 tcp dport 6443 reject; }; }'");
    let conflicting = [
        "join",
        "--no-node",
        "--api-address=10.99.0.101",
        "--token",
        token.trim(),
    ];
    let error = lan.machines[2].try_pintle(&conflicting).unwrap_err();
    assert!(error.contains("differs from the cluster's"), "{error}");
    assert!(!lan.machines[2].data_dir().exists());
    lan.machines[2].start(&["join", "--no-node", &flag, "--token", token.trim()]);
    for server in [1, 2, 0] {
        await_voters(lan.first(), &["one", "three", "two"]);
        lan.machines[server].stop();
        lan.await_api();
        lan.machines[server].respawn();
    }
    lan.await_health();

    lan.machines[0].stop();
    lan.machines[0].start(&[
        "up",
        "--no-node",
        "--api-address=none",
        "--address-pool=10.99.0.110",
    ]);
    wait_until(|| {
        lan.machines
            .iter()
            .all(|it| !it.shell("nft list tables").contains("pintle-addresses"))
    });
    lan.machines[1].stop();
    lan.machines[1].respawn();
    wait_until(|| lan.machines[1].log().contains("changed elsewhere"));
    assert!(lan.holders(API).is_empty());
    assert!(!lan.machines[1].pintle(&["kubeconfig"]).contains(API));
}

#[test]
fn neither_another_cluster_nor_a_restored_copy_takes_the_address() {
    let Some(mut lan) = Lan::isolated(&["one", "copy"]) else {
        return;
    };
    let up = [
        "up",
        "--no-node",
        &format!("--api-address={API},{API_IPV6}"),
    ];
    lan.machines[0].start(&up);
    lan.await_health();
    let mac = lan
        .first()
        .shell("ip -br link show eth0 | awk '{print $3}'");
    let error = lan.machines[1].try_pintle(&up).unwrap_err();
    assert!(error.contains(&mac), "{error}");

    lan.first().pintle(&["snapshot", "save"]);
    let snapshot = lan
        .first()
        .shell("ls -t $PWD/pintle-data/snapshots/*.snapshot | head -1");
    lan.machines[1].pintle(&["snapshot", "restore", &snapshot]);
    lan.machines[1].start(&["up", "--no-node"]);
    for address in [API, API_IPV6] {
        let problem = format!("{address} (API) is in use: the machine {mac}");
        await_text(&problem, || {
            assert!(!lan.machines[1].pintle(&["kubeconfig"]).contains(address));
            Ok(lan.machines[1].printed_status())
        });
    }
    lan.first().pintle(&["down"]);
    assert!(!eventually(Duration::from_secs(10), || !lan
        .holders(API)
        .is_empty()));

    // A restart tells the copy that it is meant to replace the original.
    lan.machines[1].stop();
    lan.machines[1].respawn();
    assert_eq!(lan.holder(API), 1);
    await_text(API, || lan.machines[1].try_pintle(&["kubeconfig"]));
}
