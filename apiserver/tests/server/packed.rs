//! Lists that are assembled from cached bytes equal those of decoded objects, before and after the objects are packed.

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
    let seal = |object: &Value| apiserver::storage::encoding::seal(object).unwrap();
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
}
