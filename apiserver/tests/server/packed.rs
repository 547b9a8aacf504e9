//! Lists that are assembled from cached bytes equal those of decoded objects, before and after the objects are packed.

use apiserver::storage::encoding;
use http::Method;
use serde_json::{Value, json};

use crate::support::{Client, Environment};

const FLAGS: [&str; 2] = [
    "--authorization-mode=AlwaysAllow",
    "--disable-admission-plugins=ServiceAccount",
];
const PODS: &str = "/api/v1/namespaces/default/pods";
const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";

async fn read(client: &Client, path: &str, accept: &str) -> Vec<u8> {
    let request = client.request(Method::GET, path).header("accept", accept);
    request
        .send()
        .await
        .unwrap()
        .error_for_status()
        .unwrap()
        .bytes()
        .await
        .unwrap()
        .into()
}

async fn check_forms(client: &Client) -> Value {
    let seal = |object: &Value| encoding::seal(object).unwrap();
    let mut list = client.get(PODS).await.ok();
    let version = list["metadata"]["resourceVersion"].as_str().unwrap();
    let exact = format!("{PODS}?resourceVersionMatch=Exact&resourceVersion={version}");
    assert!(read(client, &exact, PROTOBUF).await == seal(&list));

    let first = format!("{PODS}/p0");
    let sealed = seal(&client.get(&first).await.ok());
    assert_eq!(read(client, &first, PROTOBUF).await, sealed);
    let watch = format!("{PODS}?watch=1&timeoutSeconds=1&fieldSelector=metadata.name=p0");
    assert_eq!(
        read(client, &watch, PROTOBUF).await,
        api::wire::envelope::watch_frame("ADDED", &sealed)
    );

    for include in ["None", "Metadata", "Object"] {
        let first_row = async |path: &str| {
            let path = format!("{path}?includeObject={include}");
            let table = read(
                client,
                &path,
                "application/json;as=Table;g=meta.k8s.io;v=v1",
            )
            .await;
            let mut row = serde_json::from_slice::<Value>(&table).unwrap()["rows"][0].take();
            assert!(row["cells"][4].take().is_string(), "the age is missing");
            row
        };
        assert_eq!(first_row(PODS).await, first_row(&first).await);
    }
    for selector in ["labelSelector=number=1", "fieldSelector=spec.nodeName=n1"] {
        let selected = client.get(&format!("{PODS}?{selector}")).await.ok();
        assert_eq!(selected["items"], json!([list["items"][1]]));
    }
    list["items"].take()
}

#[tokio::test]
async fn pods_are_the_same_in_every_form() {
    let environment = Environment::new();
    let first = environment.start_pintle(&FLAGS).await.unwrap();
    // The last one is too large to be packed.
    for (number, size) in [10, 20, 100_000].into_iter().enumerate() {
        let pod = json!({
            "metadata": {"name": format!("p{number}"), "labels": {"number": number.to_string()}},
            "spec": {"nodeName": format!("n{number}"), "containers": [{"name": "a", "image": "a", "args": ["a".repeat(size)]}]},
        });
        first.client.post(PODS, &pod).await.ok();
    }
    // A server packs the objects that it finds at its start.
    let second = environment.start_pintle(&FLAGS).await.unwrap();
    let (recent, packed) = tokio::join!(check_forms(&first.client), check_forms(&second.client));
    assert!(recent == packed);

    let request = second.client.request(Method::GET, PODS);
    let brief = request.header("pintle-skips-managed-fields", "true").send();
    let brief = brief.await.unwrap().text().await.unwrap();
    let mut expected = packed;
    for number in 0..2 {
        assert!(
            expected[number]["metadata"]["managedFields"]
                .take()
                .is_array()
        );
    }
    assert!(serde_json::from_str::<Value>(&brief).unwrap()["items"] == expected);
    assert_eq!(brief.lines().count(), expected.as_array().unwrap().len());
}

