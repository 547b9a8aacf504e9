use kube::core::ObjectMeta;

use super::*;

fn object(namespace: &str, name: &str, uid: &str) -> PartialObjectMeta<DynamicObject> {
    PartialObjectMeta {
        types: None,
        metadata: ObjectMeta {
            namespace: Some(namespace.to_owned()),
            name: Some(name.to_owned()),
            uid: Some(uid.to_owned()),
            ..ObjectMeta::default()
        },
        _phantom: std::marker::PhantomData,
    }
}

/// The changes that events make, as `+name uid`, `-name uid` and `=`.
fn changes(
    store: &Store<String>,
    events: Vec<Event<PartialObjectMeta<DynamicObject>>>,
) -> Vec<String> {
    let mut changes = Vec::new();

    for event in events {
        store.handle(
            event,
            &|object: PartialObjectMeta<DynamicObject>| object.metadata.uid.unwrap_or_default(),
            &mut |change| {
                changes.push(match change {
                    Change::Applied(key, uid) => format!("+{} {uid}", key.name),
                    Change::Deleted(key, uid) => format!("-{} {uid}", key.name),
                    Change::Synced => "=".to_owned(),
                });
            },
        );
    }
    changes
}

#[test]
fn a_relist_reports_missing_objects_as_deleted() {
    let store = Store::default();
    assert!(!store.is_synced());
    let first = changes(
        &store,
        vec![
            Event::ListStarted,
            Event::Applied(object("n", "a", "1")),
            Event::Applied(object("n", "b", "2")),
            Event::ListDone(String::new()),
        ],
    );
    assert_eq!(first, ["+a 1", "+b 2", "="]);
    assert!(store.is_synced());
    let second = changes(
        &store,
        vec![
            Event::ListStarted,
            Event::Applied(object("n", "b", "2")),
            Event::ListDone(String::new()),
        ],
    );
    assert_eq!(second, ["+b 2", "-a 1", "="]);
}

#[test]
fn a_recreated_object_is_reported_as_deleted_first() {
    let store = Store::default();
    let all = changes(
        &store,
        vec![
            Event::Applied(object("n", "a", "1")),
            Event::Applied(object("n", "a", "2")),
            Event::Deleted(object("n", "a", "2").metadata),
            Event::Deleted(object("n", "a", "2").metadata),
        ],
    );
    assert_eq!(all, ["+a 1", "-a 1", "+a 2", "-a 2"]);
}

#[test]
fn within_returns_exactly_one_namespace() {
    let store = Store::default();
    let events = [("a", "x"), ("b", "x"), ("b", "y"), ("ba", "z")];
    let events = events
        .iter()
        .map(|(namespace, name)| Event::Applied(object(namespace, name, "1")));
    changes(&store, events.collect());
    let names: Vec<String> = store
        .within("b")
        .into_iter()
        .map(|(key, _)| key.name)
        .collect();
    assert_eq!(names, ["x", "y"]);
    assert_eq!(store.all().len(), 4);
}
