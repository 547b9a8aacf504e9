use serde_json::json;

use super::*;

#[test]
fn the_shortest_toleration_of_any_taint_applies() {
    let taint = |key: &str| Taint {
        key: key.to_owned(),
        effect: NO_EXECUTE.to_owned(),
        ..Taint::default()
    };
    let toleration = |key: &str, seconds: Option<i64>| -> Toleration {
        serde_json::from_value(
            json!({"key": key, "operator": "Exists", "tolerationSeconds": seconds}),
        )
        .unwrap()
    };
    let seconds = |count| Some(Duration::from_secs(count));
    let (a, b) = (taint("a"), taint("b"));
    for (taints, tolerations, expected) in [
        (vec![], vec![], None),
        (
            vec![a.clone()],
            vec![toleration("", None), toleration("a", Some(5))],
            None,
        ),
        (
            vec![a.clone()],
            vec![toleration("a", Some(5)), toleration("", None)],
            seconds(5),
        ),
        (vec![a.clone()], vec![], seconds(0)),
        (vec![a.clone()], vec![toleration("a", None)], None),
        (
            vec![a.clone()],
            vec![toleration("a", Some(300))],
            seconds(300),
        ),
        (vec![a.clone()], vec![toleration("a", Some(-1))], seconds(0)),
        (
            vec![a.clone(), b.clone()],
            vec![toleration("a", Some(300))],
            seconds(0),
        ),
        (
            vec![a, b],
            vec![toleration("a", Some(300)), toleration("b", Some(30))],
            seconds(30),
        ),
    ] {
        assert_eq!(
            toleration_time(&taints, &tolerations),
            expected,
            "{taints:?} {tolerations:?}"
        );
    }
}
