use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

fn key() -> impl Strategy<Value = Bytes> {
    proptest::collection::vec(0_u8..4, 1..3).prop_map(Bytes::from)
}

/// Returns a tree's depth, and asserts that each node's maximum end is exact, which keeps searches efficient.
fn depth(node: &Node<usize>) -> usize {
    let ends = node.children().map(|child| &child.reach);
    assert_eq!(Some(&node.reach), ends.chain([&node.range.end]).max());
    1 + node.children().map(depth).max().unwrap_or(0)
}

proptest! {
    #[test]
    fn a_search_agrees_with_a_linear_scan(
        steps in proptest::collection::vec((key(), key(), any::<bool>(), key()), 0..200),
    ) {
        let mut ranges = Ranges::<usize>::default();
        let mut model = BTreeMap::new();
        for (number, (start, end, is_added, key)) in steps.into_iter().enumerate() {
            let range = Range::of(&start, &end).unwrap();
            if is_added {
                let before = std::mem::replace(ranges.entry(&range), number);
                prop_assert_eq!(before, model.insert((start, end), number).unwrap_or(0));
            } else {
                ranges.remove(&range);
                model.remove(&(start, end));
            }
            let mut found = Vec::new();
            ranges.containing(&key, &mut |item| found.push(*item));
            let has = |(start, end): &(Bytes, Bytes)| *start <= key && (end[..] == [0] || key < *end);
            let expected = model.iter().filter(|(range, _)| has(range));
            let mut expected: Vec<usize> = expected.map(|(_, item)| *item).collect();
            found.sort_unstable();
            expected.sort_unstable();
            prop_assert_eq!(found, expected);
            prop_assert_eq!(ranges.items().count(), model.len());
            prop_assert_eq!(ranges.is_empty(), model.is_empty());
            prop_assert!(ranges.root.as_deref().map_or(0, depth) <= model.len());
        }
    }
}

#[test]
fn sorted_insertion_keeps_the_tree_shallow() {
    let mut ranges = Ranges::<usize>::default();
    for number in 0..10_000 {
        let (start, end) = (format!("{number:05}/"), format!("{number:05}0"));
        ranges.entry(&Range::of(&start.into(), &end.into()).unwrap());
    }
    // About 30 as a rule; 100 has a chance of less than one in 10^30.
    assert!(depth(ranges.root.as_ref().unwrap()) < 100);
}
