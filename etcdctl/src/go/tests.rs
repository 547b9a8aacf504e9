//! Go's text forms against values printed by Go itself.

use super::bytes::human;

#[test]
fn sizes_have_a_decimal_only_below_ten() {
    for (size, text) in [
        (0, "0 B"),
        (9, "9 B"),
        (10, "10 B"),
        (999, "999 B"),
        (1000, "1.0 kB"),
        (20_480, "20 kB"),
        (9_999, "10 kB"),
        (2_147_483_648, "2.1 GB"),
        (82_854_982, "83 MB"),
        (u64::MAX, "18 EB"),
    ] {
        assert_eq!(human(size), text);
    }
}
