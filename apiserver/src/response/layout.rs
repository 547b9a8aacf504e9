//! Framing of a streamed JSON or YAML list: the text before the items, each item, and the text after them.
//! Concatenated, they equal the encoding of the whole list.

use api::wire::yaml;
use serde_json::Value;

/// The bytes around the items of a list.
pub(super) struct Around {
    pub(super) before: Vec<u8>,
    pub(super) after: Vec<u8>,
}

/// Returns the text around the items in JSON. In `empty`, the field `key` is an empty array.
pub(super) fn json_around(empty: &Value, key: &str) -> Around {
    let (mut before, mut after) = ("{".to_owned(), "]".to_owned());
    for (name, value) in empty.as_object().into_iter().flatten() {
        if name.as_str() < key {
            before.extend(["\"", name, "\":", &value.to_string(), ","]);
        } else if name != key {
            after.extend([",\"", name, "\":", &value.to_string()]);
        }
    }
    Around {
        before: format!("{before}\"{key}\":[").into(),
        after: format!("{after}}}\n").into(),
    }
}

/// Returns the text around the items in YAML, where an empty sequence is written differently from a non-empty one.
pub(super) fn yaml_around(empty: &Value, key: &str, has_items: bool) -> Around {
    let text = yaml::write(empty);
    // Only the list's own fields begin at the start of a line, and `apiVersion` is the first.
    let (before, after) = match text.split_once(&format!("\n{key}: []\n")) {
        Some((before, after)) if has_items => (format!("{before}\n{key}:\n"), after.to_owned()),
        _ => (text, String::new()),
    };
    Around {
        before: before.into(),
        after: after.into(),
    }
}

/// An item in YAML. A sequence is not indented under its key, so it reads the same as one at the top.
pub(super) fn yaml_item(item: Value) -> String {
    yaml::write(&Value::Array(vec![item]))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::json;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn pieces_join_to_the_whole(
            texts in prop::collection::vec("([a-z]{0,30}[ \n:\"é]|\nitems: \\[\\]\n){0,8}", 0..4),
            key in prop::sample::select(vec!["items", "rows"]),
        ) {
            let items: Vec<Value> = texts.iter().map(|text| json!({"a": [text], "z": text})).collect();
            let empty = json!({"apiVersion": "v1", "kind": "List", "metadata": {"continue": texts.first()}, key: []});
            let mut whole = empty.clone();
            whole[key] = items.clone().into();
            let join = |around: Around, items: String| [around.before, items.into(), around.after].concat();

            let in_json: Vec<String> = items.iter().map(Value::to_string).collect();
            prop_assert_eq!(join(json_around(&empty, key), in_json.join(",")), format!("{whole}\n").into_bytes());
            let around = yaml_around(&empty, key, !items.is_empty());
            let in_yaml = items.into_iter().map(yaml_item).collect();
            prop_assert_eq!(join(around, in_yaml), yaml::write(&whole).into_bytes());
        }
    }
}
