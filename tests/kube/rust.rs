//! An operator on kube-rs: a CRD, a controller with a finalizer and an owned object, server-side apply with a conflict,
//! and WatchList.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use harness::{DEADLINE, eventually_async};
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, Patch, PatchParams, PostParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::runtime::controller::{Action, Controller};
use kube::runtime::finalizer::{Event, finalizer};
use kube::runtime::wait::{await_condition, conditions};
use kube::runtime::watcher;
use kube::{Api, Client, Config, Resource as _, ResourceExt as _};
use serde_json::json;

use crate::cluster::Cluster;

const HOLD: &str = "boats.example.com/hold";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_kube_rs_operator_works() {
    let cluster = Cluster::start();
    let kubeconfig = Kubeconfig::read_from(cluster.kubeconfig()).unwrap();
    let options = KubeConfigOptions::default();
    let config = Config::from_custom_kubeconfig(kubeconfig, &options)
        .await
        .unwrap();
    let client = Client::try_from(config).unwrap();
    applies(&client).await;
    lists_as_a_watch(&client).await;
    let boats = create_crd(&client).await;
    operates(&client, boats).await;
}

/// Server-side apply: another manager's change conflicts unless it is forced.
async fn applies(client: &Client) {
    let maps: Api<ConfigMap> = Api::namespaced(client.clone(), "default");
    let body = |value: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "mast"}, "data": {"height": value}});
    let one = PatchParams::apply("one");
    maps.patch("mast", &one, &Patch::Apply(body("3")))
        .await
        .unwrap();
    let other = PatchParams::apply("other");
    let refused = maps.patch("mast", &other, &Patch::Apply(body("4"))).await;
    let Err(kube::Error::Api(status)) = refused else {
        panic!("not refused: {refused:?}")
    };
    assert_eq!((status.code, &*status.reason), (409, "Conflict"));
    assert!(
        status
            .message
            .contains("conflict with \"one\": .data.height"),
        "{}",
        status.message
    );
    let applied = maps
        .patch("mast", &other.force(), &Patch::Apply(body("4")))
        .await
        .unwrap();
    assert_eq!(applied.data.unwrap()["height"], "4");
}

/// WatchList: the existing objects arrive first, then the changes.
async fn lists_as_a_watch(client: &Client) {
    let maps: Api<ConfigMap> = Api::namespaced(client.clone(), "default");
    let config = watcher::Config::default().streaming_lists();
    let mut events = std::pin::pin!(watcher(maps.clone(), config));
    let mut initial = Vec::new();
    loop {
        match events.next().await.unwrap().unwrap() {
            watcher::Event::Init => {}
            watcher::Event::InitApply(map) => initial.push(map.name_any()),
            watcher::Event::InitDone => break,
            other => panic!("{other:?} before the end of the initial events"),
        }
    }
    assert!(initial.contains(&"mast".to_owned()), "{initial:?}");
    maps.delete("mast", &Default::default()).await.unwrap();
    loop {
        match events.next().await.unwrap().unwrap() {
            watcher::Event::Delete(map) => break assert_eq!(map.name_any(), "mast"),
            // kube-rs accepts an initial state of any age, so the last change may arrive as an event.
            watcher::Event::Apply(map) if map.name_any() == "mast" => {}
            other => panic!("{other:?} instead of a deletion"),
        }
    }
}

async fn create_crd(client: &Client) -> ApiResource {
    let schema = json!({"type": "object", "properties": {
        "spec": {"type": "object", "properties": {"sails": {"type": "integer", "minimum": 1}}},
        "status": {"type": "object", "properties": {"set": {"type": "integer"}}}
    }});
    let definition: CustomResourceDefinition = serde_json::from_value(json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "boats.boats.example.com"},
        "spec": {"group": "boats.example.com", "scope": "Namespaced",
                 "names": {"plural": "boats", "singular": "boat", "kind": "Boat", "listKind": "BoatList"},
                 "versions": [{"name": "v1", "served": true, "storage": true, "subresources": {"status": {}},
                               "schema": {"openAPIV3Schema": schema}}]}
    }))
    .unwrap();
    let crds: Api<CustomResourceDefinition> = Api::all(client.clone());
    let name = definition.name_any();
    crds.create(&PostParams::default(), &definition)
        .await
        .unwrap();
    let established = await_condition(crds, &name, conditions::is_crd_established());
    tokio::time::timeout(DEADLINE, established)
        .await
        .unwrap()
        .unwrap();
    let kind = GroupVersionKind::gvk("boats.example.com", "v1", "Boat");
    ApiResource::from_gvk_with_plural(&kind, "boats")
}

