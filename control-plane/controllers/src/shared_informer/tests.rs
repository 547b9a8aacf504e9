use k8s_openapi::api::core::v1::ConfigMap;
use reconcile::list_watch::json::Handler as _;

use super::*;
use crate::pod_summary::PodSummary;
use crate::selector::Selector;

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

/// The inputs of an informer.
impl SharedInformer<ConfigMap> {
    fn on_event(&self, object: ConfigMap) {
        self.0
            .apply(&serde_json::to_string(&object).unwrap())
            .unwrap();
    }

    fn on_response(&self, object: ConfigMap) {
        self.0.put(version_of(&object), Origin::Response, || object);
    }
}

fn started<K>() -> SharedInformer<K> {
    let informer = SharedInformer::default();
    let task = tokio::spawn(std::future::pending::<()>());
    informer.0.listeners.lock().list_watch_task = Some(task.abort_handle());
    informer
}

/// An informer that appears to be running, and the changes that it delivers, as `+name version`, `~name version`, `-name`.
fn recording() -> (SharedInformer<ConfigMap>, Arc<Mutex<Vec<String>>>) {
    let informer = started::<ConfigMap>();
    let changes = Arc::new(Mutex::new(Vec::new()));
    let log = changes.clone();
    let mut listeners = informer.0.listeners.lock();

    listeners.all.push((
        0,
        Arc::new(move |change| {
            let name = &change.key.name;
            log.lock().push(match (&change.old, &change.new) {
                (None, Some(new)) => format!("+{name} {}", new.metadata().resource_version),
                (_, Some(new)) => format!("~{name} {}", new.metadata().resource_version),
                _ => format!("-{name}"),
            });
        }),
    ));
    drop(listeners);
    (informer, changes)
}

#[tokio::test]
async fn a_write_is_cached_at_once_and_delivered_once() {
    let (informer, changes) = recording();
    informer.on_event(object("a", "1", 10));
    informer.on_response(object("b", "2", 12));
    assert!(informer.find("", "b").is_some());
    // The watch reports another object first.
    informer.on_event(object("a", "1", 11));
    informer.on_event(object("b", "2", 12));
    assert_eq!(*changes.lock(), ["+a 10", "+b 12", "~a 11"]);
}

#[tokio::test]
async fn a_late_response_is_ignored() {
    let (informer, changes) = recording();
    informer.on_event(object("a", "1", 10));
    informer
        .0
        .notify(Event::Deleted(object("a", "1", 11).metadata));
    informer.on_response(object("a", "1", 10));
    assert!(informer.find("", "a").is_none());
    assert_eq!(*changes.lock(), ["+a 10", "-a"]);
}

#[tokio::test]
async fn a_deleted_object_is_terminating_until_the_watch_reports_it() {
    let (informer, _) = recording();
    informer.on_event(object("a", "1", 10));
    informer.0.mark_deleting(&object("a", "1", 10));
    let is_terminating = |informer: &SharedInformer<ConfigMap>| {
        let object = informer.find("", "a").unwrap();
        object.metadata.deletion_timestamp.is_some()
    };
    assert!(is_terminating(&informer));
    // A change from before the deletion.
    informer.on_event(object("a", "1", 11));
    assert!(is_terminating(&informer));
    informer
        .0
        .notify(Event::Deleted(object("a", "1", 12).metadata));
    informer.on_event(object("a", "2", 13));
    assert!(!is_terminating(&informer));
}

#[tokio::test]
async fn a_list_removes_missing_objects_unless_they_are_newer() {
    let (informer, changes) = recording();
    informer.on_event(object("old", "1", 10));
    informer.0.notify(Event::ListStarted);
    informer.on_response(object("brief", "3", 15));
    informer.on_response(object("new", "2", 30));
    informer.0.notify(Event::ListDone("20".to_owned()));
    assert!(informer.find("", "new").is_some());
    changes.lock().sort();
    let expected = ["+brief 15", "+new 30", "+old 10", "-brief", "-old"];
    assert_eq!(*changes.lock(), expected);
}

