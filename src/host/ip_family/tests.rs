use super::parse_addresses;

#[test]
fn a_machine_has_one_unicast_address_per_family() {
    let parsed = parse_addresses("fd00:0::1, 10.0.0.1").unwrap();
    assert_eq!(parsed.to_string(), "fd00::1,10.0.0.1");
    for text in [
        "",
        "10.0.0.1,",
        "10.0.0.1,::ffff:10.0.0.2",
        "10.0.0.1,fd00::1,fd00::2",
        "::",
        "fe80::1",
        "224.0.0.1",
    ] {
        assert!(parse_addresses(text).is_err(), "{text}");
    }
}
