//! The controllers against Pintle's store and API server, which run as separate processes.
//!
//! Needs the binaries: `cargo build`.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::sync::Arc;
use std::time::Duration;

use controllers::cluster_role_aggregation::ClusterRoleAggregation;
use controllers::garbage::GarbageCollector;
use controllers::namespace::Namespaces;
use controllers::resource_quota::ResourceQuotas;
use controllers::root_ca::RootCa;
use controllers::service_account::ServiceAccounts;
use controllers::shared_informers::SharedInformers;
use controllers::ttl_after_finished::TtlAfterFinished;
use harness::{DEADLINE, eventually_async, wait_for_async};
use kube::{Client, Config};
use reconcile::election::Election;
use reconcile::{Controller, call, supervise};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

/// The administrator's client, once the server responds.
async fn connect(server: &harness::ApiServer) -> Client {
    let mut config = Config::new(server.url().parse().unwrap());
    config.accept_invalid_certs = true;
    config.auth_info.token = Some("admin".to_owned().into());
    let client = Client::try_from(config).unwrap();
    wait_for(&client, "/api/v1/namespaces", |_| true).await;
    client
}

async fn create(client: &Client, path: &str, object: Value) -> Value {
    call::create(client, path, &object).await.unwrap()
}

async fn wait_for(client: &Client, path: &str, predicate: impl Fn(&Value) -> bool) {
    let get = async || call::get(client, path).await;
    let found = wait_for_async(path, get, |found| found.as_ref().is_ok_and(&predicate));
    found.await.unwrap();
}

async fn wait_for_deletion(client: &Client, path: &str) {
    let get = async || call::get(client, path).await;
    let gone = wait_for_async(path, get, |found| {
        found.as_ref().is_err_and(|error| error.is_not_found())
    });
    gone.await.unwrap_err();
}

fn namespace(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
}

fn map(name: &str, metadata: &Value) -> Value {
    let mut map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
    map["metadata"]["name"] = name.into();
    map
}

fn owner(owner: &Value, blocks: bool) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "name": owner["metadata"]["name"],
           "uid": owner["metadata"]["uid"], "blockOwnerDeletion": blocks})
}

async fn delete(client: &Client, path: &str, propagation: &str) {
    let options =
        json!({"apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": propagation});
    call::delete(client, path, &options).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn controllers_reconcile_against_a_real_server() {
    let directory = tempfile::tempdir().unwrap();
    let server = harness::ApiServer::standalone(directory.path(), &[]);
    let client = connect(&server).await;
    create(&client, "/api/v1/namespaces", namespace("early")).await;
    let stop = CancellationToken::new();
    let controllers: Vec<Arc<dyn Controller>> = vec![
        Arc::new(Namespaces {
            grace: Duration::ZERO,
        }),
        Arc::new(GarbageCollector::new(&SharedInformers::default())),
        Arc::new(ServiceAccounts),
        Arc::new(RootCa::new("certificates")),
        Arc::new(ClusterRoleAggregation),
        Arc::new(ResourceQuotas),
        Arc::new(TtlAfterFinished),
    ];
    let running = tokio::spawn(supervise(controllers, client.clone(), stop.clone()));
    create(&client, "/api/v1/namespaces", namespace("a")).await;
    accounts_and_certificates(&client).await;
    quotas(&client).await;
    aggregation(&client).await;
    collection(&client).await;
    orphans(&client).await;
    foreground(&client).await;
    cycles(&client).await;
    misplaced(&client).await;
    elections(&client).await;
    finished_jobs(&client).await;
    namespaces(&client).await;
    stop.cancel();
    tokio::time::timeout(DEADLINE, running)
        .await
        .unwrap()
        .unwrap();
}

async fn accounts_and_certificates(client: &Client) {
    let account = "/api/v1/namespaces/a/serviceaccounts/default";
    let published = "/api/v1/namespaces/a/configmaps/kube-root-ca.crt";
    wait_for(client, account, |_| true).await;
    wait_for(client, published, |map| {
        map["data"]["ca.crt"] == "certificates"
    })
    .await;
    wait_for(
        client,
        "/api/v1/namespaces/early/serviceaccounts/default",
        |_| true,
    )
    .await;
    // Deleted objects are recreated, and changes are reverted.
    let old = call::get(client, account).await.unwrap();
    delete(client, account, "Background").await;
    wait_for(client, account, |new| {
        new["metadata"]["uid"] != old["metadata"]["uid"]
    })
    .await;
    call::edit(client, published, |map| {
        map["data"]["other"] = json!("x");
        Ok(true)
    })
    .await
    .unwrap();
    wait_for(client, published, |map| {
        map["data"] == json!({"ca.crt": "certificates"})
    })
    .await;
}

async fn quotas(client: &Client) {
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"},
                       "spec": {"hard": {"configmaps": "100", "count/secrets": "5"}}});
    create(client, "/api/v1/namespaces/a/resourcequotas", quota).await;
    let path = "/api/v1/namespaces/a/resourcequotas/q";
    let used = |maps: &str| {
        let used = json!({"configmaps": maps, "count/secrets": "0"});
        move |quota: &Value| quota["status"]["used"] == used
    };
    wait_for(client, path, used("1")).await;
    create(
        client,
        "/api/v1/namespaces/a/configmaps",
        map("counted", &json!({})),
    )
    .await;
    wait_for(client, path, used("2")).await;
    delete(
        client,
        "/api/v1/namespaces/a/configmaps/counted",
        "Background",
    )
    .await;
    wait_for(client, path, used("1")).await;
}