#[tokio::test]
async fn a_list_of_a_restored_store_supersedes_higher_versions() {
    let (informer, changes) = recording();
    for (name, version) in [
        ("same", 5),
        ("deleted", 6),
        ("changed", 800),
        ("later", 900),
    ] {
        informer.on_event(object(name, name, version));
    }
    informer.0.mark_deleting(&object("deleted", "deleted", 6));
    changes.lock().clear();
    informer.0.notify(Event::ListStarted);
    for (name, version) in [("same", 5), ("deleted", 6), ("changed", 7)] {
        informer.on_event(object(name, name, version));
    }
    informer.0.notify(Event::ListDone("10".to_owned()));
    informer.on_response(object("written", "written", 11));
    let expected = ["~deleted 6", "~changed 7", "-later", "+written 11"];
    assert_eq!(*changes.lock(), expected);
    let back = informer.find("", "deleted").unwrap();
    assert_eq!(back.metadata.deletion_timestamp, None);
}

#[tokio::test]
async fn an_undecodable_object_is_not_deleted() {
    let (informer, changes) = recording();
    informer.on_event(object("known", "1", 10));
    informer.0.notify(Event::ListStarted);
    informer
        .0
        .notify(Event::Undecodable(object("known", "1", 11).metadata));
    informer
        .0
        .notify(Event::Undecodable(object("unknown", "2", 12).metadata));
    informer.0.notify(Event::ListDone("12".to_owned()));
    assert_eq!(*changes.lock(), ["+known 10"]);
    let error = informer.check_decodable(|_| true).unwrap_err();
    assert_eq!(error.to_string(), "ConfigMap unknown cannot be decoded");
    informer
        .0
        .notify(Event::Deleted(object("unknown", "2", 13).metadata));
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
    let ((informer, _), client) = (recording(), Client::new(server, "default"));
    for _ in 0..3 {
        let error = informer.create(&client, &wanted).await.unwrap_err();
        assert!(
            error.to_string().contains("ConfigMap a cannot be decoded"),
            "{error}"
        );
    }
    assert_eq!(requests.load(Ordering::Relaxed), 1);
}

fn running<K: Object>(objects: impl IntoIterator<Item = serde_json::Value>) -> SharedInformer<K> {
    let informer = started();
    for (version, mut object) in (1..).zip(objects) {
        object["metadata"]["resourceVersion"] = format!("{version}").into();
        informer.0.apply(&object.to_string()).unwrap();
    }
    informer
}

fn names<K: Object>(objects: Vec<Arc<K>>) -> String {
    objects.iter().map(|it| it.metadata().name).collect()
}

