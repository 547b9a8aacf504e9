use std::net::IpAddr;

use nftables::Prefix;

use super::{gateway, next};

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn range(text: &str) -> Prefix {
    text.parse().unwrap()
}

#[test]
fn addresses_are_allocated_round_robin() {
    let range = range("10.0.0.0/29");
    assert_eq!(gateway(&range), ip("10.0.0.1"));
    let mut last = None;
    let mut seen = Vec::new();
    for _ in 0..6 {
        last = next(&range, last, |_| false);
        seen.push(last.unwrap().to_string());
    }
    let expected = [
        "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5", "10.0.0.6", "10.0.0.2",
    ];
    assert_eq!(seen, expected);
    let only = |a| a != ip("10.0.0.4");
    assert_eq!(
        next(&range, Some(ip("10.0.0.6")), only),
        Some(ip("10.0.0.4"))
    );
    assert_eq!(next(&range, Some(ip("10.0.0.4")), |_| true), None);
    // A previous address outside the CIDR is ignored.
    assert_eq!(
        next(&range, Some(ip("10.9.0.4")), |_| false),
        Some(ip("10.0.0.2"))
    );
}

#[test]
fn allocation_stays_within_cidrs_of_every_size() {
    for (text, first) in [
        ("10.0.0.0/32", None),
        ("10.0.0.0/31", None),
        ("10.0.0.0/30", Some("10.0.0.2")),
        ("0.0.0.0/0", Some("0.0.0.2")),
        ("fd00::/128", None),
        ("fd00::/127", None),
        ("fd00::/126", Some("fd00::2")),
        ("::/0", Some("::2")),
    ] {
        assert_eq!(next(&range(text), None, |_| false), first.map(ip), "{text}");
    }
    assert_eq!(
        next(&range("fd00::/126"), None, |it| it == ip("fd00::2")),
        None
    );
}
