use super::stable;

const TABLE: &str = "\
fe800000000000000000000000000001 02 40 20 80 eth0
20010db8000000000000000000000001 02 40 00 20 eth0
20010db8000000000000000000000002 02 40 00 01 eth0
20010db8000000000000000000000009 02 40 00 00 eth0
fd000000000000000000000000000005 02 40 00 80 eth0
fd000010024400000000000000000001 03 40 00 80 pintle0";

#[test]
fn only_a_stable_address_of_the_uplink_is_chosen() {
    for (source, fallback, expected) in [
        ("2001:db8::2", "", Some("2001:db8::9")),
        ("fd00::5", "", Some("fd00::5")),
        ("::", "eth0", Some("2001:db8::9")),
        ("fd00:10:244::1", "eth1", None),
    ] {
        let chosen = stable(TABLE, source.parse().unwrap(), fallback);
        assert_eq!(
            chosen.map(|it| it.to_string()).as_deref(),
            expected,
            "{source}"
        );
    }
}
