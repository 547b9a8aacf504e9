use super::*;

fn pair(key: &str, value: &str, create_revision: i64) -> KeyValue {
    KeyValue {
        key: key.to_owned().into(),
        value: value.to_owned().into(),
        create_revision,
        ..Default::default()
    }
}

#[test]
fn the_first_to_register_are_the_members() {
    let mut registry = Registry::default();
    registry.add(&pair("c", "c=http://c", 9)).expect("new");
    registry.add(&pair("a", "a=http://a", 3)).expect("new");
    assert!(!registry.is_full_for("b", 3));
    registry.add(&pair("b", "b=http://b", 5)).expect("new");
    assert_eq!(registry.initial_cluster(2), "a=http://a,b=http://b");
    assert!(registry.is_full_for("c", 2));
    assert!(!registry.is_full_for("b", 2));
}

#[test]
fn invalid_members_get_etcds_messages() {
    let mut registry = Registry::default();
    let message = registry.add(&pair("a", "nothing", 1));
    assert_eq!(
        message,
        Err("invalid peer info returned from discovery service")
    );
    registry.add(&pair("a", "a=x", 1)).expect("new");
    let message = registry.add(&pair("a", "a=x", 1));
    assert_eq!(message, Err("found duplicate peer from discovery service"));
    assert_eq!(registry.len(), 1);
}

#[test]
fn sizes_are_positive_numbers() {
    let sizes = ["3", "0", "-1", "x", ""].map(|text| parse_size(text.as_bytes()));
    assert_eq!(sizes, [Some(3), None, None, None, None]);
}
