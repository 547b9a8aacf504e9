//! What `pintle doctor` says about paths, and whether its remedies work.

use super::nat::await_kubelet_api;
use super::site::{SIZE, Site, await_text, block, curl, router, web};

#[test]
fn doctor_names_what_a_link_or_a_router_drops() {
    let Some(mut site) = Site::isolated(&[0, 0, 1]) else {
        return;
    };
    site.start(&["up"], "node");
    site.await_doctor(0, "path-ipv4 +ok +two: ");
    site.await_doctor(0, "ok +three: packets of 1450 bytes pass through VXLAN");
    site.serve_everywhere();
    for (dropped, index, row) in [
        (
            "ip protocol icmp",
            0,
            "ok +two: small packets pass directly",
        ),
        (
            "udp dport 4789",
            2,
            "FAILURE +one, two: .*UDP port 4789 is blocked",
        ),
        ("ip saddr 10.244.0.0/16", 0, "FAILURE +two: .*pod addresses"),
        ("ip saddr 10.244.0.0/16", 1, "FAILURE +one: .*pod addresses"),
        (
            "ip protocol udp ip length > 1400",
            0,
            "FAILURE +three: .*1350 bytes.*--vxlan-mtu 1350",
        ),
        (
            "ip protocol icmp ip length > 1400",
            0,
            "FAILURE +two: .*1400 bytes.*eth0 mtu 1400",
        ),
        ("tcp dport 10250", 0, "path-kubelet +ok .*tunnel"),
        ("tcp dport 6443", 2, "path-api +FAILURE .*TCP port 6443"),
    ] {
        block(&[dropped]);
        site.await_doctor(index, row);
    }
    block(&[]);
    site.await_doctor(1, "ok +one: packets of 1500 bytes pass directly");
}

#[test]
fn the_advised_mtu_carries_downloads_over_a_narrow_path() {
    let Some(mut site) = Site::isolated(&[0, 1]) else {
        return;
    };
    let refusal = site.server().try_pintle(&["up", "--wireguard-mtu=900"]);
    assert!(refusal.unwrap_err().contains("1280"));
    site.start(&["up"], "node");
    site.serve_everywhere();
    let mut on_host = web("two");
    on_host["hostNetwork"] = true.into();
    site.serve("host", on_host);
    site.server()
        .kubectl("create ingress host --rule=/*=host:8080");
    // A rule that matches lengths would also drop the large packets of segmentation offload.
    // A veth accepts four bytes beyond its MTU, for a VLAN tag, so this passes 1400 in both directions.
    router("ip link set m2 mtu 1396; ip route change 10.99.1.0/24 dev subnet1 mtu lock 1400");
    for (subnet, machine) in site.machines.iter().enumerate() {
        // As if the router clamped the hosts' own TCP connections.
        machine.shell(&format!(
            "ip route change default via 10.99.{subnet}.254 advmss 1300"
        ));
    }
    for (mode, flag) in [
        ("--wireguard=false", "--vxlan-mtu"),
        ("--wireguard", "--wireguard-mtu"),
    ] {
        site.machines[0].stop();
        site.machines[0].start(&["up", mode]);
        site.await_doctor(0, &format!(r"FAILURE .*{flag} 13\d\d"));
        let rows = site.server().path_checks();
        let mtu = rows.split_whitespace().skip_while(|it| *it != flag).nth(1);
        for (machine, role) in site.machines.iter_mut().zip(["up", "join"]) {
            machine.stop();
            machine.start(&[role, flag, mtu.unwrap()]);
        }
        site.await_doctor(0, "path-ipv4 +ok");
        site.await_mesh();
    }
    let download = curl("10.99.0.1", 80);
    await_text(&download, SIZE, || Ok(router(&download)));
}

#[test]
fn doctor_advises_wireguard_for_a_node_behind_a_nat() {
    let Some(mut site) = Site::isolated(&[0, 1]) else {
        return;
    };
    site.put_behind_nat(1);
    site.start(&["up"], "node");
    site.serve_everywhere();
    await_kubelet_api(&site, "two");
    for index in [0, 1] {
        site.await_doctor(index, "path-ipv4 +FAILURE .*NAT.*--wireguard");
    }
}
