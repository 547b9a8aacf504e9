//! Writes by section. A debug build compares each with the write of the whole object, and responds with 500 if they
//! differ. These cases check that the frequent writes take that path, and that it lets nothing else through.

use http::Method;
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use serde_json::{Value, json};

use super::{APPS, CORE, deployment};
use crate::support::{Client, Response, is_real, until};

const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";

pub(super) async fn a_pod_from_creation_to_deletion(client: &Client) {
    expect_writes(client, "pods", 6, async || {
        let container = json!({
            "name": "c", "image": "i", "ports": [{"containerPort": 80}, {"containerPort": 443}],
            "env": [{"name": "B", "value": "\"}"}, {"name": "A<"}], "restartPolicy": "Never",
        });
        let spec = json!({"containers": [container], "volumes": [{"name": "v"}], "readinessGates": [{"conditionType": "g"}]});
        let pod = json!({"metadata": {"labels": {"app": "a"}}, "spec": spec});
        let pod = Subject::create(client, &format!("{CORE}/pods"), pod).await;
        let binding = json!({"metadata": {"name": pod.name, "labels": {"a": "b"}}, "target": {"name": "n"}});
        pod.send("", Method::POST, "/binding", &binding).await.ok();

        let report = async |node, state: Value| {
            let patch = json!({"status": {"containerStatuses": [{"name": "c", "state": state}]}});
            pod.send(node, Method::PATCH, "/status", &patch).await
        };
        assert_eq!(report("other", json!({"running": {}})).await.code, 403);
        report("n", json!({"running": {}})).await.ok();
        report("n", json!({"terminated": {"exitCode": 0}})).await.ok();
        assert_eq!(report("n", json!({"running": {}})).await.code, 422);
        let patch = json!({"status": {"podIP": "2001:DB8::1"}});
        assert_eq!(pod.send("n", Method::PATCH, "/status", &patch).await.warnings().len(), 1);

        let marked = pod.send("", Method::DELETE, "", &json!({})).await.ok();
        assert_eq!(marked["metadata"]["deletionGracePeriodSeconds"], 30);
        assert_eq!(marked, pod.cached().await);
        let now = json!({"gracePeriodSeconds": 0});
        assert_eq!(pod.send("other", Method::DELETE, "", &now).await.code, 403);
        assert_eq!(pod.send("n", Method::DELETE, "", &now).await.ok()["spec"], marked["spec"]);
        assert_eq!(client.get(&pod.path).await.code, 404);
    })
    .await;
}

pub(super) async fn workload_status_keeps_the_spec_and_its_managers(client: &Client) {
    for resource in ["deployments", "replicasets"] {
        expect_writes(client, resource, 3, async || {
            let spec = deployment("a")["spec"].take();
            let workload =
                Subject::create(client, &format!("{APPS}/{resource}"), json!({"spec": spec})).await;
            let created = workload.cached().await;
            // The first manager is sorted before the creator, and the second replaces it.
            for (manager, replicas) in [("a", 1), ("z", 2)] {
                let suffix = format!("/status?fieldManager={manager}");
                workload
                    .update(&suffix, |it| it["status"]["replicas"] = replicas.into())
                    .await
                    .ok();
            }
            let patch = json!({"status": {"readyReplicas": 1}});
            let written = workload
                .send("", Method::PATCH, "/status", &patch)
                .await
                .ok();
            assert_eq!(written["spec"], created["spec"]);
            let managers = written["metadata"]["managedFields"].as_array().unwrap();
            assert!(managers.contains(&created["metadata"]["managedFields"][0]));

            assert_eq!(
                workload
                    .send("", Method::PUT, "/status", &created)
                    .await
                    .code,
                409
            );
            let negative = workload.update("/status", |it| it["status"]["replicas"] = (-1).into());
            assert_eq!(negative.await.code, 422);
            let undecodable = workload.update("/status", |it| {
                it["spec"]["replicas"] = "x".into();
                it["status"]["replicas"] = 3.into();
            });
            assert_eq!(undecodable.await.code, 400);
            // A change of the metadata takes the whole object.
            let annotated = workload.update("/status", |it| {
                it["metadata"]["annotations"]["a"] = "b".into()
            });
            assert_eq!(annotated.await.ok()["metadata"]["annotations"]["a"], "b");
        })
        .await;
    }
}

