use serde_json::json;

use super::*;

#[test]
fn diffs_have_context_lines() {
    let old: Vec<String> = (0..20).map(|it| it.to_string()).collect();
    let old: Vec<&str> = old.iter().map(|it| &**it).collect();
    let mut new = old.clone();
    new[1] = "x";
    new.remove(15);
    assert_eq!(
        unified(&old, &new),
        "@@ -1,5 +1,5 @@\n 0\n-1\n+x\n 2\n 3\n 4\n@@ -13,7 +13,6 @@\n 12\n 13\n 14\n-15\n 16\n 17\n 18\n"
    );
    assert_eq!(unified(&[], &["a"]), "@@ -0,0 +1 @@\n+a\n");
}

#[test]
fn amounts_are_compared_as_numbers() {
    let of = |amount: &str| json!({"limits": {"memory": amount}, "image": amount});
    assert!(same(&of("1Gi")["limits"], &of("1Gi")["limits"]));
    let (a, b) = (
        json!({"limits": {"memory": "1Ki"}}),
        json!({"limits": {"memory": "1024"}}),
    );
    assert!(same(&a, &b));
    assert!(!same(&json!({"image": "1Ki"}), &json!({"image": "1024"})));
    assert!(same(&json!({"a": []}), &json!({})));
    assert!(!same(&json!({"a": {}}), &json!({})));
}
