use harness::netns;

use super::*;

/// Sends a frame, given in hexadecimal, on an interface.
const SEND: &str = "import socket, sys; socket.socket(socket.AF_PACKET, socket.SOCK_RAW).sendto(bytes.fromhex(sys.argv[2]), (sys.argv[1], 0))";
const LINK_LOCAL_ADDRESS: &str = "fe800000000000000000000000000007";

/// Pod N has the addresses 10.0.0.N, fd00::N and 02:00:00:00:00:0N.
fn pod(number: u8, is_checked: bool) -> (String, Sender) {
    let ips = [format!("10.0.0.{number}"), format!("fd00::{number}")];
    let sender = Sender {
        ips: ips.map(|it| it.parse().unwrap()).into(),
        mac: Some([2, 0, 0, 0, 0, number]),
        is_checked,
    };
    (format!("port{number}"), sender)
}

fn ipv6_address(pod: u8) -> String {
    format!("fd00{pod:028x}")
}

fn ipv4(source: u8) -> String {
    format!("0800 4500001c 00000000 40110000 0a0000{source:02x} 0a000009 0001000100080000")
}

fn arp(sender: u8) -> String {
    format!("0806 0001080006040002 020000000001 0a0000{sender:02x} 020000000009 0a000009")
}

fn advertisement(source: &str, target: &str) -> String {
    let destination = ipv6_address(9);
    format!("86dd 6000000000183aff {source} {destination} 8800000020000000 {target}")
}

#[test]
fn a_pod_can_send_only_as_itself() {
    if !netns::isolate().unwrap() {
        return;
    }
    let network = "ip link add bridge0 up type bridge
        for pod in 1 3; do
            ip link add port$pod up master bridge0 type veth peer name pod$pod
            ip link set pod$pod up
        done";
    netns::script(network).unwrap();
    let pods = [pod(1, true), pod(2, true), pod(3, false)].into();
    let (own, other) = (ipv6_address(1), ipv6_address(2));
    for (pod, mac, frame, is_forged) in [
        (1, 1, ipv4(1), false),
        (1, 1, ipv4(2), true),
        (1, 2, ipv4(1), true),
        (1, 7, ipv4(1), false),
        (3, 3, ipv4(2), false),
        (1, 1, format!("8100 0000 {}", ipv4(1)), true),
        (1, 1, arp(1), false),
        (1, 1, arp(2), true),
        (1, 1, advertisement(&own, &own), false),
        (
            1,
            1,
            advertisement(LINK_LOCAL_ADDRESS, LINK_LOCAL_ADDRESS),
            false,
        ),
        (1, 1, advertisement(&other, &own), true),
        (1, 1, advertisement(LINK_LOCAL_ADDRESS, &other), true),
    ] {
        let mut batch = Batch::default();
        let table = Table::new(nftables::Family::Bridge, "test");
        batch.replace_table(&table);
        check(&mut batch, &table, -150, &pods);
        nftables::apply(&batch).unwrap();
        let frame = format!("020000000009 02000000000{mac} {frame}");
        netns::script(&format!("python3 -c '{SEND}' pod{pod} '{frame}'")).unwrap();
        let forgers = || nftables::interfaces_in(&table, FORGERS).unwrap();
        if is_forged {
            harness::wait_until(|| forgers() == [format!("port{pod}")]);
        } else {
            assert!(forgers().is_empty(), "{frame}");
        }
    }
}
