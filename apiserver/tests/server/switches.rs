//! `--runtime-config`, `--feature-gates`, `--allow-privileged`, and the server's identity Lease.

use serde_json::{Value, json};

use crate::support::{ApiServer, Client, Environment, Response, until};

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
const ALWAYS_ALLOW: &str = "--authorization-mode=AlwaysAllow";

async fn identity_leases(client: &Client) -> Vec<Value> {
    let path = format!("{LEASES}?labelSelector=apiserver.kubernetes.io/identity=kube-apiserver");
    let list = client.get(&path).await.ok();
    list["items"].as_array().unwrap().clone()
}

#[tokio::test]
async fn what_is_switched_off_is_not_served() {
    let flags = [
        "--runtime-config=autoscaling/v2=false,batch/v1=false,batch/v1/jobs=true,node.k8s.io/v1=false,/v1/podtemplates=false",
        "--feature-gates=APIResponseCompression=false,APIServerIdentity=false,UnknownVersionInteroperabilityProxy=false,WatchList=false,WatchListClient=false,WatchListCompression=false",
        "--allow-privileged=false",
        ALWAYS_ALLOW,
    ];
    let server = ApiServer::start(&flags).await;
    let client = &server.client;
    let services = "/apis/apiregistration.k8s.io/v1/apiservices";
    let is_registered = async || client.get(&format!("{services}/v1.batch")).await.code == 200;
    until("the APIServices exist", is_registered).await;
    for (path, code) in [
        ("/apis/autoscaling/v1/horizontalpodautoscalers", 200),
        ("/apis/autoscaling/v2/horizontalpodautoscalers", 404),
        ("/apis/autoscaling/v2", 404),
        ("/apis/batch/v1/jobs", 200),
        ("/apis/batch/v1/cronjobs", 404),
        ("/apis/node.k8s.io", 404),
        ("/api/v1/podtemplates", 404),
        ("/openapi/v3/apis/node.k8s.io/v1", 404),
        (&format!("{services}/v2.autoscaling"), 404),
    ] {
        assert_eq!(client.get(path).await.code, code, "{path}");
    }
    let group = client.get("/apis/autoscaling").await.ok();
    assert_eq!(group["preferredVersion"]["version"], "v1");
    for path in ["/apis/batch/v1", "/openapi/v3/apis/batch/v1"] {
        let text = client.get(path).await.text;
        assert!(text.contains("jobs/status") || text.contains("/jobs/{name}"));
        assert!(!text.contains("cronjobs"), "{path}");
    }

    assert!(identity_leases(client).await.is_empty());
    let maps = "/api/v1/namespaces/default/configmaps";
    let map = json!({"metadata": {"name": "a"}, "data": {"a": "b".repeat(200_000)}});
    let request = client.request(http::Method::POST, maps).json(&map);
    let created = Response::of(request.header("accept-encoding", "gzip")).await;
    assert_eq!(
        (created.code, created.header("content-encoding")),
        (201, "")
    );
    let path = "/api/v1/pods?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan";
    assert_eq!(
        client.get(path).await.message(),
        "ListOptions.meta.k8s.io \"\" is invalid: sendInitialEvents: Forbidden: \
         sendInitialEvents is forbidden for watch unless the WatchList feature gate is enabled"
    );

    let container = json!({"name": "c", "image": "i", "securityContext": {"privileged": true}});
    let spec = json!({"restartPolicy": "Never", "containers": [container]});
    let job = json!({"metadata": {"name": "j"}, "spec": {"template": {"spec": spec}}});
    let jobs = "/apis/batch/v1/namespaces/default/jobs";
    assert_eq!(
        client.post(jobs, &job).await.message(),
        "Job.batch \"j\" is invalid: spec.template.spec.containers[0].securityContext.privileged: \
         Forbidden: disallowed by cluster policy"
    );
}

/// With the real kube-apiserver, it takes over from Pintle.
#[tokio::test]
async fn a_restart_takes_over_the_lease_and_the_bootstrap_objects() {
    let environment = Environment::new();
    let first = environment.start_pintle(&[ALWAYS_ALLOW]).await.unwrap();
    let client = &first.client;
    let exists = async || !identity_leases(client).await.is_empty();
    until("the Lease exists", exists).await;
    let before = identity_leases(client).await.remove(0);
    assert_eq!(before["spec"]["leaseDurationSeconds"], 3600);
    let group = "/apis/flowcontrol.apiserver.k8s.io/v1";
    let defaults = async |client: &Client| {
        let mut items = Vec::new();
        for resource in ["flowschemas", "prioritylevelconfigurations"] {
            let list = client.get(&format!("{group}/{resource}")).await.ok();
            let list = list["items"].as_array().unwrap().iter();
            items.extend(list.map(|it| json!([it["metadata"]["name"], it["spec"], it["status"]])));
        }
        items
    };
    let original = defaults(client).await;
    assert_eq!(original.len(), 19);
    let (probes, edit) = (
        format!("{group}/flowschemas/probes"),
        json!({"spec": {"matchingPrecedence": 3}}),
    );
    client.patch(&probes, "merge", &edit).await.ok();
    let level = format!("{group}/prioritylevelconfigurations/system");
    let edit = json!({"spec": {"limited": {"lendablePercent": 1}}});
    client.patch(&level, "merge", &edit).await.ok();
    for (name, year) in [("expired", 2001), ("live", 2999)] {
        let labels = json!({"apiserver.kubernetes.io/identity": "kube-apiserver"});
        let spec = json!({"leaseDurationSeconds": 1, "renewTime": format!("{year}-01-01T00:00:00.000000Z")});
        let lease = json!({"metadata": {"name": name, "labels": labels}, "spec": spec});
        client.post(LEASES, &lease).await.ok();
    }
    drop(first);

    let second = environment.start(&[ALWAYS_ALLOW]).await.unwrap();
    let client = &second.client;
    until("the Lease has a new holder", async || {
        let leases = identity_leases(client).await;
        leases.len() == 2
            && leases[0]["metadata"]["name"] == before["metadata"]["name"]
            && leases[0]["spec"]["holderIdentity"] != before["spec"]["holderIdentity"]
    })
    .await;
    assert_eq!(identity_leases(client).await[1]["metadata"]["name"], "live");
    let is_reverted = async || defaults(client).await == original;
    until("the edits are reverted", is_reverted).await;
}
