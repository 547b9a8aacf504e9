use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use super::*;

/// Keys that share a prefix, end within their hints, and contain the padding byte.
fn key() -> impl Strategy<Value = Vec<u8>> {
    let beginning = prop_oneof![30 => Just("/pods/"), 1 => select(&["", "/p", "/pod0", "/q"])];
    let rest = vec(select(&[0, b'a', 0xff]), 0..6);
    (beginning, rest).prop_map(|(beginning, rest)| [beginning.as_bytes(), &rest].concat())
}

fn check(row: &Row<()>, low: usize, model: &[Vec<u8>], others: &[Vec<u8>]) {
    assert!((low..row.len()).map(|at| row.key(at)).eq(model));
    for key in model.iter().chain(others) {
        let expected = model.binary_search(key);
        let expected = expected.map(|at| at + low).map_err(|at| at + low);
        assert_eq!(row.search(low, key), expected, "{key:?} in {row:?}");
    }
}

proptest! {
    #[test]
    fn searches_as_a_sorted_vector_does(keys in vec(key(), 1..90), others in vec(key(), 20), cut: Index, first in key()) {
        let (mut row, mut model) = (Row::new(), Vec::new());
        for key in &keys {
            let location = model.binary_search(key);
            prop_assert_eq!(row.search(0, key), location);
            match location {
                Ok(at) => {
                    row.remove(at);
                    model.remove(at);
                }
                Err(at) => {
                    row.insert(at, key, ());
                    model.insert(at, key.clone());
                }
            }
        }
        check(&row, 0, &model, &others);

        let cut = cut.index(model.len() + 1);
        let right = row.split_off(cut);
        check(&row, 0, &model[..cut], &others);
        check(&right, 0, &model[cut..], &others);
        row.append(right);
        check(&row, 0, &model, &others);

        // As in a branch, whose first key is arbitrary.
        row.insert(0, &first, ());
        check(&row, 1, &model, &others);

        while row.len() > 0 {
            row.remove(0);
        }
        check(&row, 0, &[], &others);
    }
}