pub(super) async fn heartbeats_of_a_node(client: &Client) {
    expect_writes(client, "nodes", 1, async || {
        let images = json!([{"names": ["i"], "sizeBytes": 1}]);
        let node = json!({"spec": {"unschedulable": true}, "status": {"images": images}});
        let node = Subject::create(client, "/api/v1/nodes", node).await;
        let patch = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
        assert_eq!(
            node.send("other", Method::PATCH, "/status", &patch)
                .await
                .code,
            403
        );
        let written = node
            .send(&node.name, Method::PATCH, "/status", &patch)
            .await
            .ok();
        assert_eq!(written["status"]["images"], images);
        let patch = json!({"status": {"images": null, "conditions": null}});
        let written = node
            .send(&node.name, Method::PATCH, "/status", &patch)
            .await
            .ok();
        assert_eq!(written["status"]["images"], Value::Null);
    })
    .await;

    until("the namespace exists", async || {
        client.get("/api/v1/namespaces/kube-node-lease").await.code == 200
    })
    .await;
    expect_writes(client, "leases", 1, async || {
        let lease = Subject::create(client, LEASES, json!({"spec": {"holderIdentity": "h"}})).await;
        let renew = |lease: &mut Value, second: u8| {
            lease["metadata"]["managedFields"] = json!([{}]);
            lease["spec"]["renewTime"] = format!("2020-01-01T00:00:0{second}.000000Z").into();
        };
        let mut body = lease.update("", |it| renew(it, 1)).await.ok();
        renew(&mut body, 2);
        assert_eq!(lease.send("other", Method::PUT, "", &body).await.code, 403);
        assert_eq!(
            lease.send(&lease.name, Method::PUT, "", &body).await.ok()["spec"],
            body["spec"]
        );
        renew(&mut body, 3);
        assert_eq!(
            lease.send(&lease.name, Method::PUT, "", &body).await.code,
            409
        );
        let invalid = lease.update("", |it| {
            renew(it, 3);
            it["spec"]["leaseTransitions"] = (-1).into();
        });
        assert_eq!(invalid.await.code, 422);
    })
    .await;
}

pub(super) async fn renewals_of_an_upstream_kubelet(client: &Client) {
    expect_writes(client, "leases", 1, async || {
        let time = |second: u8| format!("2020-01-01T00:00:0{second}.000000Z");
        let lease = json!({"spec": {"holderIdentity": "h", "renewTime": time(0)}});
        let lease = Subject::create(client, LEASES, lease).await;
        let long_ago = "2020-01-01T00:00:00Z";
        let backdate = |it: &mut Value| {
            it["metadata"]["managedFields"][0]["manager"] = "kubelet".into();
            it["metadata"]["managedFields"][0]["time"] = long_ago.into();
        };
        lease.update("", backdate).await.ok();
        let renew = async |manager: &str, second| {
            let mut body = lease.cached().await;
            body["spec"]["renewTime"] = time(second).into();
            let request = client
                .request(
                    Method::PUT,
                    &format!("{}?fieldManager={manager}", lease.path),
                )
                .header("content-type", "application/vnd.kubernetes.protobuf")
                .body(apiserver::storage::encoding::seal(&body).unwrap());
            let written = Response::of(request).await.ok();
            assert_eq!(written["spec"], body["spec"]);
            written["metadata"]["managedFields"]
                .as_array()
                .unwrap()
                .clone()
        };
        assert_ne!(renew("kubelet", 1).await[0]["time"], long_ago);
        assert_eq!(renew("other", 2).await.len(), 2);
        assert_eq!(renew("kubelet", 3).await.len(), 1);
    })
    .await;
}

pub(super) async fn addresses_change_at_random(client: &Client) {
    let labels = json!({
        "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
        "endpoints.kubernetes.io/managed-by": "endpoint-controller",
    });
    let slice = json!({"metadata": {"labels": labels}, "addressType": "IPv4"});
    let slice = Subject::create(client, SLICES, slice).await;
    let endpoints = Subject::create(
        client,
        &format!("{CORE}/endpoints"),
        json!({"metadata": {"labels": labels}}),
    )
    .await;
    let write = async |hosts: &[u32], step: u32| {
        let ips = hosts.iter().map(|host| format!("10.0.0.{host}"));
        let of_slice: Value = ips
            .clone()
            .map(|ip| json!({"addresses": [ip], "conditions": {}}))
            .collect();
        let subsets = json!([{"addresses": ips.map(|ip| json!({"ip": ip})).collect::<Value>()}]);
        let mut codes = Vec::new();
        for (subject, field, list) in [
            (&slice, "endpoints", of_slice),
            (&endpoints, "subsets", subsets),
        ] {
            let change = |object: &mut Value| {
                object["metadata"]["annotations"]["step"] = step.to_string().into();
                object[field] = list.clone();
            };
            let response = subject
                .update(&format!("?fieldManager=m{}", step % 3), change)
                .await;
            assert_eq!(response.json[field] == list, response.code == 200);
            codes.push(response.code);
        }
        codes
    };
    let mut random = StdRng::seed_from_u64(1);
    let mut hosts: Vec<u32> = (1..8).collect();
    for step in 0..30 {
        let index = random.random_range(..hosts.len());
        match step % 5 {
            0 => hosts.insert(index, 10 + step),
            1 => _ = hosts.remove(index),
            2 => hosts.swap(index, 1),
            3 => hosts[index] = 10 + step,
            _ => {}
        }
        assert_eq!(write(&hosts, step).await, [200, 200]);
    }
    for repeated in [&[1, 2, 3][..], &[1, 2, 3, 2], &[1, 3, 2, 2], &[1, 2, 3]] {
        assert_eq!(write(repeated, 0).await, [200, 200]);
    }
    assert_eq!(write(&[1, 2, 3, 256], 0).await, [422, 422]);
    for resource in ["endpoints", "endpointslices"] {
        assert!(is_real() || count(client, resource).await > 0);
    }
}

