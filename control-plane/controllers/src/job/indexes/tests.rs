use super::*;

#[test]
fn adjacent_ranges_are_merged() {
    for (text, added, expected, count) in [
        ("", vec![], "", 0),
        ("", vec![3, 1, 2], "1-3", 3),
        ("0-3,5,7,8", vec![], "0-3,5,7,8", 7),
        ("0-3,5,7,8", vec![6], "0-3,5-8", 8),
        ("0-3,5", vec![4], "0-5", 6),
        ("0-3,x,5", vec![], "0-3,5", 5),
        ("0-30", vec![], "0-9", 10),
        ("1", vec![0, 9], "0,1,9", 3),
    ] {
        let mut all = Indexes::parse(text, 10);
        added.into_iter().for_each(|index| all.insert(index));
        assert_eq!(
            (all.to_string().as_str(), all.count()),
            (expected, count),
            "{text}"
        );
    }
}

#[test]
fn missing_indexes_are_listed_in_order() {
    let all = Indexes::parse("1,3-5", 10);
    assert_eq!(all.missing(8).collect::<Vec<_>>(), [0, 2, 6, 7]);
    assert!(all.contains(4) && !all.contains(2) && !all.contains(6));
    assert_eq!(all.common(&Indexes::parse("0-3,5-9", 10)), 3);
}
