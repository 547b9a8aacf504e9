use super::*;

#[test]
fn the_groups_of_a_user_count_towards_the_limit() {
    let template = |number: u8| Template {
        namespace: "default".to_owned(),
        field_manager: "test".to_owned(),
        body: vec![number],
    };
    let prototypes = Prototypes::default();
    // Two of them fit, and a replacement takes no more room.
    for number in [0, 1, 2, 2] {
        let prototype = Prototype {
            user: User {
                groups: vec!["g".repeat(MAX_BYTES / 3)],
                ..User::default()
            },
            reads: Reads::default(),
            json: Bytes::new(),
            message: Bytes::new(),
            token_volume: None,
        };
        prototypes.insert(template(number), prototype);
    }
    let kept = [0, 1, 2].map(|number| prototypes.get(&template(number)).is_some());
    assert_eq!(kept, [false, true, true]);
}
