use super::*;

fn of_ip(value: &str) -> Vec<String> {
    let mut errors = Vec::new();
    ip(value, &Path::new("a"), &mut errors);
    errors.into_iter().map(|error| error.detail).collect()
}

fn of_cidr(value: &str) -> Vec<String> {
    let mut errors = Vec::new();
    cidr(value, &Path::new("a"), &mut errors);
    errors.into_iter().map(|error| error.detail).collect()
}

#[test]
fn addresses() {
    assert!(of_ip("10.0.0.1").is_empty() && of_ip("FE80::1").is_empty());
    assert_eq!(of_ip("010.0.0.1"), ["must not have leading 0s"]);
    assert_eq!(
        of_ip("::ffff:1.2.3.4"),
        ["must not be an IPv4-mapped IPv6 address"]
    );
    let problem = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
    assert_eq!(of_ip("10.0.0"), [problem]);
    let mut errors = Vec::new();
    canonical("FE80::1", &Path::new("a"), &mut errors);
    assert_eq!(
        errors[0].to_string(),
        "a: Invalid value: \"FE80::1\": must be in canonical form (\"fe80::1\")"
    );
}

#[test]
fn cidrs() {
    assert!(of_cidr("10.0.0.0/8").is_empty() && of_cidr("::/0").is_empty());
    let bits = "must not have bits set beyond the prefix length";
    assert_eq!(of_cidr("10.0.0.1/8"), [bits]);
    let zeros = "must not have leading 0s in IP or prefix length";
    assert_eq!(of_cidr("10.0.0.0/08"), [zeros]);
    let problem = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
    for text in ["10.0.0.0", "10.0.0.0/33", "10.0.0.0/", "x/8", "10.0.0.0/+8"] {
        assert_eq!(of_cidr(text), [problem], "{text}");
    }
    let block = |text| cidr(text, &Path::EMPTY, &mut Vec::new()).unwrap();
    assert!(block("10.0.0.0/8").contains(&block("10.1.0.0/16")));
    assert!(!block("10.0.0.0/8").contains(&block("11.0.0.0/16")));
    assert!(!block("0.0.0.0/0").contains(&block("::/0")));
}