async fn aggregation(client: &Client) {
    let roles = "/apis/rbac.authorization.k8s.io/v1/clusterroles";
    let role = |name: &str| json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": name}});
    let mut all = role("all");
    all["aggregationRule"] = json!({"clusterRoleSelectors": [{"matchLabels": {"to": "all"}}]});
    create(client, roles, all).await;
    let rules = json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]);
    let mut component = role("part");
    component["metadata"]["labels"] = json!({"to": "all"});
    component["rules"] = rules.clone();
    create(client, roles, component).await;
    wait_for(client, &format!("{roles}/all"), |role| {
        role["rules"] == rules
    })
    .await;
}

async fn collection(client: &Client) {
    let maps = "/api/v1/namespaces/a/configmaps";
    let path = |name: &str| format!("{maps}/{name}");
    let first = create(client, maps, map("first", &json!({}))).await;
    let second = create(client, maps, map("second", &json!({}))).await;
    let owned = |owners: Value| json!({"ownerReferences": owners});
    let of_first = owned(json!([owner(&first, false)]));
    let child = create(client, maps, map("child", &of_first)).await;
    create(
        client,
        maps,
        map("grandchild", &owned(json!([owner(&child, false)]))),
    )
    .await;
    let of_both = owned(json!([owner(&first, false), owner(&second, false)]));
    create(client, maps, map("shared", &of_both)).await;
    // A Secret with an owner of another kind.
    let mut secret = map("secret", &of_first);
    secret["kind"] = json!("Secret");
    create(client, "/api/v1/namespaces/a/secrets", secret).await;
    delete(client, &path("first"), "Background").await;
    wait_for_deletion(client, &path("child")).await;
    wait_for_deletion(client, &path("grandchild")).await;
    wait_for_deletion(client, "/api/v1/namespaces/a/secrets/secret").await;
    let left = owner(&second, false);
    wait_for(client, &path("shared"), |map| {
        let owners = &map["metadata"]["ownerReferences"];
        owners.as_array().is_some_and(|owners| owners.len() == 1) && owners[0]["uid"] == left["uid"]
    })
    .await;
    // An owner that never existed.
    let mut never = owner(&second, false);
    never["uid"] = json!("00000000-0000-0000-0000-000000000000");
    create(client, maps, map("lost", &owned(json!([never])))).await;
    wait_for_deletion(client, &path("lost")).await;
}

async fn orphans(client: &Client) {
    let maps = "/api/v1/namespaces/a/configmaps";
    let parent = create(client, maps, map("parent", &json!({}))).await;
    let owned = json!({"ownerReferences": [owner(&parent, true)]});
    create(client, maps, map("orphan", &owned)).await;
    delete(client, &format!("{maps}/parent"), "Orphan").await;
    wait_for_deletion(client, &format!("{maps}/parent")).await;
    wait_for(client, &format!("{maps}/orphan"), |map| {
        map["metadata"]["ownerReferences"]
            .as_array()
            .is_none_or(Vec::is_empty)
    })
    .await;
}

async fn foreground(client: &Client) {
    let maps = "/api/v1/namespaces/a/configmaps";
    let head = create(client, maps, map("head", &json!({}))).await;
    let owned =
        json!({"ownerReferences": [owner(&head, true)], "finalizers": ["example.org/hold"]});
    create(client, maps, map("held", &owned)).await;
    delete(client, &format!("{maps}/head"), "Foreground").await;
    let held = format!("{maps}/held");
    wait_for(client, &held, |map| {
        !map["metadata"]["deletionTimestamp"].is_null()
    })
    .await;
    wait_for(client, &format!("{maps}/head"), |map| {
        map["metadata"]["finalizers"] == json!(["foregroundDeletion"])
    })
    .await;
    call::edit(client, &held, |map| {
        map["metadata"]["finalizers"] = json!([]);
        Ok(true)
    })
    .await
    .unwrap();
    wait_for_deletion(client, &held).await;
    wait_for_deletion(client, &format!("{maps}/head")).await;
}

async fn cycles(client: &Client) {
    let maps = "/api/v1/namespaces/a/configmaps";
    for propagation in ["Foreground", "Background"] {
        let first = create(client, maps, map("ring", &json!({}))).await;
        let owned = json!({"ownerReferences": [owner(&first, true)]});
        let second = create(client, maps, map("round", &owned)).await;
        call::edit(client, &format!("{maps}/ring"), |map| {
            map["metadata"]["ownerReferences"] = json!([owner(&second, true)]);
            Ok(true)
        })
        .await
        .unwrap();
        delete(client, &format!("{maps}/ring"), propagation).await;
        wait_for_deletion(client, &format!("{maps}/ring")).await;
        wait_for_deletion(client, &format!("{maps}/round")).await;
    }
}

