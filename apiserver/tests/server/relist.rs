//! A server that has missed a compacted part of the store's history ends its watches, and lists again.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use apiserver::cache::{self, Cache};
use apiserver::storage::{Route, Store, route};
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tower::ServiceExt as _;

use crate::events::{EVENTS, event};
use crate::support::{Environment, Watch, until};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

/// Returns the flag for a relay to etcd, and a switch that cuts it.
async fn start_relay(environment: &Environment) -> (String, watch::Sender<bool>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let flag = format!("--etcd-servers=http://{}", listener.local_addr().unwrap());
    let etcd = environment.etcd.client_url().replace("http://", "");
    let (cut, is_cut) = watch::channel(false);
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            tokio::spawn(relay(near, etcd.clone(), is_cut.clone()));
        }
    });
    (flag, cut)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gap_ends_a_watch_even_if_its_changes_cancel_out() {
    let environment = Environment::new();
    let (flag, cut) = start_relay(&environment).await;
    let server = environment.start(&[&flag]).await.unwrap();
    let mut watch = Watch::after_list(&server.client, MAPS, "").await;

    cut.send_replace(true);
    let store = environment.store();
    let key = b"/registry/configmaps/default/brief";
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "brief", "namespace": "default"}});
    let created = store
        .create(key, map.to_string().into(), 0)
        .await
        .unwrap()
        .unwrap();
    let deleted = store.delete(key, created).await.unwrap().unwrap();
    store.compact(deleted).await.unwrap();
    cut.send_replace(false);
    assert_eq!(watch.next().await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_of_events_outlasts_its_connection_to_the_store() {
    let environment = Environment::new();
    let (flag, cut) = start_relay(&environment).await;
    let server = environment
        .start(&[&flag, "--authorization-mode=AlwaysAllow"])
        .await
        .unwrap();
    let mut watch = Watch::after_list(&server.client, EVENTS, "").await;
    server.client.post(EVENTS, &event("a", "")).await.ok();
    assert_eq!(watch.next().await.unwrap(), "ADDED Event a");

    cut.send_replace(true);
    let store = environment.store();
    let value = event("b", "").to_string().into();
    store
        .create(b"/registry/events/kube-public/b", value, 0)
        .await
        .unwrap()
        .unwrap();
    cut.send_replace(false);
    assert_eq!(watch.next().await.unwrap(), "ADDED Event b");
}

/// Creates a ConfigMap, deletes the fifth before it, and compacts all history.
async fn churn(store: &Store, number: usize) {
    let key = |number: usize| format!("/registry/configmaps/n/{number}").into_bytes();
    let old = key(number.wrapping_sub(5));
    if let (Some(stored), _) = store.get(&old).await.unwrap() {
        store.delete(&old, stored.revision).await.unwrap().unwrap();
    }
    let value = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {}}).to_string();
    let revision = store
        .create(&key(number), value.into(), 0)
        .await
        .unwrap()
        .unwrap();
    store.compact(revision).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cache_fills_although_the_store_is_compacted_before_each_read() {
    let environment = Environment::new();
    let etcd = route::to_servers(&[environment.etcd.client_url()], None).unwrap();
    let reads = Arc::new(AtomicUsize::new(0));
    let churning = tower::service_fn(move |request: http::Request<tonic::body::Body>| {
        let etcd = etcd.clone();
        let is_read = request.uri().path().ends_with("/Range");
        let number = is_read.then(|| reads.fetch_add(1, Ordering::Relaxed));
        async move {
            if let Some(number) = number {
                churn(&Store::new(etcd.clone()), number).await;
            }
            etcd.oneshot(request).await
        }
    });
    let cache = Arc::new(Cache::new(Store::new(Route::new(churning)), "/registry", 0));
    let (_stop, stopped) = watch::channel(false);
    tokio::spawn(cache::run(cache.clone(), stopped));
    until("the cache is filled", async || cache.is_filled()).await;

    let snapshot = cache.snapshot("configmaps");
    let stored = environment
        .store()
        .list(b"/", b"0", 0, snapshot.revision)
        .await
        .unwrap();
    let stored: Vec<i64> = stored.items.iter().map(|it| it.revision).collect();
    let cached: Vec<i64> = snapshot.from("", "").map(|it| it.revision).collect();
    // Their number varies, since a fill that begins again cancels a read in the middle of its churn.
    assert!(!cached.is_empty());
    assert_eq!(cached, stored);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cache_of_another_program_has_events() {
    let environment = Environment::new();
    let store = environment.store();
    let value = event("a", "").to_string().into();
    let created = store.create(b"/registry/events/kube-public/a", value, 0);
    created.await.unwrap().unwrap();
    let cache = Arc::new(Cache::new(store, "/registry", 0));
    let (_stop, stopped) = watch::channel(false);
    tokio::spawn(cache::run(cache.clone(), stopped));
    until("the cache is filled", async || cache.is_filled()).await;
    assert!(cache.bucket("events").get("kube-public/a").is_some());
}

async fn relay(
    mut near: TcpStream,
    etcd: String,
    mut is_cut: watch::Receiver<bool>,
) -> std::io::Result<()> {
    if *is_cut.borrow_and_update() {
        return Ok(());
    }
    let mut far = TcpStream::connect(etcd).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    tokio::select! {
        biased;
        _ = is_cut.changed() => Ok(()),
        copied = tokio::io::copy_bidirectional(&mut near, &mut far) => copied.map(drop),
    }
}
