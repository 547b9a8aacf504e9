//! The addresses that DNS and the node take for this machine's own.

use harness::netns;

const NETWORK: &str = "
ip link add eth0 up type veth peer name other
ip link set other up
ip address add 192.0.2.10/24 dev eth0
ip address add 192.0.2.11/24 dev eth0
ip address add 2001:db8::10/64 dev eth0 nodad
ip address add 2001:db8::11/64 dev eth0 nodad preferred_lft 0
ip route add default via 192.0.2.1
echo 1 > /proc/sys/net/ipv4/ip_nonlocal_bind
echo 1 > /proc/sys/net/ipv6/ip_nonlocal_bind
";

#[test]
fn nonlocal_bind_makes_no_address_local() {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::script(NETWORK).unwrap();
    let is_local = |address: &str| osutil::address::is_local(address.parse().unwrap()).unwrap();
    for own in [
        "127.0.0.5",
        "192.0.2.10",
        "192.0.2.11",
        "::1",
        "2001:db8::11",
    ] {
        assert!(is_local(own), "{own}");
    }
    for foreign in ["192.0.2.1", "203.0.113.5", "2001:db8::1", "2001:db8:1::1"] {
        assert!(!is_local(foreign), "{foreign}");
    }
}
