//! What `pintle doctor` says about paths without WireGuard.

use super::nat::await_kubelet_api;
use super::site::{Site, block};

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
            "FAILURE +three: .*1350 bytes.*eth0 mtu 1400",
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