async fn misplaced(client: &Client) {
    let elsewhere = "/api/v1/namespaces/early/configmaps";
    let far = create(client, elsewhere, map("far", &json!({}))).await;
    let owned = json!({"ownerReferences": [owner(&far, false)]});
    let maps = "/api/v1/namespaces/a/configmaps";
    create(client, maps, map("misplaced", &owned)).await;
    wait_for_deletion(client, &format!("{maps}/misplaced")).await;
    let reported = |events: &Value| {
        let events = call::array(events, "/items").iter();
        let mut reasons = events.map(|event| call::text(event, "/reason"));
        reasons.any(|reason| reason == "OwnerRefInvalidNamespace")
    };
    wait_for(client, "/api/v1/namespaces/a/events", reported).await;
    wait_for(client, &format!("{elsewhere}/far"), |_| true).await;
}

async fn finished_jobs(client: &Client) {
    let jobs = "/apis/batch/v1/namespaces/a/jobs";
    let container = json!({"name": "c", "image": "i"});
    let conditions = |time: &str| {
        ["SuccessCriteriaMet", "Complete"]
            .map(|kind| json!({"type": kind, "status": "True", "lastTransitionTime": time}))
    };
    let job = json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job"},
        "spec": {
            "ttlSecondsAfterFinished": 0,
            "template": {"spec": {"restartPolicy": "Never", "containers": [container]}},
        },
    });
    create(client, jobs, job).await;
    let path = format!("{jobs}/job");
    call::edit_at(client, &path, &format!("{path}/status"), |job| {
        let long_ago = "2026-01-01T00:00:00Z";
        job["status"] = json!({
            "startTime": long_ago,
            "completionTime": long_ago,
            "succeeded": 1,
            "conditions": conditions("2026-01-01T00:00:00Z"),
        });
        Ok(true)
    })
    .await
    .unwrap();
    wait_for_deletion(client, &path).await;
}

async fn elections(client: &Client) {
    let (report, mut reported) = tokio::sync::mpsc::channel(4);
    let campaign = |identity: &'static str, stop: &CancellationToken| {
        let (client, report, stop) = (client.clone(), report.clone(), stop.clone());
        let election = Election {
            retry_period: Duration::from_millis(20),
            ..Election::new("early", "lease", identity)
        };
        tokio::spawn(async move {
            let lead = |term: CancellationToken| async move {
                report.send(identity).await.unwrap();
                term.cancelled().await;
            };
            election.run(&client, &stop, lead).await
        })
    };
    let stop = CancellationToken::new();
    let one = campaign("one", &stop);
    assert_eq!(reported.recv().await, Some("one"));
    let two = campaign("two", &CancellationToken::new());
    // A leader that stops releases the Lease at once.
    stop.cancel();
    assert!(!one.await.unwrap(), "the lease was released");
    assert_eq!(reported.recv().await, Some("two"));
    let lease = "/apis/coordination.k8s.io/v1/namespaces/early/leases/lease";
    wait_for(client, lease, |lease| {
        lease["spec"]["holderIdentity"] == "two"
    })
    .await;
    // On a slow machine, the leader's renewals can outlast the retries of one edit.
    let taken = eventually_async(DEADLINE, async || {
        let edit = call::edit(client, lease, |lease| {
            lease["spec"]["holderIdentity"] = json!("three");
            Ok(true)
        });
        edit.await.is_ok()
    });
    assert!(taken.await);
    assert!(two.await.unwrap(), "the lease was taken");
}

async fn namespaces(client: &Client) {
    let held = json!({"finalizers": ["example.org/hold"]});
    create(
        client,
        "/api/v1/namespaces/a/configmaps",
        map("last", &held),
    )
    .await;
    delete(client, "/api/v1/namespaces/a", "Background").await;
    wait_for(client, "/api/v1/namespaces/a", |namespace| {
        let conditions = call::array(namespace, "/status/conditions");
        let mut messages = conditions.iter().map(|one| call::text(one, "/message"));
        namespace["status"]["phase"] == "Terminating"
            && messages.any(|message| {
                message
                    == "Some content in the namespace has finalizers remaining: \
                        example.org/hold in 1 resource instances"
            })
    })
    .await;
    call::edit(client, "/api/v1/namespaces/a/configmaps/last", |map| {
        map["metadata"]["finalizers"] = json!([]);
        Ok(true)
    })
    .await
    .unwrap();
    wait_for_deletion(client, "/api/v1/namespaces/a").await;
    let maps = call::list(client, "/api/v1/namespaces/a/configmaps")
        .await
        .unwrap();
    assert!(maps.is_empty(), "{maps:?}");
}
