//! A hundred clients send each kind of request at once.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use serde_json::{Value, json};

use crate::support::{ApiServer, Client, Mock, Response, Watch, is_real, until};

const CLIENTS: usize = 100;
const CORE: &str = "/api/v1/namespaces/default";
const FLAGS: [&str; 2] = [
    "--authorization-mode=AlwaysAllow",
    "--disable-admission-plugins=ServiceAccount",
];

/// Starts a server, and connects all clients, so that their requests arrive together.
async fn start() -> ApiServer {
    let server = ApiServer::start(&FLAGS).await;
    assert_eq!(codes(|_| server.client.get(CORE)).await, [(200, 100)]);
    server
}

/// Sends a request for each client, and counts the responses by status code.
async fn codes<F: Future<Output = Response>>(send: impl Fn(usize) -> F) -> Vec<(u16, usize)> {
    let mut counts = BTreeMap::new();
    for response in join_all((0..CLIENTS).map(send)).await {
        *counts.entry(response.code).or_default() += 1;
    }
    counts.into_iter().collect()
}

async fn assert_used(client: &Client, resource: &str, amount: &str) {
    let quotas = client.get(&format!("{CORE}/resourcequotas")).await.ok();
    for index in 0..2 {
        assert_eq!(
            quotas["items"][index]["status"]["used"][resource], amount,
            "{resource}"
        );
    }
}

async fn set_status(client: &Client, path: &str, status: Value) {
    client
        .patch(
            &format!("{path}/status"),
            "merge",
            &json!({"status": status}),
        )
        .await
        .ok();
}

fn named(name: &str) -> Value {
    json!({"metadata": {"name": name}})
}