/// An object whose writes start once the watch cache has its latest version.
struct Subject<'a> {
    client: &'a Client,
    name: String,
    path: String,
}

impl<'a> Subject<'a> {
    async fn create(client: &'a Client, collection: &str, mut object: Value) -> Self {
        object["metadata"]["generateName"] = "s-".into();
        let created = client.post(collection, &object).await.ok();
        let name = created["metadata"]["name"].as_str().unwrap().to_owned();
        let path = format!("{collection}/{name}");
        Self { client, name, path }
    }

    /// Waits until the cache has the latest version. A consistent read may come from the store instead.
    async fn cached(&self) -> Value {
        let latest = self.client.get(&self.path).await.ok();
        let from_cache = format!("{}?resourceVersion=0", self.path);
        let is_cached = async || self.client.get(&from_cache).await.json == latest;
        until("the cache has the object", is_cached).await;
        latest
    }

    /// Sends a request as the kubelet of `node`, unless that is empty.
    async fn send(&self, node: &str, method: Method, suffix: &str, body: &Value) -> Response {
        self.cached().await;
        let media = if method == Method::PATCH {
            "application/strategic-merge-patch+json"
        } else {
            "application/json"
        };
        let mut request = self
            .client
            .request(method, &format!("{}{suffix}", self.path));
        if !node.is_empty() {
            request = request
                .header("impersonate-user", format!("system:node:{node}"))
                .header("impersonate-group", "system:nodes");
        }
        Response::of(request.header("content-type", media).body(body.to_string())).await
    }

    async fn update(&self, suffix: &str, change: impl FnOnce(&mut Value)) -> Response {
        let mut object = self.cached().await;
        change(&mut object);
        self.client
            .put(&format!("{}{suffix}", self.path), &object)
            .await
    }
}

pub(super) async fn none_without_short_paths(client: &Client) {
    let pod = json!({"metadata": {}, "spec": {"containers": [{"name": "c", "image": "i"}]}});
    let pod = Subject::create(client, &format!("{CORE}/pods"), pod).await;
    let binding = json!({"metadata": {"name": pod.name}, "target": {"name": "n"}});
    pod.send("", Method::POST, "/binding", &binding).await.ok();
    let patch = json!({"status": {"podIP": "10.0.0.1"}});
    pod.send("", Method::PATCH, "/status", &patch).await.ok();
    let marked = pod.send("", Method::DELETE, "", &json!({})).await.ok();
    assert_eq!(marked["status"]["podIP"], "10.0.0.1");
    assert_eq!(marked, pod.cached().await);
    assert_eq!(count(client, "pods").await, 0);
    let series = "pintle_apiserver_section_fallbacks_total{reason=\"disabled\"} ";
    assert!(counter(client, series).await >= 4);
}

/// Runs a case until it has made this many writes by section. It makes fewer while the cache lags.
async fn expect_writes(client: &Client, resource: &str, expected: u32, case: impl AsyncFn()) {
    let mut counts = Vec::new();
    for _ in 0..20 {
        let before = count(client, resource).await;
        case().await;
        counts.push(count(client, resource).await - before);
        if is_real() || counts.contains(&expected) {
            return;
        }
    }
    panic!("{counts:?} writes of {resource} were by section, and not {expected}");
}

pub(crate) async fn count(client: &Client, resource: &str) -> u32 {
    let series = format!("pintle_apiserver_writes_by_section_total{{resource=\"{resource}\"}} ");
    counter(client, &series).await
}

/// The value of a counter, given the start of its line.
async fn counter(client: &Client, series: &str) -> u32 {
    let metrics = client.get("/metrics").await.text;
    let value = metrics.lines().find_map(|line| line.strip_prefix(series));
    value.map_or(0, |it| it.parse().unwrap())
}
