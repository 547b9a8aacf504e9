//! The informers of `resource.k8s.io`. They start with the first pending pod that may need devices, and the scheduler
//! does not wait for them, so it also works where the API is absent or forbidden.

use std::sync::Arc;
use std::time::Duration;

use kube::Client;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind};
use reconcile::call;
use reconcile::informer::{self, Change, Key, Store};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::put;
use crate::dra::{API, Claim, Slice, Status};
use crate::shared::Shared;
use crate::state::State;

/// How long pods wait for the first lists before they report that those are missing.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);
/// How often discovery is repeated while it does not list DeviceTaintRules.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(60);
const TAINT_RULES: &str = "devicetaintrules";
const NOT_SYNCED: &str = "failed to list resourceclaims, resourceslices, deviceclasses and devicetaintrules of \
    resource.k8s.io/v1: check that the API is served and that the scheduler may read it";

/// Keeps the DRA cache in sync, for as long as it is polled.
pub(super) async fn follow(client: &Client, shared: &Shared) {
    let (claims, slices) = (Store::<Claim>::default(), Store::<Slice>::default());
    let (classes, rules) = (Store::<Value>::default(), Store::<Value>::default());
    let no_rules = tokio::sync::Notify::new();
    let follow_rules = async {
        // An older server responds to the list with 403, so only discovery distinguishes absent from forbidden.
        loop {
            match call::within(SYNC_TIMEOUT, call::get(client, API)).await {
                Ok(group) if serves_taint_rules(&group) => break,
                Ok(_) => {
                    no_rules.notify_one();
                    sleep(DISCOVERY_INTERVAL).await;
                }
                Err(error) => {
                    shared.failures.warn("discover the DRA API", API, error);
                    sleep(SYNC_TIMEOUT).await;
                }
            }
        }
        watch(
            api(client, "DeviceTaintRule", TAINT_RULES),
            shared,
            &rules,
            Value::clone,
            set_rule,
        )
        .await;
    };
    let synced = async {
        tokio::join!(claims.synced(), slices.synced(), classes.synced());
        tokio::select! {
            () = rules.synced() => {}
            () = no_rules.notified() => {}
        }
    };
    let report = async {
        let mut synced = std::pin::pin!(synced);
        if timeout(SYNC_TIMEOUT, &mut synced).await.is_err() {
            set_status(shared, Status::Unavailable(NOT_SYNCED.to_owned()));
            synced.await;
        }
        set_status(shared, Status::Synced);
    };
    tokio::join!(
        watch(
            api(client, "ResourceClaim", "resourceclaims"),
            shared,
            &claims,
            Claim::read,
            set_claim
        ),
        watch(
            api(client, "ResourceSlice", "resourceslices"),
            shared,
            &slices,
            Slice::read,
            set_slice
        ),
        watch(
            api(client, "DeviceClass", "deviceclasses"),
            shared,
            &classes,
            Value::clone,
            set_class
        ),
        follow_rules,
        report,
    );
}

/// Applies the new version of an object, or its deletion.
type Handler<T> = fn(&mut State, Key, Option<Arc<T>>);

fn watch<'a, T: Send + Sync + 'static>(
    api: Api<DynamicObject>,
    shared: &'a Shared,
    store: &Store<T>,
    read: fn(&Value) -> T,
    apply: Handler<T>,
) -> futures::future::BoxFuture<'a, ()> {
    let extract = move |mut object: DynamicObject| {
        object.metadata.managed_fields = None;
        object.data["metadata"] = json!(object.metadata);
        read(&object.data)
    };
    let on_change = move |change: Change<T>| {
        match change {
            Change::Applied(key, object) => shared.change(|state| apply(state, key, Some(object))),
            Change::Deleted(key, _) => shared.change(|state| apply(state, key, None)),
            Change::Synced => {}
        }
        shared.devices.send_replace(());
    };
    Box::pin(informer::follow(
        api,
        informer::config(),
        store.clone(),
        extract,
        on_change,
    ))
}

fn api(client: &Client, kind: &str, plural: &str) -> Api<DynamicObject> {
    let kind = GroupVersionKind::gvk("resource.k8s.io", "v1", kind);
    Api::all_with(
        client.clone(),
        &ApiResource::from_gvk_with_plural(&kind, plural),
    )
}

fn serves_taint_rules(group: &Value) -> bool {
    call::array(group, "/resources")
        .iter()
        .any(|it| it["name"] == TAINT_RULES)
}

fn set_status(shared: &Shared, status: Status) {
    shared.change(|state| state.update_devices(|it| it.status = status, Instant::now()));
}

fn set_claim(state: &mut State, key: Key, claim: Option<Arc<Claim>>) {
    state.set_resource_claim(&key, claim, Instant::now());
}

fn set_slice(state: &mut State, key: Key, slice: Option<Arc<Slice>>) {
    state.update_devices(|it| it.pools.set(&key.name, slice), Instant::now());
}

fn set_class(state: &mut State, key: Key, class: Option<Arc<Value>>) {
    state.update_devices(
        |it| put(&mut it.classes, key.name, class.as_ref()),
        Instant::now(),
    );
}

fn set_rule(state: &mut State, key: Key, rule: Option<Arc<Value>>) {
    state.update_devices(
        |it| put(&mut it.taint_rules, key.name, rule.as_ref()),
        Instant::now(),
    );
}