fn pod(number: usize) -> Value {
    json!({"metadata": {"name": format!("p{number}"), "labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}})
}

fn service(number: usize, kind: &str) -> Value {
    json!({"metadata": {"name": format!("s{number}")}, "spec": {"type": kind, "ports": [{"port": 80}]}})
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn every_verb_on_one_object() {
        let server = start().await;
        let client = &server.client;
        let all = &format!("{CORE}/configmaps");
        let one = &format!("{all}/shared");
        let watches = join_all((0..CLIENTS).map(|_| Watch::after_list(client, all, ""))).await;
        let apply = async |n| {
            let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "shared"}, "data": {"a": format!("{n}")}});
            client
                .patch(&format!("{one}?fieldManager=test"), "apply", &map)
                .await
        };
        assert_eq!(codes(apply).await, [(200, 99), (201, 1)]);
        for mut watch in watches {
            assert_eq!(watch.next().await.unwrap(), "ADDED ConfigMap shared");
        }
        let put = async |n| {
            client
                .put(
                    one,
                    &json!({"metadata": {"name": "shared"}, "data": {"a": format!("{n}")}}),
                )
                .await
        };
        assert_eq!(codes(put).await, [(200, 100)]);
        for kind in ["merge", "strategic-merge", "json"] {
            let small =
                json!({"metadata": {"name": "shared", "managedFields": [{}]}, "data": {"a": ""}});
            client.put(one, &small).await.ok();
            let patch = async |n| {
                let patch = match kind {
                    "json" => json!([{"op": "add", "path": format!("/data/{n}"), "value": ""}]),
                    _ => json!({"data": {format!("{n}"): ""}}),
                };
                client.patch(one, kind, &patch).await
            };
            assert_eq!(codes(patch).await, [(200, 100)], "{kind}");
            assert_eq!(
                client.get(one).await.ok()["data"]
                    .as_object()
                    .unwrap()
                    .len(),
                101
            );
        }
        let metadata = client.get(one).await.ok()["metadata"].take();
        let conditional =
            json!({"metadata": {"name": "shared", "resourceVersion": metadata["resourceVersion"]}});
        assert_eq!(
            codes(|_| client.put(one, &conditional)).await,
            [(200, 1), (409, 99)]
        );
        assert_eq!(codes(|_| client.get(one)).await, [(200, 100)]);
        assert_eq!(codes(|_| client.delete(one)).await, [(200, 1), (404, 99)]);
        let map = named("shared");
        assert_eq!(
            codes(|_| client.post(all, &map)).await,
            [(201, 1), (409, 99)]
        );
        assert_eq!(codes(|_| client.delete(all)).await, [(200, 100)]);

        let mut controller = named("a");
        controller["spec"]["template"] = pod(0);
        let all = format!("{CORE}/replicationcontrollers");
        client.post(&all, &controller).await.ok();
        for (subresource, part) in [("scale", "spec"), ("status", "status")] {
            let path = format!("{all}/a/{subresource}");
            let patch = async |n| {
                client
                    .patch(&path, "merge", &json!({part: {"replicas": n}}))
                    .await
            };
            assert_eq!(codes(patch).await, [(200, 100)], "{subresource}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn services_get_distinct_allocations_and_release_them() {
        let flags = [
            FLAGS[0],
            "--service-node-port-range=30000-30099",
            "--service-cluster-ip-range=10.96.0.0/25",
        ];
        let server = ApiServer::start(&flags).await;
        let client = &server.client;
        let all = &format!("{CORE}/services");
        for _ in 0..2 {
            let create = async |n| client.post(all, &service(n, "NodePort")).await.ok();
            let services = join_all((0..CLIENTS).map(create)).await;
            for field in ["/spec/clusterIP", "/spec/ports/0/nodePort"] {
                let values = services
                    .iter()
                    .map(|it| it.pointer(field).unwrap().to_string());
                assert_eq!(BTreeSet::from_iter(values).len(), CLIENTS);
            }
            let delete = async |n| client.delete(&format!("{all}/s{n}")).await;
            assert_eq!(codes(delete).await, [(200, 100)]);
            let addresses = "/apis/networking.k8s.io/v1/ipaddresses";
            assert!(
                client.get(addresses).await.ok()["items"]
                    .as_array()
                    .unwrap()
                    .len()
                    <= 1
            );
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn quotas_are_charged_once_and_not_exceeded() {
        let server = start().await;
        let client = &server.client;
        for name in ["a", "b"] {
            let hard = json!({"secrets": "130", "configmaps": "60", "services.nodeports": "5"});
            let mut quota = named(name);
            quota["spec"]["hard"] = hard.clone();
            client
                .post(&format!("{CORE}/resourcequotas"), &quota)
                .await
                .ok();
            let used = json!({"secrets": "0", "configmaps": "0", "services.nodeports": "0"});
            set_status(
                client,
                &format!("{CORE}/resourcequotas/{name}"),
                json!({"hard": hard, "used": used}),
            )
            .await;
        }
        let secrets = &format!("{CORE}/secrets");
        let generated = json!({"metadata": {"generateName": "a"}});
        assert_used(client, "secrets", "0").await;
        until("admission knows the usage", async || {
            client
                .post(&format!("{secrets}?dryRun=All"), &generated)
                .await
                .code
                == 201
        })
        .await;
        assert_eq!(
            codes(|_| client.post(secrets, &generated)).await,
            [(201, 100)]
        );
        assert_used(client, "secrets", "100").await;
        assert_eq!(
            codes(|_| client.post(secrets, &generated)).await,
            [(201, 30), (403, 70)]
        );
        assert_used(client, "secrets", "130").await;

        // Kubernetes charges every attempt, and gives up on a quota that another server keeps writing.
        if is_real() {
            return;
        }
        let maps = &format!("{CORE}/configmaps");
        let map = named("same");
        assert_eq!(
            codes(|_| client.post(maps, &map)).await,
            [(201, 1), (409, 99)]
        );
        assert_used(client, "configmaps", "1").await;

        client
            .post(&format!("{CORE}/services"), &service(0, "ClusterIP"))
            .await
            .ok();
        let path = format!("{CORE}/services/s0");
        let expose = json!({"spec": {"type": "NodePort"}});
        assert_eq!(
            codes(|_| client.patch(&path, "merge", &expose)).await,
            [(200, 100)]
        );
        assert_used(client, "services.nodeports", "1").await;

        let other = server
            .environment
            .start(&[FLAGS[0], "--endpoint-reconciler-type=none"])
            .await
            .unwrap();
        let clients = [client, &other.client];
        assert_eq!(
            codes(|n| clients[n % 2].post(maps, &generated)).await,
            [(201, 59), (403, 41)]
        );
        assert_used(client, "configmaps", "60").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn evictions_use_the_whole_budget_and_no_more() {
        let server = start().await;
        let client = &server.client;
        let pods = &format!("{CORE}/pods");
        join_all((0..CLIENTS).map(async |n| {
            client.post(pods, &pod(n)).await.ok();
            let mut binding = named(&format!("p{n}"));
            binding["target"]["name"] = "node".into();
            client
                .post(&format!("{pods}/p{n}/binding"), &binding)
                .await
                .ok();
            let ready =
                json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]});
            set_status(client, &format!("{pods}/p{n}"), ready).await;
        }))
        .await;
        let budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
        let mut budget = named("a");
        budget["spec"] = json!({"selector": {}, "minAvailable": 10});
        client.post(budgets, &budget).await.ok();
        let status = json!({"observedGeneration": 1, "disruptionsAllowed": 90});
        set_status(client, &format!("{budgets}/a"), status).await;
        let evict = async |n| {
            let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": format!("p{n}")}});
            client
                .post(&format!("{pods}/p{n}/eviction"), &eviction)
                .await
        };
        let codes = codes(evict).await;
        let status = client.get(&format!("{budgets}/a")).await.ok()["status"].take();
        let charged = status["disruptedPods"].as_object().unwrap().len();
        assert_eq!(codes[0], (201, charged));
        assert_eq!(status["disruptionsAllowed"], 90 - charged);
        // Kubernetes gives up after twenty conflicts.
        if !is_real() {
            assert_eq!(codes, [(201, 90), (429, 10)]);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn deleting_a_collection_spares_an_object_that_replaced_a_listed_one() {
        let server = crate::support::Environment::new()
            .start_pintle(&FLAGS)
            .await
            .unwrap();
        let client = &server.client;
        let all = format!("{CORE}/configmaps");
        for name in ["a", "b"] {
            client
                .post(
                    &all,
                    &json!({"metadata": {"name": name, "labels": {"old": name}}}),
                )
                .await
                .ok();
        }
        let rival = client.clone();
        let webhook = Mock::start(&[], move |request| {
            let rival = rival.clone();
            async move {
                rival.delete(&format!("{CORE}/configmaps/b")).await.ok();
                rival
                    .post(&format!("{CORE}/configmaps"), &named("b"))
                    .await
                    .ok();
                let mut review: Value = serde_json::from_slice(request.body()).unwrap();
                review["response"] = json!({"uid": review["request"]["uid"], "allowed": true});
                apiserver::response::bytes(200, "application/json", review.to_string())
            }
        })
        .await;
        let configuration = json!({"metadata": {"name": "rival"}, "webhooks": [{
            "name": "rival.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {"url": webhook.url("/"), "caBundle": webhook.ca_bundle()},
            "objectSelector": {"matchLabels": {"old": "a"}},
            "rules": [{"operations": ["DELETE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"]}],
        }]});
        let path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
        client.post(path, &configuration).await.ok();
        client
            .delete(&format!("{all}?labelSelector=old"))
            .await
            .ok();
        assert_eq!(client.get(&format!("{all}/a")).await.code, 404);
        assert_eq!(client.get(&format!("{all}/b")).await.code, 200);
    }
}
