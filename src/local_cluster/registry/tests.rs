use super::parse_address;

#[test]
fn an_existing_registry_is_named_by_its_host() {
    for address in [
        "localhost:5000",
        "127.0.0.1:5001",
        "registry.test",
        "box:80",
    ] {
        assert_eq!(parse_address(address).unwrap(), address);
    }
    for text in [
        "",
        "5000",
        "http://localhost:5000",
        "localhost:5000/team",
        "localhost:99999",
        "a\".b",
    ] {
        assert!(parse_address(text).is_err(), "{text}");
    }
}