/// The controller's context.
struct Context {
    boats: Api<DynamicObject>,
    maps: Api<ConfigMap>,
    kind: ApiResource,
}

/// Maintains a ConfigMap for each Boat, and reports the number of sails in its status.
async fn reconcile(
    boat: Arc<DynamicObject>,
    context: Arc<Context>,
) -> Result<Action, kube::runtime::finalizer::Error<kube::Error>> {
    let work = |event: Event<DynamicObject>| async {
        let Event::Apply(boat) = event else {
            return Ok(Action::await_change());
        };
        let sails = boat.data["spec"]["sails"].clone();
        let owner = boat.controller_owner_ref(&context.kind);
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": boat.name_any(), "ownerReferences": [owner]},
            "data": {"sails": sails.to_string()}});
        let mine = PatchParams::apply("harbour").force();
        let name = boat.name_any();
        context.maps.patch(&name, &mine, &Patch::Apply(map)).await?;
        let status = json!({"status": {"set": sails}});
        let plain = PatchParams::default();
        context
            .boats
            .patch_status(&name, &plain, &Patch::Merge(status))
            .await?;
        Ok(Action::await_change())
    };
    finalizer(&context.boats, HOLD, boat, work).await
}

async fn operates(client: &Client, kind: ApiResource) {
    let boats: Api<DynamicObject> = Api::namespaced_with(client.clone(), "default", &kind);
    let maps: Api<ConfigMap> = Api::namespaced(client.clone(), "default");
    let context = Arc::new(Context {
        boats: boats.clone(),
        maps: maps.clone(),
        kind: kind.clone(),
    });
    let controller = Controller::new_with(boats.clone(), watcher::Config::default(), kind.clone())
        .owns(maps.clone(), watcher::Config::default())
        .run(
            reconcile,
            |_, _, _| Action::requeue(Duration::from_millis(50)),
            context,
        );
    let running = tokio::spawn(controller.for_each(|_| std::future::ready(())));
    let boat =
        |sails: u32| DynamicObject::new("ketch", &kind).data(json!({"spec": {"sails": sails}}));
    let refused = boats.create(&PostParams::default(), &boat(0)).await;
    assert!(
        matches!(&refused, Err(kube::Error::Api(status)) if status.code == 422),
        "{refused:?}"
    );
    boats
        .create(&PostParams::default(), &boat(2))
        .await
        .unwrap();
    assert!(is_set(&boats, &maps, 2).await, "the boat was not seen");
    let more = Patch::Merge(json!({"spec": {"sails": 5}}));
    boats
        .patch("ketch", &PatchParams::default(), &more)
        .await
        .unwrap();
    assert!(is_set(&boats, &maps, 5).await, "the change was not seen");
    // The controller watches the owned object and recreates it.
    maps.delete("ketch", &Default::default()).await.unwrap();
    assert!(
        is_set(&boats, &maps, 5).await,
        "the ConfigMap was not recreated"
    );
    boats.delete("ketch", &Default::default()).await.unwrap();
    let is_gone = async || boats.get_opt("ketch").await.unwrap().is_none();
    assert!(
        eventually_async(DEADLINE, is_gone).await,
        "the Boat was not deleted"
    );
    running.abort();
}

async fn is_set(boats: &Api<DynamicObject>, maps: &Api<ConfigMap>, sails: u32) -> bool {
    let is_so = async || {
        let boat = boats.get("ketch").await.unwrap();
        let map = maps.get_opt("ketch").await.unwrap();
        let kubeconfig = map.and_then(|map| map.data).unwrap_or_default();
        boat.data["status"]["set"] == sails
            && kubeconfig
                .get("sails")
                .is_some_and(|it| *it == sails.to_string())
    };
    eventually_async(DEADLINE, is_so).await
}
