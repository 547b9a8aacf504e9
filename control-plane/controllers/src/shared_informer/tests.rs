use k8s_openapi::api::core::v1::ConfigMap;

use super::*;

fn object(name: &str, uid: &str, version: u64) -> ConfigMap {
    ConfigMap {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            uid: Some(uid.to_owned()),
            resource_version: Some(version.to_string()),
            ..ObjectMeta::default()
        },
        ..ConfigMap::default()
    }
}

/// An informer that appears to be running, and the changes that it delivers, as `+name version`, `~name version`, `-name`.
fn followed() -> (SharedInformer<ConfigMap>, Arc<Mutex<Vec<String>>>) {
    let informer = SharedInformer::<ConfigMap>::default();
    let told = Arc::new(Mutex::new(Vec::new()));
    let tell = told.clone();
    let mut listeners = informer.0.listeners.lock();
    listeners.list_watch_task = Some(tokio::spawn(std::future::pending::<()>()).abort_handle());
    listeners.all.push((
        0,
        Arc::new(move |change| {
            let name = &change.key.name;
            tell.lock().push(match (&change.old, &change.new) {
                (None, Some(new)) => format!("+{name} {}", version(new.meta())),
                (_, Some(new)) => format!("~{name} {}", version(new.meta())),
                _ => format!("-{name}"),
            });
        }),
    ));
    drop(listeners);
    (informer, told)
}

#[tokio::test]
async fn what_is_written_is_known_at_once_and_told_once() {
    let (informer, told) = followed();
    informer.put(object("a", "1", 10), true);
    informer.put(object("b", "2", 12), false);
    assert!(informer.find("", "b").is_some());
    // The server tells of another one in between, and then of this one.
    informer.put(object("a", "1", 11), true);
    informer.put(object("b", "2", 12), true);
    assert_eq!(*told.lock(), ["+a 10", "+b 12", "~a 11"]);
}

#[tokio::test]
async fn an_answer_that_comes_late_changes_nothing() {
    let (informer, told) = followed();
    informer.put(object("a", "1", 10), true);
    informer.remove(object("a", "1", 11).meta());
    informer.put(object("a", "1", 10), false);
    assert!(informer.find("", "a").is_none());
    assert_eq!(*told.lock(), ["+a 10", "-a"]);
}

#[tokio::test]
async fn what_was_deleted_counts_as_ending_until_it_is_told() {
    let (informer, _) = followed();
    informer.put(object("a", "1", 10), true);
    informer.mark_deleting(&object("a", "1", 10));
    let is_ending = |informer: &SharedInformer<ConfigMap>| {
        let object = informer.find("", "a").unwrap();
        object.metadata.deletion_timestamp.is_some()
    };
    assert!(is_ending(&informer));
    // A change from before the deletion.
    informer.put(object("a", "1", 11), true);
    assert!(is_ending(&informer));
    informer.remove(object("a", "1", 12).meta());
    informer.put(object("a", "2", 13), true);
    assert!(!is_ending(&informer));
}

#[tokio::test]
async fn a_list_ends_what_is_not_in_it_but_for_what_is_newer() {
    let (informer, told) = followed();
    informer.put(object("old", "1", 10), true);
    informer.list_started();
    informer.put(object("brief", "3", 15), false);
    informer.put(object("new", "2", 30), false);
    informer.list_done(20);
    assert!(informer.find("", "new").is_some());
    told.lock().sort();
    let expected = ["+brief 15", "+new 30", "+old 10", "-brief", "-old"];
    assert_eq!(*told.lock(), expected);
}

#[tokio::test]
async fn a_list_of_a_restored_store_supersedes_higher_versions() {
    let (informer, told) = followed();
    for (name, version) in [
        ("same", 5),
        ("deleted", 6),
        ("changed", 800),
        ("later", 900),
    ] {
        informer.put(object(name, name, version), true);
    }
    informer.mark_deleting(&object("deleted", "deleted", 6));
    told.lock().clear();
    informer.list_started();
    for (name, version) in [("same", 5), ("deleted", 6), ("changed", 7)] {
        informer.put(object(name, name, version), true);
    }
    informer.list_done(10);
    informer.put(object("written", "written", 11), false);
    let expected = ["~deleted 6", "~changed 7", "-later", "+written 11"];
    assert_eq!(*told.lock(), expected);
    let back = informer.find("", "deleted").unwrap();
    assert_eq!(back.metadata.deletion_timestamp, None);
}

#[tokio::test]
async fn an_undecodable_object_is_not_deleted() {
    let (informer, told) = followed();
    informer.put(object("known", "1", 10), true);
    informer.list_started();
    informer.put_undecodable(object("known", "1", 11).metadata, true);
    informer.put_undecodable(object("unknown", "2", 12).metadata, true);
    informer.list_done(12);
    assert_eq!(*told.lock(), ["+known 10"]);
    let error = informer.check_decodable(|_| true).unwrap_err();
    assert_eq!(error.to_string(), "ConfigMap unknown cannot be decoded");
    informer.remove(object("unknown", "2", 13).meta());
    assert!(informer.check_decodable(|_| true).is_ok());
}

