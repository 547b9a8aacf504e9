use serde_json::json;

use super::*;

#[test]
fn structs_show_all_their_fields() {
    let term = json!({"matchExpressions": [{"key": "a", "operator": "Exists"}]});
    assert_eq!(
        shown("NodeSelectorTerm", &term),
        r#"{"MatchExpressions":[{"Key":"a","Operator":"Exists","Values":null}],"MatchFields":null}"#
    );
    let selector = json!({"matchLabels": {"b": "c"}, "matchExpressions": [{"key": "a", "operator": "In", "values": ["x"]}]});
    assert_eq!(
        shown("LabelSelector", &selector),
        r#"{"matchLabels":{"b":"c"},"matchExpressions":[{"key":"a","operator":"In","values":["x"]}]}"#
    );
    assert_eq!(
        lines("PodIP", &json!([{"ip": "a"}, {}])),
        "[\n {\n  \"IP\": \"a\"\n },\n {\n  \"IP\": \"\"\n }\n]"
    );
}