#[tokio::test]
async fn only_watchers_that_skip_managed_fields_get_events_without_them() {
    let environment = Environment::new();
    let server = environment.start_pintle(&FLAGS).await.unwrap();
    let client = &server.client;
    let list = client.get(PODS).await.ok();
    let version = list["metadata"]["resourceVersion"].as_str().unwrap();
    let spec = json!({"containers": [{"name": "a", "image": "a"}]});
    let pod = json!({"metadata": {"name": "p"}, "spec": spec});
    let whole = client.post(PODS, &pod).await.ok();
    let mut brief = whole.clone();
    assert!(brief["metadata"]["managedFields"].take().is_array());

    // From the 16th watcher on, frames are shared.
    let path = format!("{PODS}?watch&resourceVersion={version}");
    for is_brief in [true, false].repeat(12) {
        let mut request = client.request(Method::GET, &path);
        if is_brief {
            request = request.header("pintle-skips-managed-fields", "true");
        }
        let (mut response, mut line) = (request.send().await.unwrap(), Vec::new());
        while !line.ends_with(b"\n") {
            line.extend(response.chunk().await.unwrap().unwrap());
        }
        let object = if is_brief { &brief } else { &whole };
        let event: Value = serde_json::from_slice(&line).unwrap();
        assert_eq!(event, json!({"type": "ADDED", "object": object}));
    }
}

#[tokio::test]
async fn a_watch_in_protobuf_gets_each_version_of_a_pod() {
    let environment = Environment::new();
    let server = environment.start_pintle(&FLAGS).await.unwrap();
    let client = &server.client;
    let list = client.get(PODS).await.ok();
    let pod =
        json!({"metadata": {"name": "a"}, "spec": {"containers": [{"name": "a", "image": "a"}]}});
    // The cache has the protobuf of only the second version.
    let created = client.post(PODS, &pod).await.ok();
    let mut labelled = created.clone();
    labelled["metadata"]["labels"] = json!({"a": "b"});
    let labelled = client.put(&format!("{PODS}/a"), &labelled).await.ok();

    let version = list["metadata"]["resourceVersion"].as_str().unwrap();
    let watch = format!("{PODS}?watch=1&timeoutSeconds=1&resourceVersion={version}");
    let frames = [("ADDED", created), ("MODIFIED", labelled)]
        .map(|(kind, pod)| api::wire::envelope::watch_frame(kind, &encoding::seal(&pod).unwrap()));
    assert!(read(client, &watch, PROTOBUF).await == frames.concat());
}

/// A stored pod. Every hundredth lacks its defaults, as one of an earlier release may.
fn stored_replica(number: usize) -> Vec<u8> {
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": format!("p{number:03}"), "namespace": "default"},
        "spec": {"nodeName": format!("n{number}"), "containers": [{"name": "a", "image": "a"}]},
    });
    let stored = encoding::seal(&pod).unwrap();
    if number % 100 == 50 {
        return stored;
    }
    encoding::seal(&encoding::decode(&stored).unwrap()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_starts_with_more_replicas_than_it_reads_at_once() {
    const REPLICAS: usize = 520;
    let environment = Environment::new();
    let store = environment.store();
    let create = async |number| {
        let key = format!("/registry/pods/default/p{number:03}");
        let created = store.create(key.as_bytes(), stored_replica(number).into(), 0);
        created.await.unwrap().unwrap();
    };
    futures::future::join_all((0..REPLICAS).map(create)).await;
    let server = environment.start_pintle(&FLAGS).await.unwrap();

    let mut pods = Vec::new();
    let mut token = String::new();
    for remaining in [Some(320), Some(120), None] {
        let path = format!("{PODS}?limit=200&continue={token}");
        let page = server.client.get(&path).await.ok();
        assert_eq!(page["metadata"]["remainingItemCount"].as_u64(), remaining);
        // Only a continued list has the same resource version in both requests.
        if !token.is_empty() {
            assert!(read(&server.client, &path, PROTOBUF).await == encoding::seal(&page).unwrap());
        }
        pods.extend_from_slice(page["items"].as_array().unwrap());
        token = page["metadata"]["continue"]
            .as_str()
            .unwrap_or_default()
            .into();
    }
    assert_eq!(pods.len(), REPLICAS);
    for (number, pod) in pods.iter().enumerate() {
        assert_eq!(pod["spec"]["nodeName"], format!("n{number}"));
        assert_eq!(pod["spec"]["dnsPolicy"], "ClusterFirst");
    }
}