#[tokio::test]
async fn indexes_follow_changes_of_owner_labels_and_node() {
    use k8s_openapi::api::core::v1::Service;
    use serde_json::json;

    let pod = |namespace, name, owner: Option<&str>, app, node| {
        let owner = owner.map(|uid| json!({"apiVersion": "v1", "kind": "K", "name": "o", "uid": uid, "controller": true}));
        json!({"metadata": {"namespace": namespace, "name": name, "labels": {"app": app, "tier": "web"},
            "ownerReferences": Vec::from_iter(owner)}, "spec": {"nodeName": node, "containers": []}})
    };
    let pods: SharedInformer<PodSummary> = running([
        pod("x", "c", Some("1"), "shop", "n1"),
        pod("x", "a", Some("1"), "shop", "n1"),
        pod("x", "b", Some("1"), "shop", ""),
        pod("y", "d", Some("1"), "shop", "n1"),
        pod("x", "e", Some("2"), "shop", "n2"),
        pod("x", "b", None, "blog", "n2"),
    ]);
    let deleted = serde_json::from_value(json!({"namespace": "x", "name": "e"}));
    pods.0.notify(Event::Deleted(deleted.unwrap()));
    assert_eq!(names(pods.controlled_by("x", Some("1"))), "ac");
    assert_eq!(names(pods.controlled_by("x", None)), "");
    for (uid, selector, expected) in [
        ("1", "tier=web", "abc"),
        ("1", "app=blog", "abc"),
        ("1", "app=shop", "ac"),
        ("2", "app!=shop", "b"),
        ("2", "app=shop", ""),
    ] {
        let selector = Selector(api::selector::LabelSelector::parse(selector).unwrap());
        assert_eq!(
            names(pods.claimable_by("x", Some(uid), &selector)),
            expected,
            "{selector}"
        );
    }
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

#[tokio::test]
async fn the_event_of_a_cached_response_is_not_decoded() {
    let (informer, _) = recording();
    let malformed =
        |uid| serde_json::json!({"metadata": object("a", uid, 10).metadata, "data": 1}).to_string();
    informer.on_response(object("a", "1", 10));
    assert!(informer.0.apply(&malformed("2")).is_err());
    assert_eq!(informer.0.apply(&malformed("1")).unwrap(), "10");
    // The skipped event still counts as progress of the watch.
    informer.on_response(object("late", "3", 9));
    assert!(informer.find("", "late").is_none());
}

#[tokio::test]
async fn an_object_written_during_a_list_that_has_it_is_kept() {
    let (informer, changes) = recording();
    informer.0.notify(Event::ListStarted);
    informer.on_response(object("a", "1", 10));
    informer.on_event(object("a", "1", 10));
    informer.0.notify(Event::ListDone("20".to_owned()));
    assert_eq!(*changes.lock(), ["+a 10"]);
}

#[tokio::test]
async fn events_of_a_predecessor_do_not_affect_a_recreated_object() {
    let (informer, changes) = recording();
    informer.on_event(object("a", "1", 10));
    informer.on_response(object("a", "2", 13));
    informer.on_event(object("a", "1", 11));
    informer
        .0
        .notify(Event::Deleted(object("a", "1", 12).metadata));
    informer.on_event(object("a", "2", 13));
    assert_eq!(*changes.lock(), ["+a 10", "-a", "+a 13"]);
}

#[tokio::test]
async fn indexes_link_pods_claims_and_volumes() {
    use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
    use serde_json::json;

    let object = |namespace, name, spec| json!({"metadata": {"namespace": namespace, "name": name}, "spec": spec});
    let claims: SharedInformer<PersistentVolumeClaim> = running([
        object("x", "a-v", json!({})),
        object("x", "a-b-0", json!({})),
        object("x", "a-v", json!({"volumeName": "p"})),
    ]);
    assert_eq!(names(claims.of_volume("p")), "a-v");
    assert_eq!(names(claims.of_volume("")), "a-b-0");
    assert_eq!(
        names(claims.with_stems("x", &["a-b".to_owned()].into())),
        "a-b-0"
    );

    let claim = key(&*claims.find("x", "a-v").unwrap());
    let volume = json!({"persistentVolumeClaim": {"claimName": "a-v"}});
    let pods: SharedInformer<PodSummary> = running([
        object(
            "x",
            "a",
            json!({"volumes": [{"name": "v", "ephemeral": {}}]}),
        ),
        object("x", "b", json!({"volumes": [volume, volume]})),
        object("x", "c", json!({"resourceClaims": [{"name": "gpu"}]})),
        object("y", "d", json!({"volumes": [volume]})),
    ]);
    assert_eq!(names(pods.of_claim(&claim)), "ab");
    assert_eq!(names(pods.with_claims()), "abd");
    assert_eq!(names(pods.with_device_claims("x")), "c");

    let volumes: SharedInformer<PersistentVolume> = running([
        object(
            "",
            "p",
            json!({"claimRef": {"namespace": "x", "name": "a-v"}}),
        ),
        object("", "q", json!({})),
        object("", "r", json!({})),
        object(
            "",
            "r",
            json!({"claimRef": {"namespace": "y", "name": "a-v"}}),
        ),
    ]);
    assert_eq!(names(volumes.of_claim(&claim)), "p");
    assert_eq!(names(volumes.open_to(&claim)), "pq");
}
