use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Service};
use kube::runtime::watcher::Config;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::*;
use crate::informer::{Change, Store};
use crate::list_watch::Event;
use crate::mock::{self, Reply};

fn service(namespace: &str, name: &str, app: &str, kind: &str) -> Value {
    let metadata = json!({"namespace": namespace, "name": name, "uid": name, "resourceVersion": "7", "labels": {"app": app}});
    json!({"metadata": metadata, "spec": {"type": kind}})
}

fn object(value: &Value) -> Object {
    serde_json::from_str(&value.to_string()).unwrap()
}

/// An informer, and how often it has listed.
fn start(api: Api<Service>, config: Config) -> (Store<()>, Arc<AtomicUsize>) {
    let (store, lists) = (Store::default(), Arc::new(AtomicUsize::new(0)));
    let counter = lists.clone();
    let count = move |change| {
        _ = counter.fetch_add(usize::from(change == Change::Synced), Ordering::Relaxed)
    };
    tokio::spawn(informer::follow(api, config, store.clone(), drop, count));
    (store, lists)
}

fn names(store: &Store<()>) -> String {
    store.all().into_iter().map(|it| it.0.name).collect()
}

#[tokio::test(start_paused = true)]
async fn informers_with_different_selectors_share_one_list_and_watch() {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = requests.clone();
    let server = mock::client(move |request| {
        counter.fetch_add(1, Ordering::Relaxed);
        if request.uri().to_string().contains("watch=true") {
            return Reply::Stalled(String::new());
        }
        let items = [
            service("x", "a", "web", "ClusterIP"),
            service("y", "b", "db", "LoadBalancer"),
        ];
        Reply::Body(
            200,
            json!({"metadata": {"resourceVersion": "7"}, "items": items}).to_string(),
        )
    });
    let collections = Arc::from([Collection::of::<Service>(&server)]);
    let shared = client(&collections, server);
    let (all, config) = (
        || Api::all(shared.clone()),
        || informer::config().timeout(2),
    );
    let informers = [
        start(all(), config()),
        start(all(), config().labels("app in (web, api),!other")),
        start(all(), config().fields("spec.type=LoadBalancer")),
        start(all(), config().fields("metadata.name=b")),
        start(Api::namespaced(shared.clone(), "x"), config()),
    ];
    let after = async |events: Vec<Event<Object>>| {
        for event in events {
            collections[0].mirror.send_if_modified(|it| it.apply(event));
        }
        sleep(Duration::from_secs(5)).await;
        informers.each_ref().map(|it| names(&it.0))
    };
    assert_eq!(after(Vec::new()).await, ["ab", "a", "b", "b", "a"]);

    let changed = service("x", "a", "db", "LoadBalancer");
    let deleted = |value: &Value| Event::Deleted(object(value).meta().clone());
    let events = vec![
        Event::Applied(object(&changed)),
        deleted(&service("y", "b", "", "")),
    ];
    assert_eq!(after(events).await, ["a", "", "a", "", "a"]);
    assert!(informers.iter().all(|it| it.1.load(Ordering::Relaxed) == 1));

    // The informers miss the first deletion.
    let others = (0..mirror::MAX_TOMBSTONES).map(|_| deleted(&service("z", "c", "", "")));
    let events = [deleted(&changed)].into_iter().chain(others).collect();
    assert_eq!(after(events).await, [""; 5]);

    let relist = vec![
        Event::ListStarted,
        Event::Applied(object(&changed)),
        Event::ListDone("3".to_owned()),
    ];
    assert_eq!(after(relist).await, ["a", "", "a", "", "a"]);
    assert_eq!(requests.load(Ordering::Relaxed), 2);
}

#[tokio::test]
async fn requests_outside_a_collection_are_not_served_from_it() {
    let server = mock::client(|_| Reply::Refused);
    let services = Collection::of::<Service>(&server);
    let one = Collection::of::<ConfigMap>(&server)
        .in_namespace("x")
        .with_field("metadata.name=a".to_owned());
    for (collection, path, is_served) in [
        (&services, "services?limit=500", true),
        (&services, "services?fieldSelector=metadata.name%3Da", false),
        (
            &services,
            "services?limit=500&fieldSelector=spec.clusterIP%3DNone",
            false,
        ),
        (&services, "namespaces/x/services/services?limit=500", false),
        (&services, "namespaces/services?limit=500", false),
        (
            &one,
            "namespaces/x/configmaps?watch=true&fieldSelector=metadata.name%3Da",
            true,
        ),
        (
            &one,
            "namespaces/x/configmaps?watch=true&fieldSelector=metadata.name%3Db",
            false,
        ),
        (
            &one,
            "namespaces/y/configmaps?watch=true&fieldSelector=metadata.name%3Da",
            false,
        ),
    ] {
        let uri = format!("/api/v1/{path}").parse().unwrap();
        assert_eq!(collection.scope.query(&uri).is_some(), is_served, "{path}");
    }
}

#[tokio::test(start_paused = true)]
async fn changes_between_the_pages_of_a_list_are_not_lost() {
    let server = mock::client(|_| Reply::Refused);
    let collection = Collection::of::<Service>(&server);
    let writer = collection.take_writer();
    let json = |name| Arc::from(service("x", name, "web", "ClusterIP").to_string());
    writer.replace(["b", "c", "d", "e", "f"].map(json));
    let api: Api<Service> = Api::all(client(&Arc::from([collection]), server));
    let change_first_page = move |change| {
        if let Change::Applied(key, _) = change
            && key.name == "b"
        {
            writer.put(json("a"));
            writer.delete(key);
        }
    };
    let store = Store::default();
    let config = informer::config().page_size(2);
    tokio::spawn(informer::follow(
        api,
        config,
        store.clone(),
        drop,
        change_first_page,
    ));
    sleep(Duration::from_secs(1)).await;
    assert_eq!(names(&store), "acdef");
}
