use serde_json::json;

use super::*;

#[test]
fn terms_match_labels_and_names() {
    let node = json!({"metadata": {"name": "n", "labels": {"a": "1", "b": "x"}}});
    let node: Node = serde_json::from_value(node).unwrap();
    for (terms, expected) in [
        (json!([]), false),
        (json!([{}]), false),
        (
            json!([{"matchExpressions": [{"key": "b", "operator": "In", "values": ["x", "y"]}]}]),
            true,
        ),
        (
            json!([{"matchExpressions": [{"key": "b", "operator": "NotIn", "values": ["x"]}]}]),
            false,
        ),
        (
            json!([{"matchExpressions": [{"key": "c", "operator": "NotIn", "values": ["x"]}]}]),
            true,
        ),
        (
            json!([{"matchExpressions": [{"key": "a", "operator": "Gt", "values": ["0"]}]}]),
            true,
        ),
        (
            json!([{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n"]}]}]),
            true,
        ),
        (
            json!([{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["m"]}]},
                    {"matchExpressions": [{"key": "a", "operator": "Exists"}]}]),
            true,
        ),
    ] {
        let selector = json!({"nodeSelectorTerms": terms});
        let selector: NodeSelector = serde_json::from_value(selector).unwrap();
        assert_eq!(selects(&selector, &node), expected, "{terms}");
    }
}
