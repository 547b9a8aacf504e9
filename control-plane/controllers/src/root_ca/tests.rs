use super::*;

#[test]
fn data_is_repaired_and_other_fields_are_kept() {
    let mut map = json!({
        "metadata": {"name": NAME, "annotations": {"mine": "1"}},
        "data": {"ca.crt": "old", "other": "x"},
    });
    assert!(correct(&mut map, "pem"));
    assert_eq!(map["data"], json!({"ca.crt": "pem"}));
    assert_eq!(map["metadata"]["annotations"]["mine"], "1");
    assert!(is_up_to_date(&map, "pem"));
    assert!(!correct(&mut map, "pem"));
    assert!(!is_up_to_date(&map, "new"));
}

#[test]
fn any_description_is_accepted_but_one_is_required() {
    let mut map = json!({
        "metadata": {"annotations": {DESCRIPTION: "my words"}},
        "data": {"ca.crt": "pem"},
    });
    assert!(is_up_to_date(&map, "pem"));
    map["metadata"]["annotations"][DESCRIPTION] = json!("");
    assert!(!is_up_to_date(&map, "pem"));
    assert!(correct(&mut json!({"metadata": {}}), "pem"));
}
