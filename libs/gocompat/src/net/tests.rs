use super::*;

#[test]
fn cidrs_keep_their_host_bits() {
    for (text, address, length) in [
        ("10.0.0.1/8", "10.0.0.1", 8),
        ("10.0.0.0/032", "10.0.0.0", 32),
        ("FD00::1/128", "fd00::1", 128),
    ] {
        let expected = Some((address.parse().unwrap(), length));
        assert_eq!(parse_cidr(text), expected, "{text}");
        assert_eq!(parse_cidr_sloppy(text), expected, "{text}");
    }
    for text in [
        "",
        "10.0.0.0",
        "10.0.0.0/",
        "10.0.0.0/33",
        "10.0.0.0/+8",
        "10.0.0/8",
        "::/129",
        "fe80::1%eth0/64",
    ] {
        assert_eq!(parse_cidr(text), None, "{text}");
        assert_eq!(parse_cidr_sloppy(text), None, "{text}");
    }
}

#[test]
fn only_the_sloppy_parsers_accept_leading_zeros() {
    assert_eq!(parse_cidr("010.0.0.0/8"), None);
    assert_eq!(parse_cidr_sloppy("0010.0.0.00/8"), parse_cidr("10.0.0.0/8"));
    for text in ["0256.0.0.0", "+1.0.0.0", "01..0.0", "01.0.0.0.0"] {
        assert_eq!(parse_ip_sloppy(text), None, "{text}");
    }
}
