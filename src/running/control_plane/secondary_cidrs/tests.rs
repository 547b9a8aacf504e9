use super::{Prefix, last_free};

#[test]
fn subnets_come_from_the_end_and_overlap_nothing() {
    for (range, mask_size, taken, expected) in [
        ("fd00::/48", 64, "10.0.0.0/24", Some("fd00:0:0:ffff::/64")),
        (
            "fd00::/48",
            64,
            "fd00:0:0:8000::/49 fd00:0:0:7fff::/80",
            Some("fd00:0:0:7ffe::/64"),
        ),
        ("fd00::/48", 120, "::/0", None),
        ("10.0.0.0/23", 24, "10.0.1.0/24", Some("10.0.0.0/24")),
        ("10.0.0.0/23", 24, "10.0.1.0/24 10.0.0.0/24", None),
    ] {
        let taken: Vec<Prefix> = taken.split(' ').map(|it| it.parse().unwrap()).collect();
        let free = last_free(range.parse().unwrap(), mask_size, &taken);
        assert_eq!(free.map(|it| it.to_string()).as_deref(), expected);
    }
}