#[tokio::test]
async fn an_undecodable_dependent_is_not_created_again() {
    use std::sync::atomic::{AtomicUsize, Ordering};

    let mut wanted = object("a", "1", 10);
    let owner = serde_json::json!([{"apiVersion": "v1", "kind": "K", "name": "o", "uid": "o", "controller": true}]);
    wanted.metadata.owner_references = serde_json::from_value(owner).unwrap();
    let created = serde_json::json!({"metadata": wanted.metadata, "data": 1}).to_string();
    let requests = Arc::new(AtomicUsize::new(0));
    let count = requests.clone();
    let server = tower::service_fn(move |_: http::Request<kube::client::Body>| {
        count.fetch_add(1, Ordering::Relaxed);
        let body = kube::client::Body::from(created.clone().into_bytes());
        std::future::ready(Ok::<_, std::io::Error>(http::Response::new(body)))
    });
    let ((informer, _), client) = (followed(), Client::new(server, "default"));
    for _ in 0..3 {
        let error = informer.create(&client, &wanted).await.unwrap_err();
        assert!(
            error.to_string().contains("ConfigMap a cannot be decoded"),
            "{error}"
        );
    }
    assert_eq!(requests.load(Ordering::Relaxed), 1);
}

fn running<K: Kind>(objects: impl IntoIterator<Item = serde_json::Value>) -> SharedInformer<K> {
    let informer = SharedInformer::default();
    for (version, mut object) in (1..).zip(objects) {
        object["metadata"]["resourceVersion"] = format!("{version}").into();
        informer.put(serde_json::from_value(object).unwrap(), true);
    }
    informer
}

fn names<K: Kind>(objects: Vec<Arc<K>>) -> String {
    objects.iter().map(|it| it.name_any()).collect()
}

#[test]
fn indexes_follow_changes_of_owner_labels_and_node() {
    use k8s_openapi::api::core::v1::{Pod, Service};
    use serde_json::json;

    let pod = |namespace, name, owner: Option<&str>, app, node| {
        let owner = owner.map(|uid| json!({"apiVersion": "v1", "kind": "K", "name": "o", "uid": uid, "controller": true}));
        json!({"metadata": {"namespace": namespace, "name": name, "labels": {"app": app, "tier": "web"},
            "ownerReferences": Vec::from_iter(owner)}, "spec": {"nodeName": node, "containers": []}})
    };
    let pods: SharedInformer<Pod> = running([
        pod("x", "c", Some("1"), "shop", "n1"),
        pod("x", "a", Some("1"), "shop", "n1"),
        pod("x", "b", Some("1"), "shop", ""),
        pod("y", "d", Some("1"), "shop", "n1"),
        pod("x", "e", Some("2"), "shop", "n2"),
        pod("x", "b", None, "blog", "n2"),
    ]);
    pods.remove(&pods.find("x", "e").unwrap().metadata);
    assert_eq!(names(pods.controlled_by("x", Some("1"))), "ac");
    assert_eq!(names(pods.controlled_by("x", None)), "");
    assert_eq!(names(pods.claimable_by("x", Some("1"))), "abc");
    assert_eq!(names(pods.claimable_by("x", Some("2"))), "b");
    assert_eq!(names(pods.on_node("n1")), "acd");
    assert_eq!(names(pods.on_node("n2")), "b");
    assert_eq!(
        names(pods.labeled("x", [("tier", "web"), ("app", "shop")])),
        "ac"
    );
    assert_eq!(
        names(pods.labeled("x", [("tier", "db"), ("app", "shop")])),
        ""
    );
    assert_eq!(names(pods.labeled("x", [])), "abc");
    for (selector, expected) in [
        ("", "abc"),
        ("app=shop", "ac"),
        ("app in (blog)", "b"),
        ("app in (blog,shop)", "abc"),
        ("tier=web,app!=shop", "b"),
        ("app=shop,app=blog", ""),
    ] {
        let parsed = api::selector::LabelSelector::parse(selector).unwrap();
        assert_eq!(names(pods.matching("x", &parsed)), expected, "{selector}");
    }

    let service = |namespace, name, selector| json!({"metadata": {"namespace": namespace, "name": name}, "spec": {"selector": selector}});
    let services: SharedInformer<Service> = running([
        service("x", "a", json!({"app": "shop", "tier": "web"})),
        service("x", "b", json!({"app": "blog", "tier": "web"})),
        service("x", "c", json!(null)),
        service("x", "d", json!({})),
        service("y", "e", json!({"app": "shop"})),
    ]);
    assert_eq!(
        names(services.selecting(&pods.find("x", "a").unwrap())),
        "ad"
    );
}
